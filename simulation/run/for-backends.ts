import { BackendStore } from '../../src/backends/driver/keys/backend-store.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { type Fault, type FaultKind, isStoreTrouble, type StoreTrouble } from '../faults/fault.js'
import type { StoreProfile } from '../store/simulated-store.js'
import type { RunOptions } from './options.js'
import type { Run } from './run.js'

/** The store of a run, and what may happen to it. */
export interface SharedStore extends StoreProfile {
  /** Servers have links as well. */
  readonly isLinked: boolean
  /**
   * 'calmly': it goes back while all servers run and reach it, so nothing that was acknowledged may be lost. 'at any time': strong
   * keys that no server at hand has are gone.
   */
  readonly loses: 'nothing' | 'calmly' | 'at any time'
  /** The log of strong keys is cut after so many commands; in production after thousands. */
  readonly snapshotEvery: number
}

/** Nodes cut the log of strong keys as the run says. */
export function useLogSizes(run: Run): void {
  const { store } = run.options
  if (!store) return
  run.override(BackendStore.prototype, 'start', (original) => {
    return function (this: BackendStore) {
      this.upkeep.sizes = { snapshotEvery: store.snapshotEvery, retained: Math.ceil(store.snapshotEvery / 4) }
      original.call(this)
    }
  })
}

const LINKS: ReadonlySet<FaultKind> = new Set(['partition', 'break', 'slow-link'])
const TROUBLES: readonly StoreTrouble['kind'][] = [
  'store-away',
  'store-frozen',
  'store-late',
  'store-silent',
  'store-stranger',
  'store-read-only',
  'store-full',
  'store-cut',
]
const LOSSES: readonly StoreTrouble['kind'][] = ['store-loses', 'store-older', 'store-empty']
/** Of each kind in a minute, at most. */
const MOST_A_MINUTE = 6
/** Between two losses all servers come back, and begin a new epoch. */
const CALM_MS = 10_000
/** The largest error of a clock that counts as right. */
const RIGHT_CLOCK_MS = 20
/** Revisions are ordered by time if they are this far apart, and clocks are right. */
export const SHORTEST_OUTAGE_MS = 600

/** Durable servers whose only connection, or one beyond links, is a store. */
export function forBackends(
  options: RunOptions,
  random: SeededRandom,
  losses: readonly SharedStore['loses'][] = ['nothing', 'calmly', 'at any time', 'at any time'],
): RunOptions {
  const minLatencyUs = random.pick([100, 1_000, 10_000])
  const drawn: SharedStore = {
    isLinked: random.chance(0.3),
    loses: random.pick(losses),
    minLatencyUs,
    maxLatencyUs: minLatencyUs * random.pick([1, 3]),
    unheardShare: random.pick([0, 0.2, 1]),
    snapshotEvery: random.pick([20, 100, 4_096]),
  }
  const store = { ...drawn, ...drawIdentity(random.fork('identity'), drawn) }
  const { names } = options
  const safetyMs = Math.max(options.safetyMs, 25_000)
  const isCalm = store.loses === 'calmly'
  const isEdited = isCalm && random.fork('edits').chance(0.5)
  const drawCalm = isEdited ? drawEdits : drawLosses
  const faults = [
    ...(isCalm ? [] : options.faults.filter(({ kind }) => store.isLinked || !LINKS.has(kind))),
    ...(isCalm ? drawCalm(random, safetyMs) : drawTroubles(random, names.length, safetyMs, store)),
  ].sort((left, right) => left.atMs - right.atMs)
  const drawnOptions: RunOptions = {
    ...options,
    store,
    safetyMs,
    faults: faults.map((fault, id) => ({ ...fault, id })),
    peers: names.map((_, server) => names.map((_, other) => other).filter((other) => other !== server)),
    ...(isCalm && { startSpreadMs: 0 }),
    ...(isEdited && { node: { ...options.node, checksumIntervalMs: 2_000 } }),
    worlds: names.map(() => []),
    places: [
      { storage: 'vault', world: undefined },
      { storage: 'bank', world: undefined },
    ],
    operationsPerSecond: random.pick([5, 20]),
    batchShare: 0,
  }
  const areClocksRight = store.loses === 'at any time' && random.fork('clocks').chance(0.7)
  return areClocksRight ? withRightClocks(drawnOptions) : drawnOptions
}

/** A loss that leaves no sign may take acknowledged strong writes with it, so only some runs have such losses. */
function drawIdentity(random: SeededRandom, { loses }: SharedStore): Partial<StoreProfile> {
  if (loses !== 'at any time') return { identity: random.pick(['changes', 'changes', 'differs']) }
  return { identity: random.pick(['changes', 'stays', 'differs']), isBehindProxy: random.chance(0.4) }
}

