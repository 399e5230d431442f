import { InvalidArgumentError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { checkDescription, type SaveDescription } from '../../server/description.js'
import type { ServerOptions } from '../../server/settings.js'
import type { TestServerOptions } from '../test-mesh.js'
import { GAME_FAULTS, type GameTest } from './definition.js'

export type AnyGameTest = GameTest<unknown, unknown, unknown, unknown>

type Optional = 'boot' | 'check' | 'onProgress' | 'shared' | 'signal' | 'worth'

/** A test with its defaults filled in. */
export interface GameTestSettings
  extends Required<Omit<AnyGameTest, Optional | 'builds' | 'game'>>,
    Pick<AnyGameTest, Optional> {
  readonly builds: readonly TestServerOptions[]
}

/** A seed keeps its plan and its story in memory, and a failing one is played many times. */
const MAX_STEPS = 1_000_000

/** The options of `startServer` that place a server in the real world, or give it a role in its network. */
const REPLACED: ReadonlySet<string> = new Set<keyof ServerOptions>([
  'advertise',
  'backend',
  'clusterId',
  'control',
  'dataDir',
  'disposable',
  'environment',
  'exit',
  'found',
  'http',
  'keeper',
  'keyFile',
  'kind',
  'listen',
  'logger',
  'metricItems',
  'observer',
  'peers',
  'role',
  'saves',
  'savesConnections',
  'secondBackend',
  'secret',
  'secretFile',
  'serverId',
  'standingReport',
  'stopOnSignal',
  'strongKeys',
  'swarm',
  'variables',
])

/** @throws InvalidArgumentError, ConfigError */
export function settingsOf(test: AnyGameTest): GameTestSettings {
  requireKnownOptions('testGame', test, {
    game: true,
    builds: true,
    shared: true,
    itemsIn: true,
    boot: true,
    logIn: true,
    actions: true,
    check: true,
    stock: true,
    countAs: true,
    notItems: true,
    worth: true,
    forbidDebts: true,
    allowOverdrafts: true,
    players: true,
    servers: true,
    faults: true,
    seeds: true,
    seed: true,
    steps: true,
    settleMs: true,
    shrinkRuns: true,
    onProgress: true,
    signal: true,
  })
  const { actions, builds = test.game ? [test.game] : [], players = ['ann', 'bob', 'cat', 'dan'] } = test
  if (!Array.isArray(builds) || builds.length === 0 || (test.game && test.builds))
    refuse('give either game, with the options of startServer, or builds, with a list of them')
  const calls = Object.values(actions ?? {})
  if (calls.length === 0 || calls.some((call) => typeof call !== 'function'))
    refuse('actions must name at least one function, as in { deposit: ({ me }) => … }')
  const { faults = GAME_FAULTS } = test
  if (!Array.isArray(faults) || !faults.every((fault) => GAME_FAULTS.includes(fault)))
    refuse(`faults must be a list of some of these: ${GAME_FAULTS.join(', ')}`)
  if (!Array.isArray(players) || players.length === 0 || players.some((name) => typeof name !== 'string'))
    refuse("players must be a list of names, such as ['ann', 'bob']")
  const { notItems = [], worth } = test
  if (!Array.isArray(notItems) || notItems.some((name) => typeof name !== 'string'))
    refuse("notItems must be a list of fields, such as ['xp', 'position']")
  const isWorth = (value: unknown) => Number.isFinite(value) && (value as number) >= 0
  if (
    worth !== undefined &&
    (typeof worth !== 'object' || !worth || Array.isArray(worth) || !Object.values(worth).every(isWorth))
  )
    refuse('worth must give numbers from 0 on by item, as in { coin: 1, sword: 10 }')
  if ((test.steps ?? 0) > MAX_STEPS)
    refuse(`steps must be at most ${MAX_STEPS}; raise seeds for a longer test`)
  const whole = (
    name: 'seed' | 'seeds' | 'servers' | 'settleMs' | 'shrinkRuns' | 'steps',
    least: number,
    otherwise: number,
  ) => {
    const value = test[name] ?? otherwise
    return Number.isSafeInteger(value) && value >= least
      ? value
      : refuse(`${name} must be a whole number from ${least} on`)
  }
  return {
    ...test,
    builds: builds.map(forTestMesh),
    notItems,
    faults,
    players,
    logIn: test.logIn ?? (({ kick, name, server, signal }) => server.logIn(name, { signal, onEnded: kick })),
    itemsIn: test.itemsIn ?? (() => ({})),
    stock: test.stock ?? {},
    countAs: test.countAs ?? (({ id }) => id),
    forbidDebts: test.forbidDebts ?? false,
    allowOverdrafts: test.allowOverdrafts ?? false,
    servers: whole('servers', builds.length, Math.max(2, builds.length)),
    seed: whole('seed', 0, 1),
    seeds: whole('seeds', 1, test.seed === undefined ? 100 : 1),
    steps: whole('steps', 1, 200),
    settleMs: whole('settleMs', 0, 1_000),
    shrinkRuns: whole('shrinkRuns', 0, 150),
  }
}

function forTestMesh(build: ServerOptions): TestServerOptions {
  checkDescription('player', build?.player)
  const inTestStore = ({ from: _from, store: _store, ...rest }: SaveDescription<unknown>) => rest
  return {
    // The ledger and earlier saves cost time, and no count depends on them.
    ledger: false,
    ...Object.fromEntries(Object.entries(build).filter(([name]) => !REPLACED.has(name))),
    keepEarlier: false,
    player: inTestStore(build.player),
    chunk: build.chunk && inTestStore(build.chunk),
  }
}

function refuse(why: string): never {
  throw new InvalidArgumentError(`testGame: ${why}`)
}
