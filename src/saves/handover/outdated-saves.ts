import { SaveUnverifiableError } from '../../base/model/errors.js'
import type { SaveMark } from '../core/save-mark.js'
import type { SaveParts } from '../save-parts.js'

/** The most replaced saves that are remembered. The one with the oldest login is forgotten first. */
const MAX_REMEMBERED = 16_384
/** How long the health check reports an outdated copy that has cost no item. */
const REPORTED_MS = 24 * 60 * 60 * 1000
const MAX_REPORTS = 4_096
const MAX_QUOTED = 5
/** A report of a loss is kept only up to this length. */
export const MAX_LOSS_LENGTH = 2_048

interface Report {
  readonly message: string
  readonly untilMs: number
}

/**
 * 'outdated': an older copy of a save was presented. 'doubled': a stored save has or lacks items that had left or
 * arrived outside storages.
 */
export type Finding = 'outdated' | 'doubled'

/** Keeps the reports of items that may be lost or doubled. */
export interface Losses {
  /** The number of reports that had no room. */
  readonly omitted: number
  add(kind: Finding, message: string): void
  /** The messages of one kind, the latest first. */
  messages(kind: Finding): string[]
}

interface ReportFields {
  readonly scope: string
  readonly [name: string]: unknown
}

interface ReplacedSave {
  /** The checkpoint of the save that a session loaded. */
  readonly replaced: string
  /** The mark with which that session began, if it began with exactly the items of that save. */
  readonly successor: SaveMark | undefined
}

/**
 * Detects an older copy of a closed save by its *mark*, the string that identifies each save. A closed save needs
 * no handover. This server knows of its own later sessions, of the marks that others have reported as replaced, and of those
 * that `SaveNumbers` has shown to be behind.
 */
export class OutdatedSaves {
  private readonly replacedSaves = new Map<string, ReplacedSave>()
  /** By scope, the latest last. A report is removed after `REPORTED_MS`, or beyond `MAX_REPORTS`. */
  private readonly reports = new Map<string, Report>()

  constructor(
    private readonly parts: Pick<SaveParts, 'acceptances' | 'alert' | 'host' | 'log' | 'serverId'>,
    private readonly losses: Losses,
  ) {}

  /** What the health check has to report, if anything. */
  problem(kind: Finding): string | undefined {
    const { losses, reports } = this
    for (const [scope, { untilMs }] of reports) if (this.nowMs() >= untilMs) reports.delete(scope)
    const harmless = kind === 'outdated' ? [...reports.values()].map(({ message }) => message).reverse() : []
    const lasting = losses.messages(kind)
    const quoted = [lasting.slice(0, MAX_QUOTED), harmless.slice(0, Math.max(0, MAX_QUOTED - lasting.length))]
    if (lasting.length + harmless.length === 0) return undefined
    const more = lasting.length + harmless.length + (lasting.length > 0 ? losses.omitted : 0) - MAX_QUOTED
    const text = quoted
      .flatMap((some) => (some.length > 0 ? some.join('. Before that, ') : []))
      .join('. Besides, ')
    return more > 0 ? `${text}. The log has such reports for ${more} more` : text
  }

  /** Records that the first save of a session has replaced the one that it loaded. */
  replaced(mark: SaveMark, successor?: SaveMark): void {
    const { replacedSaves } = this
    replacedSaves.delete(keyOf(mark))
    replacedSaves.set(keyOf(mark), { replaced: mark.checkpoint.text, successor })
    if (replacedSaves.size > MAX_REMEMBERED) replacedSaves.delete(replacedSaves.keys().next().value!)
  }

  has(mark: SaveMark): boolean {
    const { log, serverId } = this.parts
    if (this.wasReplaced(mark)) return true
    if (!mark.isClean || mark.owner !== serverId) return false
    // Nothing fences an engine, so it may close a session whose last moves were undone while it was frozen.
    const isLate =
      mark.kind === 'remote' && !mark.hasRevision && log.wasUndoneBelow(mark.checkpoint, mark.position)
    return isLate || this.wasAbandoned(mark) || log.hasLaterSave(mark.checkpoint)
  }

