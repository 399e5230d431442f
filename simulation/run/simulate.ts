import { serverOfReplica } from '../../src/base/model/identity.js'
import { partitionOfWorld, SHARED_PARTITION } from '../../src/durable/commit/partitions.js'
import { SILENT_LINK_MS } from '../../src/mesh/link/open-link.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { MemberStatus } from '../../src/node/status/member-status.js'
import { isUndecided } from '../../src/state/partition/provisional.js'
import { OBSERVE_EVERY_MS } from '../checkers/checker.js'
import type { Server } from '../cluster/server.js'
import type { Coverage } from '../coverage/coverage.js'
import { ALL_PHASES } from '../faults/ambushes.js'
import { FaultInjector } from '../faults/injector.js'
import type { Mutant } from '../mutants/mutant.js'
import type { RecordedTrace } from '../trace/recorder.js'
import { whyNotClaimed } from '../withdrawals/held-rights.js'
import { provisionalsOf } from '../withdrawals/provisionals.js'
import { WORKLOADS } from '../workloads/all.js'
import { emptyStorages } from '../workloads/emptied-storages.js'
import { orderHandOvers } from '../workloads/hand-overs.js'
import { loseOneDisk } from '../workloads/lost-disk.js'
import { openWindows } from '../workloads/preloads.js'
import { Acquaintances } from './acquaintances.js'
import { Agreement } from './agreement.js'
import { audited } from './audited.js'
import { copyAlone } from './copy-alone.js'
import { freed } from './freed.js'
import type { RunOptions } from './options.js'
import { retirementsEnd } from './retirements-end.js'
import { rightsAtRest } from './rights-at-rest.js'
import { Run, stackOf } from './run.js'
import { withoutWaking } from './sleep-sooner.js'
import type { Violation } from './violation.js'
import type { WithdrawalCounts } from './withdrawal-book.js'

export interface RunResult {
  readonly options: RunOptions
  readonly violation: Violation | undefined
  /** Set when the run ended early at a documented limit of the product. */
  readonly excuse: string | undefined
  readonly traceHash: string
  readonly events: number
  readonly virtualMs: number
  readonly operations: number
  readonly withdrawals: WithdrawalCounts
  readonly coverage: Coverage
  readonly trace: RecordedTrace | undefined
}

export interface SimulateExtras {
  /** Keep what the space-time diagram needs. */
  readonly record?: boolean
  /** Break the product in this way first. */
  readonly mutant?: Mutant | undefined
}

/** Runs one history from its options to its end, or to the first broken promise. One at a time per process. */
export async function simulate(options: RunOptions, extras: SimulateExtras = {}): Promise<RunResult> {
  const run = new Run(options, extras.record ?? false)
  const onRejection = (reason: unknown) =>
    run.fail('N1', `unhandled rejection: ${stackOf(reason)}`, undefined)
  process.on('unhandledRejection', onRejection)
  run.atCleanUp(() => process.off('unhandledRejection', onRejection))
  // An error in a microtask of a node does not pass through the kernel.
  const onException = (error: unknown) => run.fail('N1', `uncaught: ${stackOf(error)}`, undefined)
  process.on('uncaughtException', onException)
  run.atCleanUp(() => process.off('uncaughtException', onException))
  try {
    extras.mutant?.apply(run)
    await phases(run)
  } finally {
    run.cleanUp()
  }
  const { kernel, recorder } = run.cluster
  return {
    options,
    violation: run.violation,
    excuse: run.excuse,
    traceHash: kernel.hash.digest(),
    events: kernel.executed,
    virtualMs: kernel.nowUs / 1000,
    operations: run.ledger.entries.length + run.strong.operations + run.transfers.operations,
    withdrawals: run.withdrawals.counts,
    coverage: run.coverage,
    trace: recorder?.trace(),
  }
}

/** Within this time a healed node answers the last requests of a workload. It is longer than their timeouts. */
const FINISH_MS = SILENT_LINK_MS + 20_000

/** In a mesh that agrees, every withdrawal is settled within this time: requests are repeated, resolvers overruled. */
const SETTLE_MS = 30_000

/** The agreement must last this long. */
const STABLE_MS = 2_000
const IN_FLIGHT_MS = 1_000

