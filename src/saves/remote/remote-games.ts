import { remember } from '../../base/util/remember.js'
import { MAX_SCOPES } from '../../durable/checkpoints/checkpoint-log.js'
import type { MarkFacts } from '../../durable/checkpoints/mark.js'
import type { Holder } from '../core/handover.js'
import { isClaimable, type SaveMark } from '../core/save-mark.js'
import type { SaveParts } from '../save-parts.js'
import type { SaveLag } from '../writing/save-schedule.js'

/** The most recalls that are kept. The one that was repeated least recently is forgotten first. */
const MAX_RECALLS = 16_384
/** How long a recall is kept. A game that wakes from a longer stall learns of the take-over from its store. */
const RECALL_KEPT_MS = 10 * 60 * 1000
/** The most games whose reports are kept, which equals the number of clients that the node remembers. */
const MAX_GAMES = 64
/** A game that has not repeated its report for this long counts as ended, and so do its failing sessions. */
const REPORT_KEPT_MS = 30_000

/** A game reports several times a second, so no take waits for the save of one that has been silent for this long. */
const SILENT_MS = 2_000

export interface GameReport {
  /** The sessions that are over and will write nothing more. */
  readonly ended: readonly SaveMark[]
  readonly failing: readonly SaveLag[]
  /** Sessions that the game has open, if the node has asked for them. */
  readonly open?: readonly SaveMark[] | undefined
}

interface KeptReport {
  readonly instance: string
  readonly failing: readonly SaveLag[]
  readonly untilMs: number
  readonly hasListed: boolean
}

/** The game that has last opened or saved the session of a scope. */
interface SessionClient {
  readonly client: string
  readonly instance: string | undefined
  readonly mark: SaveMark
  readonly heardMs: number
  readonly hasEnded: boolean
}

interface Recall {
  readonly mark: SaveMark
  readonly holder: Holder
  readonly hasEnded: boolean
  readonly untilMs: number
}

/**
 * What a node has to tell the games in other processes, and what they have told it. Such a game cannot be called, so it
 * polls, which the game API calls *attending*. The answer lists the sessions that logins elsewhere have *recalled*, and
 * that the game has to close.
 *
 * A session is identified by its *mark*. That is *claimable* if the game keeps its saves in a store with revisions, and
 * not if its engine writes them. Nothing here is journalled, because both sides repeat their messages.
 */
export class RemoteGames {
  /** Whether the server is leaving the mesh, so that all sessions have to end. */
  isDeparting = false
  /** By the checkpoint of the session. */
  private readonly recalls = new Map<string, Recall>()
  /** By the name of the client. */
  private readonly reports = new Map<string, KeptReport>()
  /** By scope, for this run of the node. At most `MAX_SCOPES`. */
  private readonly sessionClients = new Map<string, SessionClient>()
  /** Since when a login waits to hear from the game of a session, by its checkpoint. At most `MAX_RECALLS`. */
  private readonly questions = new Map<string, { readonly askedMs: number; readonly wasRunning: boolean }>()
  private readonly startedMs: number
  private hasInheritedSessions: boolean | undefined
  private hasEngineSessions = false
  private round: Iterator<string, undefined> | undefined

  constructor(
    private readonly parts: Pick<SaveParts, 'host' | 'log'>,
    /** The instance that has last claimed the name of a client. */
    private readonly instanceOf: (client: string) => string | undefined,
  ) {
    this.startedMs = this.nowMs()
  }

  /** Asks a game to close its session, and returns whether there is evidence that the session is over. */
  recall(mark: SaveMark, holder: Holder): boolean {
    const { log } = this.parts
    const { checkpoint } = mark
    const hasEnded = this.recalls.get(checkpoint.text)?.hasEnded ?? false
    this.note(mark, holder, hasEnded)
    return hasEnded || this.isReplaced(holder) || log.isClosed(checkpoint) || log.hasLaterSave(checkpoint)
  }

  /** Whether a later instance has claimed the game's name, as after its restart. */
  isReplaced({ client, instance }: Holder): boolean {
    return (this.instanceOf(client) ?? instance) !== instance
  }

