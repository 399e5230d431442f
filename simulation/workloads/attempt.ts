import { pause } from '../../src/base/util/deadline.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { type Run, textOf } from '../run/run.js'
import { hasCode } from './counters.js'

/** Errors that a caller must expect while servers and links fail. */
const EXPECTED_ERRORS = new Set([
  'NOT_RUNNING',
  'NOT_LOADED',
  'DISK_FULL',
  'JOURNAL_FAILED',
  'OVERLOADED',
  'OUTCOME_UNKNOWN',
  'CONFLICT',
  'ABORTED',
  'NO_QUORUM',
  'RETIREMENT_REFUSED',
  'SERVER_RETIRED',
  'LEVEL_NOT_REACHED',
  'READ_LEVEL_NOT_REACHED',
  'INSUFFICIENT_QUANTITY',
  'SAVE_OWNER_UNAVAILABLE',
  'SCOPE_CLOSED',
])

/** Runs a task in a server's process, if it has one. Any error that a fault does not explain fails the run. */
export function attempt(
  run: Run,
  server: Server<MeshNode>,
  what: string,
  task: (node: MeshNode) => Promise<unknown>,
  expected: ReadonlySet<string> = EXPECTED_ERRORS,
): void {
  run.cluster.within(server, (node) =>
    run.ask(server, what, task(node), (error) => {
      if (error !== undefined && !hasCode(error, expected))
        run.fail('O2', `${what}: ${textOf(error)}`, server.number)
    }),
  )
}

/** Waits in the process of a node, and never ends if that dies. */
export function pauseOf(node: MeshNode, ms: number): Promise<void> {
  return pause(coreOf(node).environment.scheduler, ms)
}
