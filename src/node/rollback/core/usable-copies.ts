import type { ReplicaId } from '../../../base/model/identity.js'
import type { OwnRun } from '../../../durable/ledger/core/spans.js'
import type { CopyPart } from '../../../history/core/copy-parts.js'
import { overlaps, type ServerHistory } from '../../../history/core/server-history.js'
import type { StoppedMember } from '../../../mesh/membership/core/stopped-member.js'

export interface CopyFacts {
  readonly history: ServerHistory
  /** The runs in the ledger of the member that has this name, if it has answered. */
  readonly own: readonly OwnRun[] | undefined
  readonly isKeeperAway: boolean
  /** A 'final' replica can undo nothing any more: its retirement is settled, or `isExcused` holds for its member. */
  readonly standingOf: (replica: ReplicaId) => 'member' | 'retiring' | 'final'
}

export type CopyDoubt = 'retiring' | 'copy-away' | 'copy-only' | 'departed'

/** A plan for one world, or for a shared storage, can do without the lines of other worlds. See `LedgerFilter.world`. */
export function forWorld(history: ServerHistory, world: string | undefined): ServerHistory {
  if (world === undefined) return history
  const parts = history.parts.map((part) => ({
    ...part,
    lacksWorlds: part.lacksWorlds.filter((lacked) => lacked === world),
  }))
  return { ...history, parts }
}

/**
 * Whether a plan can do without a stopped member (invariant F14). Either its ledger ends before the range, or it has nothing left
 * to reverse and the keepers have all that the plan would read there.
 */
export function isExcused(
  { atMs, report, unsettled }: StoppedMember,
  { history, standingOf }: Pick<CopyFacts, 'history' | 'standingOf'>,
  { mayBeMachine, sinceMs }: { readonly sinceMs: number; readonly mayBeMachine: boolean },
): boolean {
  if (atMs < sinceMs) return true
  if (unsettled > 0 || history.missing.some((period) => overlaps(period, { sinceMs }))) return false
  const ofMember = history.spans.filter(({ run }) => standingOf(run.replica) === 'member')
  // A span is dated by the lines that it has, so those of machines may lie outside it.
  if (mayBeMachine && ofMember.some(({ lacksMachines }) => lacksMachines)) return false
  // An earlier replica may have lost its last lines in a restore, and only the member can tell which.
  return history.parts.every(
    ({ lacksWorlds, span }) =>
      !ofMember.includes(span) ||
      !overlaps(span, { sinceMs }) ||
      (span.run.replica === report.replica && lacksWorlds.length === 0),
  )
}

/**
 * Chooses the copies on which a rollback may act (invariant G5). Until a server's retirement is settled, it may return and undo a
 * move that a save lacks, and the rollback would have reversed the same move.
 */
export function usableCopies(
  { history, isKeeperAway, own, standingOf }: CopyFacts,
  range: { readonly sinceMs: number; readonly untilMs?: number },
): { parts: CopyPart[]; doubts: CopyDoubt[] } {
  const { sinceMs } = range
  const doubts = new Set<CopyDoubt>()
  const parts: CopyPart[] = []
  // An undo may follow the range.
  for (const part of history.parts.filter(({ span }) => overlaps(span, { sinceMs }))) {
    const { id, replica } = part.span.run
    const standing = standingOf(replica)
    if (standing === 'final' && !own?.some((run) => run.id === id)) parts.push(part)
    else if (standing === 'retiring') doubts.add('retiring')
    else if (own && overlaps(part.span, range)) doubts.add('copy-only')
  }
  // The undo of a line that is here may be among those that are not.
  const lacksLater = history.missing.some((period) => overlaps(period, { sinceMs }))
  // A later plan would take these positions for done, and so miss a world that only the absent keeper has.
  const lacksWorld = parts.some(({ lacksWorlds }) => lacksWorlds.length > 0)
  if ((lacksLater || lacksWorld) && isKeeperAway && parts.length > 0) doubts.add('copy-away')
  const isLater = doubts.has('retiring') || doubts.has('copy-away')
  if (!isLater && history.missing.some((period) => overlaps(period, range))) doubts.add('departed')
  return { parts: doubts.has('copy-away') ? [] : parts, doubts: [...doubts] }
}
