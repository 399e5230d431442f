import type { LedgerGap } from '../../durable/ledger/entry.js'

/** Why a plan may lack operations of a server. */
export interface Doubt {
  readonly serverId: string
  /**
   * - 'unreachable', 'silent', 'no-ledger', 'unsettled' (it has too many unsettled operations): its ledger was not read.
   * - 'retiring': it is gone, and its copy must wait until its retirement is settled.
   * - 'copy-away': its copy is incomplete while a keeper is away that may have the rest.
   * - 'departed': it is gone, and no keeper is known to have all of its lines.
   * - 'copy-only': it is a member, but has lost lines that a keeper has.
   * - 'uncopied': its copy lacks the lines of machines, or of a world.
   * - 'provisional': its copy has a provisional withdrawal whose outcome it does not show.
   * - 'clock': its clock is off by `offsetMs`, so the time range selects other operations there.
   * - 'removed': its ledger begins at `timeMs`. Others are gaps.
   */
  readonly cause:
    | 'unreachable'
    | 'silent'
    | 'no-ledger'
    | 'unsettled'
    | 'retiring'
    | 'copy-away'
    | 'departed'
    | 'copy-only'
    | 'uncopied'
    | 'provisional'
    | 'clock'
    | LedgerGap['reason']
  /** Why a 'silent' server cannot read its ledger, if it has said so. */
  readonly error?: string
  /** The time of the latest such gap. */
  readonly timeMs?: number
  /** No line before this time is missing, if all such gaps say how far they reach back. */
  readonly sinceMs?: number
  /** How far its clock is ahead of this server's. */
  readonly offsetMs?: number
}

const LEFT_FOR_LATER: ReadonlySet<string> = new Set([
  'unreachable',
  'silent',
  'unsettled',
  'retiring',
  'copy-away',
])

/** Whether a later plan may find the operations that this doubt is about. */
export function isLeftForLater({ cause }: { readonly cause: string }): boolean {
  return LEFT_FOR_LATER.has(cause)
}