  /** Whether the save of an engine has moves of a session whose mark this server has dropped. */
  wasAbandoned(mark: SaveMark): boolean {
    return (
      mark.kind === 'remote' &&
      !mark.hasRevision &&
      this.parts.log.wasAbandoned(mark.checkpoint, mark.position)
    )
  }

  /** Whether a session has loaded and replaced this very save. */
  wasReplaced(mark: SaveMark): boolean {
    return this.findReplaced(mark) !== undefined
  }

  /**
   * Returns a mark back to which an undo makes the storages match the outdated save. It exists only until a later move
   * is confirmed.
   */
  equivalentOf(mark: SaveMark): SaveMark | undefined {
    const successor = this.findReplaced(mark)?.successor
    const isIntact =
      successor?.kind === 'remote' && this.parts.log.retainsFrom(successor.checkpoint, successor.position)
    return isIntact ? successor : undefined
  }

  /** @throws SaveUnverifiableError unless an operator has accepted the save */
  refuse(mark: SaveMark, whyUncorrected?: string): void {
    const refusal = this.refusal(mark, whyUncorrected)
    if (refusal) throw refusal
  }

  refusal(mark: SaveMark, whyUncorrected?: string): SaveUnverifiableError | undefined {
    if (this.parts.acceptances.use(mark.checkpoint, { isOutdated: true })) return undefined
    const cause = whyUncorrected === undefined ? '' : `, and ${whyUncorrected}`
    const save = { scope: mark.checkpoint.scope, serverId: mark.owner, mark: mark.text }
    this.report({ scope: save.scope }, `an outdated copy of the save of ${save.scope} was refused${cause}`)
    return new SaveUnverifiableError(save, `it is an outdated copy, which a later save has replaced${cause}`)
  }

  /** Reports a copy that waits for a server once, since its game keeps trying. */
  waits({ checkpoint: { scope } }: SaveMark, serverId: string): void {
    const message = `an outdated copy of the save of ${scope} has had to wait for server ${serverId}, without whose ledger it cannot be corrected`
    if (this.reports.get(scope)?.message !== message) this.report({ scope }, message)
  }

  loaded({ checkpoint: { scope } }: SaveMark): void {
    const message = `an outdated copy of the save of ${scope} was loaded, so items may be doubled or lost`
    this.reportLoss('outdated', { scope }, message)
  }

  /** Alerts the operator to a save that is behind the storages or the game, and keeps that for the health check. */
  report(fields: ReportFields, message: string): void {
    const { reports } = this
    reports.delete(fields.scope)
    reports.set(fields.scope, { message, untilMs: this.nowMs() + REPORTED_MS })
    if (reports.size > MAX_REPORTS) reports.delete(reports.keys().next().value!)
    this.parts.alert(fields, message)
  }

  /** The same for a report that items may be lost or doubled, which stays until an operator dismisses it. */
  reportLoss(kind: Finding, fields: ReportFields, message: string): void {
    if (kind === 'outdated') this.reports.delete(fields.scope)
    this.losses.add(kind, message)
    this.parts.alert(fields, message)
  }

  private findReplaced(mark: SaveMark): ReplacedSave | undefined {
    const found = this.replacedSaves.get(keyOf(mark))
    return found?.replaced === mark.checkpoint.text ? found : undefined
  }

  private nowMs(): number {
    return this.parts.host.environment.clock.monotonicMs()
  }
}

/** An open save of a session in this process has its own key, so that it does not displace the last closed one. */
function keyOf({ checkpoint, isClean, kind }: SaveMark): string {
  return kind === 'embedded' && !isClean ? `open ${checkpoint.scope}` : checkpoint.scope
}
