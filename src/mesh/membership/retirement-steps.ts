/**
 * The strong writes that move a retirement on. Each is a compare-and-set on all that it was derived from, with a number of
 * comparisons that does not depend on the size of the mesh.
 */

import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { StrongKeys, StrongTransaction } from '../../consensus/group/strong-keys.js'
import type { Operation } from '../../consensus/kv/commands.js'
import {
  HOLDING_PREFIX,
  REPORTED_PREFIX,
  RETIREMENT_PREFIX,
  RETIREMENTS_KEY,
  STANDING_KEY,
  STANDING_PREFIX,
} from '../../consensus/kv/group-keys.js'
import { put, unchanged } from '../../consensus/registry/values.js'
import { withReopened } from './core/late-loans.js'
import { encodeHolding, type Holding, type Portion, type Retirement } from './core/retirement.js'
import { isAlive, type SeenMesh, withPortions } from './core/retiring.js'
import {
  deleteReportMarker,
  deleteReports,
  putEntry,
  type RetirementRecords,
  restartReports,
} from './retirement-records.js'

/** With more successors than this, a reclaim compares the key that changes with every retirement instead of theirs. */
const MAX_COMPARED_SUCCESSORS = 4

export class RetirementSteps {
  constructor(
    private readonly store: StrongKeys,
    private readonly records: RetirementRecords,
  ) {}

  report(server: string, member: string, holding: Holding): StrongTransaction {
    const value = encodeHolding({ ...holding, isMarked: true })
    const key = `${HOLDING_PREFIX}${server}/${member}`
    // A new server that still replays the log may not have seen a report under its name. It may replace one only because
    // others cover it, and those may be replaced at the same moment.
    const read = this.store.get(key) ? [key, REPORTED_PREFIX + server] : [key]
    return this.transaction(server, [put(key, value), put(REPORTED_PREFIX + server)], read)
  }

  appoint(server: string, entry: Retirement): StrongTransaction {
    return this.transaction(server, [putEntry(server, entry)])
  }

  reclaim(server: string, portions: readonly Portion[], passesStopped: boolean): StrongTransaction {
    const entry = this.records.open.get(server)!
    const reports = [...(this.records.reports.get(server)?.values() ?? [])]
    // A successor that is fenced meanwhile could be reclaimed without anybody knowing of this job.
    const successors = [...new Set(portions.map(({ successor }) => RETIREMENT_PREFIX + successor))]
    const isPrecise =
      reports.every(({ isMarked }) => isMarked) && successors.length <= MAX_COMPARED_SUCCESSORS
    const read = isPrecise ? [REPORTED_PREFIX + server, ...successors] : [RETIREMENTS_KEY]
    if (passesStopped) read.push(STANDING_KEY)
    const operations = this.update(server, withPortions(entry, portions))
    if (this.hasStandingEntry(server, entry.last)) {
      read.push(STANDING_PREFIX + server)
      operations.push({ kind: 'delete', key: STANDING_PREFIX + server })
    }
    return this.transaction(server, operations, read)
  }

  /** The entry of a later server of the same name stays. */
  private hasStandingEntry(server: string, last: ReplicaId): boolean {
    const standing = this.records.standing.get(server)
    return standing !== undefined && standing.replica <= last
  }

  reportAgain(server: string, mesh: SeenMesh): StrongTransaction {
    const entry = this.records.open.get(server)!
    const isAwaited = (member: string) => !mesh.hasLeft(member) && !isAlive(member, mesh)
    return this.transaction(server, [
      putEntry(server, { ...entry, phase: 'fenced' }),
      ...restartReports(this.store, entry.last, isAwaited),
    ])
  }

  /** Replaces the portion of one partition. `passesStopped` means that this relies on standing reports. */
  progress(server: string, portion: Portion, passesStopped: boolean): StrongTransaction {
    const entry = this.records.open.get(server)!
    const portions = entry.portions.map((each) => (each.partition === portion.partition ? portion : each))
    const read = passesStopped ? [STANDING_KEY] : []
    return this.transaction(server, this.update(server, withPortions(entry, portions)), read)
  }

  /** Even if the portion is still open, this makes any proposal of its end fail that is on its way. */
  reopen(server: string, partition: string, heir: ReplicaId): StrongTransaction {
    const entry = withReopened(this.records.open.get(server)!, partition, heir)
    return this.transaction(server, [putEntry(server, entry)], [RETIREMENT_PREFIX + serverOfReplica(heir)])
  }

  private update(server: string, entry: Retirement): Operation[] {
    const cleanUp = entry.phase === 'over' ? [deleteReports(server), deleteReportMarker(server)] : []
    return [putEntry(server, entry), ...cleanUp]
  }

  private transaction(
    server: string,
    operations: readonly Operation[],
    alsoRead: readonly string[] = [],
  ): StrongTransaction {
    return {
      comparisons: [RETIREMENT_PREFIX + server, ...alsoRead].map((key) => unchanged(this.store, key)),
      success: [put(RETIREMENTS_KEY), ...operations],
    }
  }
}
