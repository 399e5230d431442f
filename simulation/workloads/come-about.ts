import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { type Run, stackOf, textOf } from '../run/run.js'
import { hasCode } from './counters.js'

/** How long a node may try a strong operation. */
export const TIMEOUT_MS = 4_000
const RETRY_MS = 200
const LOOK_MS = 200
/** Errors with which a node refuses a strong operation, or does not know what became of it: it is asked for again. */
const STRONG_REFUSALS = new Set([
  'NO_QUORUM',
  'OVERLOADED',
  'NOT_RUNNING',
  'NOT_LOADED',
  'OUTCOME_UNKNOWN',
  'ABORTED',
  'NOT_FOUND',
  'CONFLICT',
])

/** Waits until `whyNot` returns no reason any more. After `withinMs` a remaining reason breaks the invariant. */
export function comeAbout(...demand: Parameters<typeof untilItComesAbout>): void {
  void untilItComesAbout(...demand)
}

/** The same for a story that goes on afterwards. */
export function untilItComesAbout(
  run: Run,
  invariant: string,
  what: string,
  withinMs: number,
  whyNot: () => string | undefined,
): Promise<void> {
  const untilUs = run.nowUs + withinMs * 1_000
  const done = new Promise<void>((resolve) => {
    const look = () => {
      const reason = whyNot()
      if (reason !== undefined && run.nowUs > untilUs)
        run.fail(invariant, `${what} within ${withinMs} ms: ${reason}`, undefined)
      if (reason === undefined || run.over) resolve()
      else run.cluster.after(LOOK_MS, look)
    }
    look()
  })
  run.ask(run.cluster.servers[0]!, what, done, () => undefined)
  return done
}

/** Makes each step on one server after another until one has answered, then the next step. */
export function inTurn(
  run: Run,
  steps: readonly ((node: MeshNode) => Promise<unknown>)[],
  done: () => void = () => undefined,
): void {
  const next = (step: number, turn: number) => {
    const make = steps[step]
    if (make === undefined) done()
    if (make === undefined || run.over) return
    const server = run.cluster.servers[turn % run.cluster.servers.length]!
    const what = `step ${step} of the ${run.options.workload}`
    let open = true
    const go = (toStep: number) => {
      if (open) run.cluster.after(RETRY_MS, () => next(toStep, turn + 1))
      open = false
    }
    if (server.node === undefined) return go(step)
    run.cluster.within(server, (node) => {
      run.ask(server, what, make(node), (error) => {
        if (error !== undefined && !hasCode(error, STRONG_REFUSALS))
          run.fail('O2', `${what}: ${textOf(error)}`, server.number)
        if (error === undefined) run.strong.answered()
        go(error === undefined ? step + 1 : step)
      })
    })
    // The server's process may end before it answers.
    run.cluster.after(2 * TIMEOUT_MS, () => go(step))
  }
  next(0, 0)
}

/** Keeps the run going until the story has ended. A question ends with its server's process, so every process asks it. */
export function tell(run: Run, what: string, story: Promise<void>): void {
  const ask = (server: Server<MeshNode>) =>
    run.ask(server, what, story, (error) => {
      if (error !== undefined) run.fail('N1', `cannot ${what}: ${stackOf(error)}`, undefined)
    })
  for (const server of run.members) ask(server)
  run.onRunning(ask)
}