/**
 * Safety phase: anything may fail. Liveness phase: a core is healed and must converge. At the end all servers are
 * healed.
 */
async function phases(run: Run): Promise<void> {
  const { options, cluster } = run
  const injector = new FaultInjector(cluster)
  springAmbushes(run, injector)
  const all = run.members.map(({ number }) => number)
  const starts = cluster.kernel.random.fork('starts')
  for (const server of run.members) {
    cluster.after(starts.uniform() * options.startSpreadMs, () => server.start())
  }
  const workload = WORKLOADS.get(options.workload)
  workload?.begin(run)
  if (options.variant === 'packs') emptyStorages(run)
  orderHandOvers(run)
  openWindows(run)
  loseOneDisk(run)
  injector.begin(options.faults)
  await observed(run, options.safetyMs, () => workload?.hasEnded?.(run) === true)

  injector.end()
  await copyAlone(run, injector, (ms, done) => observed(run, ms, done))
  phaseMark(run, `liveness: core s${options.core.join(' s')}`)
  injector.repair(options.core)
  await converge(run, options.core, 'a healed core')
  phaseMark(run, 'everything healed')
  injector.repair(all)
  // A disk may still work on writes from when it was slow, and others learn of these only once they are durable.
  // Requests that cannot succeed end with an error within that time.
  await converge(run, all, 'a healed mesh', () => run.openQuestions().length === 0)
  await settle(run, (place) => hasUnsavedInsertion(run, place))
  await asked(run, 'finish')
  if (!run.over && run.members.some((member) => whyNotSettled(member))) await settle(run)
  await audited(run, (ms, done) => observed(run, ms, done))
  await freed(run, (ms, done) => observed(run, ms, done))
  if (workload?.rest !== undefined) {
    await asked(run, 'rest')
    await converge(run, all, 'a mesh at rest')
  }
  await retirementsEnd(run, (ms, done) => observed(run, ms, done))
  await rightsAtRest(run, (ms, done) => observed(run, ms, done))
  // If a workload ends early, a request that was planned for the safety phase can come just before the end.
  const hasNewQuestion = () => run.openQuestions().some(({ atUs }) => run.nowUs - atUs < FINISH_MS * 1_000)
  const hasArrived = () => !hasNewQuestion() && !run.checkers.some((checker) => checker.isUnderWay?.())
  if (!run.over && !hasArrived()) await observed(run, options.livenessMs, hasArrived)
  if (run.over) return
  for (const checker of run.checkers) {
    checker.observe?.()
    checker.atEnd?.()
  }
}

function springAmbushes({ coverage, options, probes }: Run, injector: FaultInjector): void {
  for (const phase of ALL_PHASES) {
    probes.on(phase, (event, server) => {
      const sides = 'donor' in event ? [event.donor, event.receiver] : []
      const opposite = sides.map((replica) => options.names.indexOf(serverOfReplica(replica)))
      if (phase.startsWith('copy') && 'peer' in event) opposite.push(options.names.indexOf(event.peer))
      if (injector.phaseReached(phase, server, opposite)) coverage.count('ambush', phase)
    })
  }
}

/** Makes the last requests of a workload, and waits until all are answered. */
async function asked(run: Run, what: 'finish' | 'rest'): Promise<void> {
  const { [what]: ask, finishMs = FINISH_MS } = WORKLOADS.get(run.options.workload) ?? {}
  if (ask === undefined || run.over) return
  ask(run)
  await observed(run, finishMs, () => run.openQuestions().length === 0)
}

/**
 * Waits until the servers agree. Servers that do not know of each other, by configuration or from others, cannot find
 * each other while those that could introduce them are away. So each group of acquaintances converges by itself.
 */