  /**
   * Records that a game has opened, saved or ended a session. The confirmation of its last save may follow the report
   * of its end.
   */
  noteActivity(mark: SaveMark, client: string, ends = false): void {
    const { scope, text } = mark.checkpoint
    if (this.parts.log.remoteMark(scope)?.text !== text) return
    const before = this.sessionClients.get(scope)
    if (before && before.client !== client && before.mark.checkpoint.text !== text) this.oust(scope)
    const hasEnded = ends || (before?.hasEnded === true && before.mark.checkpoint.text === text)
    const game = { client, instance: this.instanceOf(client), mark, heardMs: this.nowMs(), hasEnded }
    this.hasEngineSessions ||= !isClaimable(mark)
    remember(this.sessionClients, scope, game, MAX_SCOPES)
  }

  /** A login elsewhere is ending the scope's session. An engine is not asked first, so it learns of that afterwards. */
  oust(scope: string): void {
    const game = this.sessionClients.get(scope)
    if (game?.instance === undefined || game.hasEnded || isClaimable(game.mark)) return
    const holder = { client: game.client, instance: game.instance }
    if (!this.isReplaced(holder) && !this.parts.log.isClosed(game.mark.checkpoint))
      this.note(game.mark, holder, false)
  }

  /** The next scopes of a round through all sessions, so that each report can check a few. */
  nextScopes(most: number): string[] {
    const scopes: string[] = []
    if (this.hasEngineSessions) this.round ??= this.sessionClients.keys()
    while (this.round && scopes.length < most) {
      const { value } = this.round.next()
      if (value === undefined) this.round = undefined
      else scopes.push(value)
    }
    return scopes
  }

  clientOf(scope: string): SessionClient | undefined {
    return this.sessionClients.get(scope)
  }

  /**
   * Whether a game has the session open, as far as this node can tell. A game that polls does so several times a
   * second, and stores a first save at once, so otherwise its session is assumed to be over. A wrong guess alone takes
   * no save from anybody.
   */
  isPlayed(scope: string): boolean {
    const game = this.sessionClients.get(scope)
    const mark = this.parts.log.remoteMark(scope)
    if (!game || game.hasEnded || mark?.text !== game.mark.checkpoint.text || !this.mayBePlayed(scope))
      return false
    if (!this.attends(game) || this.nowMs() - game.heardMs < REPORT_KEPT_MS) return true
    return mark.stage === 'open' && this.reportOf(game) !== undefined
  }

  /**
   * Whether the session's next save can be expected soon: its game is heard from, and reports no failure of it. An engine's
   * autosave may be minutes away, so no take waits for that.
   */
  isSaving(scope: string): boolean {
    if (!this.isPlayedWithStore(scope)) return false
    const game = this.sessionClients.get(scope)!
    const isFailing = this.reportOf(game)?.failing.some((lag) => lag.scope === scope)
    return this.nowMs() - this.lastHeardMs(game) < SILENT_MS && !isFailing
  }

  /**
   * Whether the game of a session has been heard from since an earlier call, which shows that it was playing then. The answer is
   * undefined if the session is over. After a restart of this node, its game gets some time to list it.
   */
  isHeardSinceAsked(checkpoint: MarkFacts): boolean | undefined {
    const { scope, text } = checkpoint
    const nowMs = this.nowMs()
    const known = this.sessionClients.get(scope)
    const game = known?.mark.checkpoint.text === text ? known : undefined
    const mayBeListed =
      this.parts.log.remoteMark(scope)?.text === text && nowMs - this.startedMs < REPORT_KEPT_MS
    const earlier = this.questions.get(text)
    // A running game confirms a logout at once, whereas a late confirmation may follow a reset.
    if (earlier?.wasRunning && nowMs - earlier.askedMs < SILENT_MS && this.parts.log.isClosed(checkpoint))
      return true
    if (game ? !this.isPlayed(scope) : !mayBeListed) return undefined
    const earlierMs = earlier?.askedMs ?? nowMs
    // An old question may be that of another login. Only a game that does not poll needs longer to be heard.
    const askedMs = game && this.attends(game) && nowMs - earlierMs > SILENT_MS ? nowMs : earlierMs
    const isHeard = game !== undefined && this.lastHeardMs(game) > askedMs
    const wasRunning = game !== undefined && nowMs - this.lastHeardMs(game) < SILENT_MS
    if (isHeard) this.questions.delete(text)
    else remember(this.questions, text, { askedMs, wasRunning }, MAX_RECALLS)
    return isHeard
  }