/** The assumption under which revisions grow even if no server remembers them. */
export function withRightClocks(options: RunOptions): RunOptions {
  return {
    ...options,
    maxClockDrift: Math.min(options.maxClockDrift, 0.000_1),
    maxWallOffsetMs: Math.min(options.maxWallOffsetMs, RIGHT_CLOCK_MS),
    strangeOffsetsMs: [],
    faults: options.faults
      .filter(({ kind }) => kind !== 'clock-jump')
      .map((fault) =>
        isLoss(fault) ? { ...fault, forMs: Math.max(fault.forMs, SHORTEST_OUTAGE_MS) } : fault,
      ),
  }
}

export function hasRightClocks(options: RunOptions): boolean {
  return (
    options.maxClockDrift <= 0.000_1 &&
    options.maxWallOffsetMs <= RIGHT_CLOCK_MS &&
    options.strangeOffsetsMs.every((offsetMs) => offsetMs === 0) &&
    options.faults.every(
      (fault) => fault.kind !== 'clock-jump' && (!isLoss(fault) || fault.forMs >= SHORTEST_OUTAGE_MS),
    )
  )
}

function isLoss(fault: Fault): fault is Fault & StoreTrouble {
  return isStoreTrouble(fault) && LOSSES.includes(fault.kind)
}

/** Raft may run over the store's messages. It keeps no leader when each of them waits for a poll, as the guide says. */
export function forMoves(options: RunOptions, random: SeededRandom): RunOptions {
  const drawn = forBackends(options, random, ['nothing'])
  const store = drawn.store!
  if (store.isLinked) return drawn
  return { ...drawn, store: { ...store, unheardShare: Math.min(store.unheardShare, 0.2) } }
}

/** The last server, or the last two, are 80 to 200 ms from the store, and the others are next to it. */
export function forDistant(options: RunOptions, random: SeededRandom): RunOptions {
  const drawn = forBackends(options, random)
  const store = drawn.store!
  const distance = random.fork('far')
  const latencyUs = distance.integer(40_000, 100_000)
  const far = { from: Math.max(1, drawn.names.length - distance.integer(1, 2)), latencyUs }
  const near = { minLatencyUs: 200, maxLatencyUs: 1_000, unheardShare: Math.min(store.unheardShare, 0.2) }
  return { ...drawn, store: { ...store, ...near, far } }
}

/** Strong keys that were acknowledged may be gone, as the documents say. */
export function losesStrongKeys({ store }: RunOptions): boolean {
  return store?.loses === 'at any time'
}

type Drawn = Fault & StoreTrouble

function drawTroubles(
  random: SeededRandom,
  servers: number,
  safetyMs: number,
  { loses }: SharedStore,
): Drawn[] {
  const kinds = loses === 'nothing' ? TROUBLES : [...TROUBLES, ...LOSSES, 'store-split' as const]
  return kinds.flatMap((kind) => {
    const draw = random.fork(kind)
    const most = draw.chance(0.5) ? 0 : (MOST_A_MINUTE * draw.uniform() * safetyMs) / 60_000
    return Array.from({ length: Math.ceil(most) }, () => ({
      ...trouble(draw, kind),
      atMs: draw.integer(0, safetyMs),
      server: draw.integer(0, servers - 1),
      forMs: 100 + draw.delay(2_000, 20_000),
    }))
  })
}

function drawLosses(random: SeededRandom, safetyMs: number): Drawn[] {
  const losses: Drawn[] = []
  for (let atMs = CALM_MS; atMs < safetyMs - CALM_MS / 2; atMs += CALM_MS)
    losses.push({ ...trouble(random, random.pick(LOSSES)), atMs, forMs: random.integer(100, 2_000) })
  return losses
}

/** Only while all servers run: an altered row that no server has is lost. */
function drawEdits(random: SeededRandom, safetyMs: number): Drawn[] {
  return Array.from({ length: random.integer(1, 4) }, () => ({
    ...trouble(random, 'store-edited'),
    atMs: random.integer(CALM_MS / 2, safetyMs - CALM_MS / 2),
    forMs: 1,
  }))
}

function trouble(random: SeededRandom, kind: StoreTrouble['kind']): Drawn {
  const backMs = kind === 'store-loses' ? random.integer(20, 1_500) : random.integer(2_000, 20_000)
  return { id: 0, atMs: 0, kind, server: 0, backMs, forMs: 0 }
}
