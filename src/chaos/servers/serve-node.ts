import { DEFAULT_TUNING } from '../../base/model/tuning.js'
import type { Environment } from '../../base/ports/environment.js'
import type { MeshNodeOptions } from '../../node/config/config.js'
import type { MeshNode } from '../../node/mesh-node.js'
import { machineMs } from '../../platform/machine-time.js'
import { createRealEnvironment } from '../../platform/real-environment.js'
import { leaveInterruptsToParent, reportToParent, serveParent } from '../../platform/serve-parent.js'
import { processContext } from '../../terminal/context.js'
import { createLogger } from '../../terminal/logs.js'
import { isOperation } from '../core/history/records.js'
import { HostedPlayers } from '../players/hosted-players.js'
import { startGame } from '../players/start-game.js'
import type { Handlers } from '../processes/calls.js'
import { describeState, everyId } from '../processes/server-state.js'
import { type Build, loadBuild } from './build.js'
import { STATE_KEYS } from './clients.js'
import { FaultyDisk } from './faulty-disk.js'
import type { Methods, Progress, StartParams } from './messages.js'
import { EVENT_TYPE, readState } from './operations.js'
import { recoveryOf } from './recovery.js'
import { type RoutedEnvironment, routedEnvironment } from './routed-environment.js'
import { SlowTicks } from './slow-ticks.js'
import { Witness } from './witness.js'
import type { Workload, WorkloadContext } from './workload.js'

const PROGRESS_INTERVAL_MS = 200
const PACKED_AFTER_MS = 2_000
const RETIRE_AFTER_MS = 10_000

const real = createRealEnvironment()
const slowTicks = new SlowTicks(real.scheduler)

let hasCopiedPacks = false
let isHeld = false
let running:
  | {
      readonly environment: RoutedEnvironment
      readonly build: Build
      readonly faulty: FaultyDisk
      readonly node: MeshNode
      readonly workload: Workload
      readonly players: HostedPlayers | undefined
      readonly events: ReadonlySet<string>
    }
  | undefined

/**
 * Makes this process a server of the harness: it starts a node on request, runs a workload on it and injects faults.
 * `ownHandlers` returns the calls that only this workload answers.
 */
export function serveNode<Own extends Workload>(
  open: (context: WorkloadContext) => Own,
  ownHandlers: (workload: () => Own) => object,
): void {
  const report = reportToParent<Progress>
  leaveInterruptsToParent()
  serveParent({
    ...handlers,
    ...ownHandlers(() => required().workload as Own),
    start: async (params) => {
      await start(params, open)
      reportProgress()
      return { port: required().environment.port() }
    },
  } satisfies Handlers<Methods>)
  const reportProgress = () => {
    report({ operations: required().workload.completed })
    real.scheduler.after(PROGRESS_INTERVAL_MS, reportProgress)
  }
}

const handlers: Handlers<Omit<Methods, 'start'>> = {
  setUp: async () => {
    await required().workload.setUp?.()
    await required().players?.setUp()
  },
  play: async () => {
    required().workload.play()
    required().players?.play()
  },
  rest: async () => {
    await Promise.all([required().workload.rest(), required().players?.rest()])
    await required().node.flush()
  },
  conclude: async () => {
    await required().workload.conclude()
    await required().node.flush()
  },
  ready: () => required().node.ready,
  hasCopiedPacks: async () => hasCopiedPacks,
  recovery: () => recoveryOf(required().node),
  sessions: async () => players().sessions,
  state: async () => describeState(required().node),
  events: async () => required().events.size,
  read: async () => {
    const { node } = required()
    const quantities = node
      .storageIds()
      .flatMap(({ id }) =>
        [...node.storage(id).items()].map(({ item, quantity }) => [id, item, quantity.toString()] as const),
      )
    const state = Object.fromEntries(STATE_KEYS.map((key) => [key, readState(node, key)]))
    return {
      quantities,
      state,
      anchors: await everyId(node.anchors),
      transfers: await everyId(node.transfers),
    }
  },
  clock: async ({ offsetMs }) => required().environment.setClockOffset(offsetMs),
  disk: async (condition) => required().faulty.set(condition),
  tear: () => required().faulty.tear(),
  slowTicks: async (isSlow) => slowTicks.set(isSlow),
  retire: (server) => succeeds(required().node.members.retire([server], { timeoutMs: 1_000 })),
  reclaim: () => succeeds(required().node.members.takeOver()),
  stop: async () => {
    const { node, players } = required()
    await (players?.game ?? node).stop()
  },
  depart: async () => (await required().node.stop({ depart: true })).notLeft ?? null,
  routes: async (routes) => required().environment.addRoutes(routes),
  logIn: (character) => players().logIn(character),
  logOut: (login) => players().logOut(login),
  handAround: () => players().handAround(),
  strandMoves: (names) => players().strandMoves(names),
  loadChunk: () => players().loadChunk(),
  countChunk: () => players().countChunk(),
  isHeld: async () => isHeld,
  unreconciled: async () =>
    required()
      .node.saves.unreconciled()
      .filter(({ isOpen }) => !isOpen).length,
  errand: (errand) => players().runErrand(errand),
  count: (character) => players().count(character),
  store: async (condition) => players().game.store.set(condition),
  fillPool: async () => {
    await players().game.fillPool()
  },
}

