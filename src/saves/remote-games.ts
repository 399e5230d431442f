import { remember } from '../base/util/remember.js'
import { MAX_SCOPES } from '../durable/checkpoints/checkpoint-log.js'
import type { Holder } from './core/handover.js'
import type { SaveMark } from './core/save-mark.js'
import type { SaveParts } from './save-parts.js'
import type { SaveLag } from './save-schedule.js'

/** The most recalls that are kept. The one that was repeated least recently is forgotten first. */
const MAX_RECALLS = 16_384
/** A game that wakes from a longer stall learns of a take-over from its store. */
const RECALL_KEPT_MS = 10 * 60 * 1000
/** As many as the node remembers clients. */
const MAX_GAMES = 64
/** A game that has not repeated its report for so long has ended, and its failing sessions with it. */
const REPORT_KEPT_MS = 30_000

export interface GameReport {
  /** The sessions that are over and will write nothing more. */
  readonly ended: readonly SaveMark[]
  readonly failing: readonly SaveLag[]
}

interface Recall {
  readonly mark: SaveMark
  readonly holder: Holder
  readonly hasEnded: boolean
  readonly untilMs: number
}

/**
 * What a node has to tell the games in other processes, and what they have told it. Such a game cannot be called, so it polls
 * for the sessions that logins elsewhere have *recalled*. Nothing here is journalled, because both sides repeat themselves.
 */
export class RemoteGames {
  /** By the checkpoint of the session. */
  private readonly recalls = new Map<string, Recall>()
  /** By the name of the client. */
  private readonly reports = new Map<string, { failing: readonly SaveLag[]; untilMs: number }>()
  /** By scope, the game that has last opened or saved its session during this run. At most `MAX_SCOPES`. */
  private readonly users = new Map<
    string,
    { readonly client: string; readonly instance: string | undefined }
  >()

  constructor(
    private readonly parts: Pick<SaveParts, 'host' | 'log'>,
    /** The instance that has last claimed the name of a client. */
    private readonly instanceOf: (client: string) => string | undefined,
  ) {}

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

  used(scope: string, client: string): void {
    remember(this.users, scope, { client, instance: this.instanceOf(client) }, MAX_SCOPES)
  }

  /**
   * Whether a game may still be playing an open session. One that shuts down or crashes leaves its sessions open here. This
   * guesses that a session which has not been saved since this node's start has ended with the earlier run.
   */
  mayBePlayed(scope: string): boolean {
    const user = this.users.get(scope)
    return user !== undefined && this.instanceOf(user.client) === user.instance
  }

  /** Takes a game's report, and returns the marks of the sessions that it has to close. */
  attend(holder: Holder, { ended, failing }: GameReport): string[] {
    const nowMs = this.nowMs()
    remember(this.reports, holder.client, { failing, untilMs: nowMs + REPORT_KEPT_MS }, MAX_GAMES)
    for (const mark of ended) this.note(mark, holder, true)
    const wanted: string[] = []
    for (const [key, recall] of this.recalls) {
      if (nowMs >= recall.untilMs) this.recalls.delete(key)
      else if (!recall.hasEnded && recall.holder.instance === holder.instance) wanted.push(recall.mark.text)
    }
    return wanted
  }

  /** The sessions whose saves fail. */
  failing(): SaveLag[] {
    const nowMs = this.nowMs()
    return [...this.reports.values()].flatMap(({ failing, untilMs }) => (nowMs < untilMs ? failing : []))
  }

  private note(mark: SaveMark, holder: Holder, hasEnded: boolean): void {
    const recall = { mark, holder, hasEnded, untilMs: this.nowMs() + RECALL_KEPT_MS }
    remember(this.recalls, mark.checkpoint.text, recall, MAX_RECALLS)
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}
