import { MOVED_FILE } from '../../src/durable/commit/copied-directory.js'
import { coreOf } from '../../src/node/internals.js'
import type { FaultInjector } from '../faults/injector.js'
import type { Run } from './run.js'

/** Within this time a copy that runs alone under its name has sent its writes to the others. */
const ALONE_MS = 90_000
const STABLE_MS = 3_000

/**
 * Of two processes with one name only one can join the mesh. So each disk gets its turn. First the copy runs while its
 * original is down, until the others have all its writes. Then the copy is gone for good, and the original returns.
 */
export async function copyAlone(
  run: Run,
  injector: FaultInjector,
  pass: (ms: number, done: () => boolean) => Promise<void>,
): Promise<void> {
  const { copyOf } = run.options
  if (run.copy === undefined || copyOf === undefined || run.over) return
  const { servers } = run.cluster
  const copy = servers[run.copy]!
  const original = servers[copyOf]!
  original.kill()
  original.heldDown = true
  const others = servers.filter((server) => server !== original)
  injector.repair(others.map(({ number }) => number))
  let agreedUs: number | undefined
  const agree = () => {
    // A process that was refused beside its original stays out until the operator restarts it.
    if (copy.node && coreOf(copy.node).links.staysOut) {
      copy.kill()
      copy.start()
    }
    agreedUs = areEqual(run) ? (agreedUs ?? run.nowUs) : undefined
    return agreedUs !== undefined && run.nowUs - agreedUs >= STABLE_MS * 1000
  }
  await pass(ALONE_MS, agree)
  if (agreedUs === undefined) run.fail('C2', `the others do not get what ${copy.name} has`, copy.number)
  copy.kill()
  copy.heldDown = true
  // The operator confirms that no other process has this name: the server reclaims what both have written.
  original.machine.disk.openOrCreate(`/data/${MOVED_FILE}`)
}

function areEqual(run: Run): boolean {
  const statuses = run.statuses()
  if (statuses.length !== run.cluster.servers.length - 1) return false
  const states = statuses.map(({ status }) =>
    status.partitions.map(({ partition, versionVector, checksum, complete }) => {
      const rows = Object.entries(versionVector).filter(([, number]) => number > 0)
      return [partition, rows.sort(), checksum, complete && !status.numberingHeld]
    }),
  )
  const [first, ...rest] = states.map((state) => JSON.stringify(state))
  return first !== undefined && !first.includes('false') && rest.every((state) => state === first)
}