async function converge(
  run: Run,
  servers: readonly number[],
  who: string,
  isQuiet: () => boolean = () => true,
): Promise<void> {
  run.checked('C2')
  let reason: string | undefined
  const acquaintances = new Acquaintances(run.options.peers)
  const agreement = new Agreement(run, WORKLOADS.get(run.options.workload)?.rest !== undefined)
  // Own writes that wait for a number are not visible yet, so the agreement must last for a while.
  let agreedUs: number | undefined
  let lastAgreedUs = Number.NEGATIVE_INFINITY
  const hasConverged = () => {
    meet(run, acquaintances)
    reason = acquaintances
      .groups(servers)
      .map((group) => agreement.whyNot(group))
      .find((found) => found !== undefined)
    agreedUs = reason === undefined && isQuiet() ? (agreedUs ?? run.nowUs) : undefined
    if (reason === undefined) lastAgreedUs = run.nowUs
    return agreedUs !== undefined && run.nowUs - agreedUs >= STABLE_MS * 1000
  }
  await observed(run, run.options.livenessMs, hasConverged)
  // A run with games in other processes is never quiet, so its limit can fall on a write that has only just been made.
  if (reason !== undefined && run.nowUs - lastAgreedUs <= IN_FLIGHT_MS * 1000)
    await observed(run, STABLE_MS, () => hasConverged() || reason === undefined)
  if (reason !== undefined) {
    run.fail('C2', `${who} has not converged within ${run.options.livenessMs} ms: ${reason}`, undefined)
  }
}

/**
 * No withdrawal stays provisional for ever (W9), and no rights stay with former replicas (F4). Then all servers agree
 * again. A withdrawal that `mayWait` is left to a later call, once the workload has loaded its saves.
 */
async function settle(run: Run, mayWait?: MayWait): Promise<void> {
  const { members } = run
  let open: string | undefined
  let unclaimed: string | undefined
  await observed(run, SETTLE_MS, () => {
    open = members.map((member) => whyNotSettled(member, mayWait)).find((found) => found !== undefined)
    unclaimed = members.map(({ node }) => node && whyNotClaimed(node)).find((found) => found !== undefined)
    return open === undefined && unclaimed === undefined
  })
  const reason = open ?? unclaimed
  if (reason !== undefined) {
    const invariant = open === undefined ? 'F4' : 'W9'
    run.fail(invariant, `a healed mesh has not settled within ${SETTLE_MS} ms: ${reason}`, undefined)
    return
  }
  const all = run.members.map(({ number }) => number)
  await converge(run, all, 'a settled mesh')
}

type MayWait = (place: { partition: string; storage: string; item: string }) => boolean

/** Such an insertion can decide a withdrawal only when its save has been stored or loaded (W27). */
function hasUnsavedInsertion(run: Run, place: Parameters<MayWait>[0]): boolean {
  return run.members.some(({ node }) => node && coreOf(node).durableState.checkpoints.insertions?.of(place))
}

function whyNotSettled({ name, node }: Server<MeshNode>, mayWait?: MayWait): string | undefined {
  for (const { withdrawal, world } of node === undefined ? [] : provisionalsOf(node)) {
    const { amount, id, item, replica, state, storage } = withdrawal
    const partition = world === undefined ? SHARED_PARTITION : partitionOfWorld(world)
    if (isUndecided(state) && !mayWait?.({ partition, storage, item }))
      return `${id} by ${replica}, ${amount} ${item} in ${storage}, is ${state} on ${name}`
  }
  return undefined
}

/** Lets time pass, with all checkers watching, until `done`, or the time is over, or a promise is broken. */
async function observed(run: Run, ms: number, done: () => boolean): Promise<void> {
  const steps = Math.ceil(ms / OBSERVE_EVERY_MS)
  for (let step = 0; step < steps && !run.over; step++) {
    await run.cluster.pass(Math.max(OBSERVE_EVERY_MS, Math.ceil((run.idleUntilUs - run.nowUs) / 1_000)))
    const isDone = withoutWaking(run, () => {
      if (!run.over) run.observe()
      return !run.over && done()
    })
    if (isDone) return
  }
}

/** Whom each server would dial now. */
function meet(run: Run, acquaintances: Acquaintances): void {
  const { names } = run.options
  for (const { number, node } of run.cluster.servers) {
    const members = node?.members.list() ?? []
    const numbersOf = (some: readonly MemberStatus[]) => some.map(({ serverId }) => names.indexOf(serverId))
    const left = members.filter(({ status }) => status === 'left')
    const others = members.filter(({ address }) => address !== '')
    acquaintances.met(number, numbersOf(others))
    acquaintances.parted(number, numbersOf(left))
  }
}

function phaseMark(run: Run, label: string): void {
  if (run.over) return
  const { recorder, kernel } = run.cluster
  recorder?.mark({ kind: 'phase', server: undefined, atUs: kernel.nowUs, label })
}