  isPlayedByEngine(scope: string): boolean {
    return this.isPlayed(scope) && !this.isPlayedWithStore(scope)
  }

  private isPlayedWithStore(scope: string): boolean {
    return this.isPlayed(scope) && isClaimable(this.sessionClients.get(scope)!.mark)
  }

  /** Whether the session is open in a game that asks which sessions it has to close. */
  isAttended(scope: string): boolean {
    return this.isPlayed(scope) && this.attends(this.sessionClients.get(scope)!)
  }

  /**
   * Whether a game may still be playing an open session. One that shuts down or crashes leaves its sessions open here. This
   * guesses that a session which has not been saved since this node's start has ended with the earlier run.
   */
  mayBePlayed(scope: string): boolean {
    const game = this.sessionClients.get(scope)
    return game !== undefined && this.instanceOf(game.client) === game.instance
  }

  /** Takes a game's report, and returns the marks of the sessions that it has to close. */
  attend(holder: Holder, { ended, failing, open }: GameReport): string[] {
    const nowMs = this.nowMs()
    const { client, instance } = holder
    const hasListed = open !== undefined || this.hasListed(holder)
    remember(
      this.reports,
      client,
      { instance, failing, hasListed, untilMs: nowMs + REPORT_KEPT_MS },
      MAX_GAMES,
    )
    for (const mark of open ?? []) {
      this.noteActivity(mark, client)
      if (!isClaimable(mark) && !this.isLive(mark)) this.note(mark, holder, false)
    }
    for (const mark of ended) {
      this.noteActivity(mark, client, true)
      if (isClaimable(mark)) this.note(mark, holder, true)
      else this.recalls.delete(mark.checkpoint.text)
    }
    const wanted: string[] = []
    for (const [key, recall] of this.recalls) {
      if (nowMs >= recall.untilMs) this.recalls.delete(key)
      else if (!recall.hasEnded && recall.holder.instance === holder.instance) wanted.push(recall.mark.text)
    }
    // A game that ignores a departure still closes the sessions that are recalled.
    for (const [scope, { instance: owner, mark }] of this.isDeparting ? this.sessionClients : [])
      if (owner === instance && this.isPlayedWithStore(scope)) wanted.push(mark.text)
    return wanted
  }

  /**
   * Whether a game should list its open sessions, because a restart of the node has forgotten whose they are, or to show that it
   * also attends to those whose saves the engine writes.
   */
  wantsListOf(holder: Holder): boolean {
    const { log } = this.parts
    this.hasInheritedSessions ??= log
      .unreconciled()
      .some((scope) => log.remoteMark(scope) && !this.sessionClients.has(scope))
    return (this.hasInheritedSessions || this.hasEngineSessions) && !this.hasListed(holder)
  }

  /** The sessions whose saves fail. */
  failing(): SaveLag[] {
    const nowMs = this.nowMs()
    return [...this.reports.values()].flatMap(({ failing, untilMs }) => (nowMs < untilMs ? failing : []))
  }

  /**
   * Whether the game polls for recalls of this session. One that never lists its sessions polls only
   * for claimable ones.
   */
  private attends(game: SessionClient): boolean {
    return isClaimable(game.mark) || this.hasListed(game)
  }

  private lastHeardMs(game: SessionClient): number {
    const report = this.reportOf(game)
    return Math.max(game.heardMs, report ? report.untilMs - REPORT_KEPT_MS : game.heardMs)
  }

  private isLive({ checkpoint }: SaveMark): boolean {
    return this.parts.log.remoteMark(checkpoint.scope)?.text === checkpoint.text
  }

  private hasListed({ client, instance }: Pick<SessionClient, 'client' | 'instance'>): boolean {
    const report = this.reports.get(client)
    return report?.hasListed === true && report.instance === instance
  }

  private reportOf({ client, instance }: Pick<SessionClient, 'client' | 'instance'>): KeptReport | undefined {
    const report = this.reports.get(client)
    return report && report.instance === instance && this.nowMs() < report.untilMs ? report : undefined
  }

  private note(mark: SaveMark, holder: Holder, hasEnded: boolean): void {
    const recall = { mark, holder, hasEnded, untilMs: this.nowMs() + RECALL_KEPT_MS }
    remember(this.recalls, mark.checkpoint.text, recall, MAX_RECALLS)
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}
