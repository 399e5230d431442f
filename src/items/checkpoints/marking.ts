import type { JournalPosition } from '../../base/model/brand.js'
import { changeMarks } from '../../durable/checkpoints/change-marks.js'
import { MARK_RANDOM_BYTES, type MarkFacts, markText, restoreTag } from '../../durable/checkpoints/mark.js'
import type { MarkKind, MarkTraits, ScopeMarks } from '../../durable/checkpoints/scope-marks.js'
import type { CheckpointParts } from './checkpoint-parts.js'

/** A mark that has been appended to the journal. */
export interface NewMark {
  readonly facts: MarkFacts
  /**
   * Resolves when the mark and all earlier writes are durable, and so are their ledger lines (invariant G8). `addLines` is called
   * between the two, so that further lines share the ledger's sync.
   */
  durable(addLines?: () => void): Promise<void>
}

/** A mark that follows all others of the scope on this server. It is not in the journal yet. */
export function nextMark(parts: CheckpointParts, scope: string): MarkFacts {
  const { host, log, runningTime, serverId } = parts
  const madeMs = log.madeMs(scope, runningTime.nowMs())
  const random = host.environment.random.bytes(MARK_RANDOM_BYTES)
  const restore = parts.latestRestore()
  if (restore !== undefined) random.set(restoreTag(restore))
  return { text: markText(serverId, { scope, madeMs }, random), scope, madeMs }
}

/** Marks the present moment of a scope. @throws NotRunningError, DiskFullError, JournalFailedError, OverloadedError */
export function beginMark(
  parts: CheckpointParts,
  scope: string,
  kind: MarkKind,
  traits?: MarkTraits,
): NewMark {
  const { host, journal, log, openGroups, recorder, whenDurable } = parts
  host.requireWritable()
  const facts = nextMark(parts, scope)
  if (kind !== 'manual') log.tallies?.announce()
  // Writes that a flush has already taken precede the mark in the journal; the others have to be awaited separately.
  const earlier = openGroups()
  const linesSynced = recorder?.linesSoFar()
  const position: JournalPosition = changeMarks(journal, log.beginning(facts, kind, traits))
  host.environment.probe?.markBegun?.({ mark: facts.text, position })
  return {
    facts,
    durable: async (addLines) => {
      await Promise.all([whenDurable(position), ...earlier.map((group) => group.durable.wait())])
      addLines?.()
      if (linesSynced) await linesSynced()
    },
  }
}

/** Drops the marks before this one. @throws CheckpointUnknownError, CheckpointTooOldError, and as `beginMark` */
export function commitMark(parts: CheckpointParts, facts: MarkFacts): void {
  parts.log.require(facts)
  parts.host.requireWritable()
  commit(parts, facts, parts.log.committing(facts))
}

/**
 * As `commitMark`, for a save that was stored without the journal, which keeps the record until its disk works. Many such saves share one
 * mark, and only the first and the last add a record. A clean one has a mark of its own, which the journal gets only now.
 */
export function commitWithoutDisk(parts: CheckpointParts, facts: MarkFacts, isClean: boolean): void {
  const { log } = parts
  if (isClean) commit(parts, facts, log.replacing(facts))
  else if (log.require(facts) !== log.keptMarks(facts.scope)[0]) commit(parts, facts, log.committing(facts))
}

function commit(
  { journal, recorder, whenDurable }: CheckpointParts,
  facts: MarkFacts,
  marks: ScopeMarks,
): void {
  const position = changeMarks(journal, [marks])
  recorder?.containerLines?.saved(facts.scope, marks.marks[0]!.at, () => whenDurable(position))
}