async function start(params: StartParams, open: (context: WorkloadContext) => Workload): Promise<void> {
  const { serverId: server, originMs, witnessLog, isClone = false } = params
  const build = await loadBuild(params.previous)
  const ofBuild = build.createRealEnvironment()
  const faulty = new FaultyDisk(ofBuild, build)
  const environment = routedEnvironment({ ...ofBuild, disk: faulty.disk, ...packing(params) }, params.routes)
  const now = () => Math.round((machineMs() - originMs) * 10) / 10
  const witness = await Witness.open(real.disk, witnessLog, now)
  const before = await witness.read()
  const options = await nodeOptions(params, environment)
  const game = params.game && (await startGame(options, params.game))
  const node = game?.node ?? (await build.MeshNode.start(options))
  await witness.write({ type: 'start', server, at: now() })
  const events = new Set(before.flatMap((line) => (line.type === 'event' ? [line.subject] : [])))
  if (!isClone) observe(node, witness, events)
  const lastNumber = before
    .filter(isOperation)
    .reduce((last, { id }) => Math.max(last, Number(id.slice(id.lastIndexOf('-') + 1))), 0)
  const context = { environment, node, witness, params, before, lastNumber }
  const players = game && new HostedPlayers(context, game)
  if (params.game?.takesBackups) followHolds(node)
  running = { environment, build, faulty, node, workload: open(context), players, events }
}

function followHolds(node: MeshNode): void {
  node.on('hold', async ({ released }) => {
    isHeld = true
    await released
    isHeld = false
  })
}

/** A mesh makes its first pack from 250,000 idle cells on, which a short run does not have. */
function packing({ copiesPacks, oldVaults = 0 }: StartParams): Pick<Environment, 'probe' | 'tuning'> {
  if (!copiesPacks) return {}
  const worthPackingCells = Math.min(oldVaults, DEFAULT_TUNING.dormancy.worthPackingCells)
  return {
    tuning: { dormancy: { ...DEFAULT_TUNING.dormancy, idleMs: PACKED_AFTER_MS, worthPackingCells } },
    probe: {
      packsCopied({ outcome }) {
        hasCopiedPacks ||= outcome === 'installed'
      },
    },
  }
}

/** Writes down what the node reports by itself. */
function observe(node: MeshNode, witness: Witness, events: Set<string>): void {
  const { now } = witness
  const server = node.identity.serverId
  node.events.listen({
    name: 'witness',
    types: [EVENT_TYPE],
    onEvent: async ({ entityId: subject }) => {
      if (events.has(subject)) return
      await witness.write({ type: 'event', server, at: now(), subject })
      events.add(subject)
    },
  })
  node.on('compensated', async ({ id }) => {
    await witness.write({ type: 'compensation', server, at: now(), subject: id })
    // The acknowledgement follows the log entry, so a crash before the entry makes the node report the compensation
    // again.
    node.withdrawals.acknowledge(id)
  })
  node.on('leader', ({ serverId = '' }) =>
    witness.write({ type: 'leader', server, at: now(), subject: serverId }),
  )
  const sample = async () => {
    const view = node.raft.view()
    if (view?.groupId)
      await witness.write({
        type: 'raft',
        server,
        at: now(),
        term: view.term,
        commit: view.commitIndex,
        ...(view.leader !== undefined && { leader: view.leader }),
      })
    real.scheduler.after(PROGRESS_INTERVAL_MS, sample)
  }
  void sample()
}

async function nodeOptions(params: StartParams, environment: RoutedEnvironment): Promise<MeshNodeOptions> {
  const { clusterId, serverId, secret, dataDir, advertise, routes, found, backend } = params
  // The others can be dialled only once they have started, and a founder that named them would wait for them before it loads.
  const peers = found ? [] : Object.keys(routes)
  return {
    clusterId,
    serverId,
    secret: Uint8Array.from(Buffer.from(secret, 'hex')),
    dataDir,
    // A clone stands for an owner who has answered that it is a copy.
    confirmMoves: !params.isClone,
    ...(backend ? { backend } : { listen: { host: '127.0.0.1', port: 0 }, advertise, peers, found }),
    ...(params.hasTiers && { tiersAbove: 2, raft: { maxVoters: 3 } }),
    ...(params.isKeeper && { keeper: true }),
    ...(params.isMember && { role: 'member' }),
    ...(params.added === 'member' && { standingReport: true }),
    ...(params.added === 'disposable' && { disposable: true, retireAfterMs: RETIRE_AFTER_MS }),
    environment,
    logger: await createLogger(processContext(), 'error', 'text'),
  }
}

/** Returns false if the harness should try again. Any other error ends the run. */
async function succeeds(work: Promise<unknown>): Promise<boolean> {
  try {
    await work
    return true
  } catch (error) {
    if (!(error instanceof required().build.SiloMeshError)) throw error
    const isStillAlive = error.code === 'CONFLICT' || ('reason' in error && error.reason === 'alive')
    if (isStillAlive || error.retryable || error.indeterminate) return false
    throw error
  }
}

function players(): HostedPlayers {
  const { players } = required()
  if (!players) throw new Error('this server has no players')
  return players
}

function required(): NonNullable<typeof running> {
  if (!running) throw new Error('the node has not been started')
  return running
}
