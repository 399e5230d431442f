import type { ReplicaId } from '../../src/base/model/identity.js'
import { MAX_CLOCK_OFFSET_MS } from '../../src/mesh/gossip/core/mesh-time.js'
import { inspect } from '../../src/node/inspect.js'
import { coreOf } from '../../src/node/internals.js'
import { CellKind } from '../../src/state/model/cell.js'
import type { Partition } from '../../src/state/partition/partition.js'
import { DISTURBS_TIME } from '../run/expiry-options.js'
import type { TimedValue } from '../run/records.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/**
 * In a healed mesh, a value reaches all servers within this time. With tiers, a delta that misses a server as a link closes
 * waits for anti-entropy, which picks its partners at random and skips rounds while writes are in flight.
 */
export const SPREAD_MS = { flat: 3_000, tiered: 12_000 } as const

/**
 * A value with a time to live is visible on each server that has it until it expires, and on none afterwards (K3). Both
 * limits allow for the largest difference between the times of two servers. In a healed mesh that difference is
 * bounded, whatever the wall clocks show.
 */
export function timesToLive(run: Run): Checker {
  const { faults, maxClockDrift, maxWallOffsetMs, safetyMs, strangeOffsetsMs } = run.options
  const isDisturbed =
    strangeOffsetsMs.some((offsetMs) => offsetMs !== 0) || faults.some(({ kind }) => DISTURBS_TIME.has(kind))
  const offsetsMs =
    isDisturbed || maxWallOffsetMs > MAX_CLOCK_OFFSET_MS / 4 ? Number.POSITIVE_INFINITY : 2 * maxWallOffsetMs
  const driftMs = 4 * maxClockDrift * safetyMs

  /** By key, the write of each calm value, as first seen on any server. */
  const writes = new Map<string, { readonly replica: ReplicaId; readonly number: number }>()
  /** Whether a server has merged a calm value, even if it has dropped the value since. */
  const hasMerged = (partition: Partition, key: string) => {
    const { table } = partition
    const entry = table.findNamespace(CellKind.register, '')?.entries.get(key)
    const [cell] = entry === undefined || writes.has(key) ? [] : table.cellsOf(entry)
    if (cell !== undefined && table.numberOf(cell) > 0)
      writes.set(key, { replica: partition.replicaAt(table.replicaOf(cell)), number: table.numberOf(cell) })
    const write = writes.get(key)
    return write !== undefined && (partition.replica(write.replica)?.known ?? 0) >= write.number
  }

  const check = ({ isCalm, key, setUs, timeToLiveMs }: TimedValue) => {
    const ageMs = (run.nowUs - setUs) / 1_000
    const toleranceMs = (isCalm ? 2 * MAX_CLOCK_OFFSET_MS : offsetsMs) + driftMs + 100
    const mustShow = ageMs < timeToLiveMs - toleranceMs
    const mustHide = ageMs > timeToLiveMs + toleranceMs
    if (!mustShow && !mustHide && !isCalm) return
    for (const { name, node, number } of run.cluster.servers) {
      if (node === undefined) continue
      const isVisible = coreOf(node).state.get(key) !== undefined
      run.checked('K3')
      if (mustHide && isVisible)
        run.fail('K3', `${name} still shows ${key} after ${ageMs} ms of ${timeToLiveMs}`, number)
      const { partitions, tier } = inspect(node)
      const shared = partitions.get('')!
      const isHere =
        (isCalm && (hasMerged(shared, key) || (tier === 'flat' && ageMs > SPREAD_MS.flat))) ||
        shared.table.findNamespace(CellKind.register, '')?.entries.has(key) === true
      // By then the value has expired, so only the version vector can show that it has arrived.
      if (writes.has(key) && !isHere && ageMs > SPREAD_MS.tiered)
        run.fail('K3', `${key} has not reached ${name} after ${ageMs} ms`, number)
      if (mustShow && isHere && !isVisible)
        run.fail('K3', `${name} shows ${key} no more after ${ageMs} ms of ${timeToLiveMs}`, number)
    }
  }

  return {
    invariants: ['K3'],
    observe: () => run.timedValues.forEach(check),
  }
}
