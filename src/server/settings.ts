import { placeOfSaves } from '../base/model/database-url/place.js'
import { ConfigError } from '../base/model/errors.js'
import type { Logger } from '../base/model/logger.js'
import type { NestedNames } from '../base/model/options.js'
import type { Environment } from '../base/ports/environment.js'
import { checkClusterFile } from '../durable/commit/cluster-file.js'
import { findSecrets, writeSecrets } from '../mesh/trust/key-files.js'
import type { MeshNodeOptions } from '../node/config/config.js'
import { PLANNED_KIND, type PlannedKind } from '../node/config/kinds.js'
import { NODE_OPTIONS } from '../node/config/node-options.js'
import { requireOptionsOf } from '../node/config/option-table.js'
import { readOptionVariables, requireNames } from '../node/config/options-from-variables.js'
import type { Variables } from '../node/config/variables.js'
import { KEEP_EARLIER_OPTIONS } from '../save-stores/earlier/retention.js'
import { checkDescription, DESCRIPTION_FIELDS, SESSION_TUNING, tuningOf } from './description.js'
import type { GameOptions } from './game-server.js'

const LOCAL_NAME = 'local'
const DEFAULT_SAVES = 'data/saves'
const LOCAL_SECRET_NAME = 'mesh.key'
const SECRET_BYTES = 32
/** The options of `startServer` and of its descriptions that no variable sets. */
const ONLY_IN_CODE = [
  ...(['control', 'keepEarlier', 'metricItems', 'stopOnSignal'] satisfies (keyof ServerOptions)[]),
  'acceptUpToVersion',
  'identityComponent',
  ...Object.keys(SESSION_TUNING),
]

/** The options of a node, as a game server takes them. */
export interface NodeSettings extends Partial<Omit<MeshNodeOptions, 'logger'>> {
  /** A pino-compatible logger, or false for none. By default the server logs to standard error. */
  readonly logger?: Logger | false
}

/** The options of `startServer()`. A variable such as `SILO_MESH_KIND` replaces the option of that name, or causes a warning if it cannot. */
export interface ServerOptions<Player = unknown, Chunk = unknown>
  extends GameOptions<Player, Chunk>,
    NodeSettings {
  /**
   * A `postgres://` or `mariadb://` URL, or a folder that the servers of one machine share. The default is
   * `data/saves`.
   * A value that is plainly a mistyped URL is refused, unless a folder of that name exists. A URL of MariaDB may leave
   * out the database if the server chooses one.
   */
  readonly saves?: string | undefined
  /**
   * The most connections to the database of saves. The default is 4.
   * On MariaDB and MySQL, `connectionLimit` in the URL sets it too. They are closed after two minutes without a statement.
   */
  readonly savesConnections?: number | undefined
  /** The `host:port` for `/livez`, `/readyz`, `/metrics` and the dashboard. By default no port is opened. */
  readonly http?: string | undefined
  /** The ids of up to 100 items whose totals `/metrics` shows, to anyone who can reach the port. By default it shows none. */
  readonly metricItems?: readonly string[] | undefined
  /** False opens neither the control socket, through which the `silo-mesh` command reaches the server, nor `http`. */
  readonly control?: boolean | undefined
  /** Where the `SILO_MESH_*` variables are read. The default is `process.env`, and `{}` ignores them. */
  readonly variables?: Readonly<Record<string, string | undefined>> | undefined
  /** False leaves SIGTERM and SIGINT to a framework, which then awaits `GameServer.stop()`. */
  readonly stopOnSignal?: boolean | undefined
  /**
   * Ends the process once the server has stopped by itself: with 0 after a signal, a command or a departure, with 1 if a last save
   * is lost or moves remain to be undone, and with 75 if the server was retired and needs a restart. The default is `process.exit`.
   */
  readonly exit?: ((code: number) => unknown) | undefined
}

const DESCRIPTION_NAMES = { ...DESCRIPTION_FIELDS, session: SESSION_TUNING }
const GAME_OPTIONS = {
  player: DESCRIPTION_NAMES,
  chunk: DESCRIPTION_NAMES,
  keepEarlier: KEEP_EARLIER_OPTIONS,
}

const OWN_OPTIONS: Record<Exclude<keyof ServerOptions, keyof NodeSettings>, true | NestedNames> = {
  ...GAME_OPTIONS,
  saves: true,
  savesConnections: true,
  http: true,
  metricItems: true,
  control: true,
  variables: true,
  stopOnSignal: true,
  exit: true,
}

/** The node would refuse an unknown option too, but could suggest only its own. @throws ConfigError */
export function requireServerOptions(options: object): void {
  requireOptionsOf(NODE_OPTIONS, options, OWN_OPTIONS)
}

/** The same for a server of a `TestMesh`, which has only the options of its game and of its node. @throws ConfigError */
export function requireGameOptions(options: object): void {
  requireOptionsOf(NODE_OPTIONS, options, GAME_OPTIONS)
}

/** Takes a game's description out of its options. @throws ConfigError */
export function splitOptions<Player, Chunk, Rest extends Omit<NodeSettings, 'logger'>>(
  options: GameOptions<Player, Chunk> & Rest,
) {
  checkDescription('player', options?.player)
  const { chunk, keepEarlier, player, ...rest } = options
  if (chunk !== undefined) checkDescription('chunk', chunk)
  const game: GameOptions<Player, Chunk> = { player, chunk, keepEarlier }
  return { game, rest }
}

/** Beside named keepers, a game server whose options name no kind and no role is an ordinary one, unless it is the named founder. */
export function kindFor(options: Partial<MeshNodeOptions>): PlannedKind {
  const { disposable, found, keeper, kind, observer, role, standingReport } = options
  const hasRole = [kind, role, keeper, standingReport, disposable, observer].some(
    (each) => each !== undefined,
  )
  return hasRole ? {} : { [PLANNED_KIND]: found ? 'keeper' : 'game' }
}

/** A disposable server could log nobody in without take-over. @throws ConfigError */
export function requireTakeOver(
  { player }: GameOptions<unknown, unknown>,
  { disposable, kind }: Partial<MeshNodeOptions>,
): void {
  if ((disposable || kind === 'disposable') && tuningOf('player', player).takeOverAfterMs === undefined)
    throw new ConfigError(
      'player: a disposable server needs take-over, or its saves would need an operator once it is gone. Remove takeOverAfterMs from session, or give the server another kind',
    )
}

export interface Settings {
  readonly node: MeshNodeOptions
  readonly saves: string
  /** What a production network would have, and this server lacks. */
  readonly lacks: readonly string[]
}

/** Applies the variables, and fills in what a server needs to run alone. @throws ConfigError, DiskError */
export async function resolveSettings(
  given: Partial<MeshNodeOptions>,
  givenSaves: string | undefined,
  variables: Variables,
  environment: Environment,
): Promise<Settings> {
  const { SILO_MESH_SAVES: savesVariable, SILO_MESH_SAVES_CONNECTIONS: _, ...others } = variables
  const saves = savesVariable || (givenSaves ?? DEFAULT_SAVES)
  if (typeof saves !== 'string' || saves.trim() === '')
    throw new ConfigError('saves: the URL of a database, or a folder, expected; is a variable unset?')
  const options = readOptionVariables(given, others, { onlyInCode: ONLY_IN_CODE, alsoRead: ['SAVES'] })
  const hasPeers = Boolean(options.peers?.length || options.swarm || options.backend)
  if (!hasPeers && isDatabase(saves) && !options.found)
    throw new ConfigError(
      'this server has a database and no peers, so it would begin a mesh of its own with the players of another. ' +
        'Set SILO_MESH_PEERS, or SILO_MESH_FOUND=true on the one server that founds the mesh',
    )
  const isAlone = !hasPeers && !options.listen
  if (!isAlone) requireNames(options)
  const { clusterId = LOCAL_NAME, serverId = LOCAL_NAME, dataDir = `data/${serverId}` } = options
  const hasSecret = options.secret !== undefined || options.secretFile !== undefined
  // A start that is refused must leave no secret in the directory.
  if (!hasSecret) await checkClusterFile(environment.disk, dataDir, clusterId)
  const secret = hasSecret ? {} : { secretFile: await localSecret(environment, dataDir) }
  const lacks = [
    ...(isAlone ? ['three servers, with a name, an address, peers and one secret file on each server'] : []),
    ...(isDatabase(saves)
      ? []
      : ['a database for the saves in SILO_MESH_SAVES, unless all servers share this machine']),
  ]
  const founding = hasPeers ? {} : { found: options.found ?? true }
  const node = { ...options, ...secret, ...founding, clusterId, serverId, dataDir }
  return { node: { ...node, ...kindFor(node) }, saves, lacks }
}

/** @throws ConfigError */
export function connectionsOf(given: number | undefined, variables: Variables): number | undefined {
  const { SILO_MESH_SAVES_CONNECTIONS: text } = variables
  const connections = text ? Number(text) : given
  if (connections === undefined || (Number.isInteger(connections) && connections >= 1)) return connections
  throw new ConfigError(
    `${text ? 'SILO_MESH_SAVES_CONNECTIONS' : 'savesConnections'}: a whole number from 1 on expected`,
  )
}

function isDatabase(saves: string): boolean {
  const { kind } = placeOfSaves(saves)
  return kind !== 'folder' && kind !== 'mistyped'
}

/** Creates the secret of a server that runs alone, and returns its path. It is kept, so that others can join with it later. */
async function localSecret({ disk, random }: Environment, dataDir: string): Promise<string> {
  const path = `${dataDir}/${LOCAL_SECRET_NAME}`
  await disk.makeDirectory(dataDir)
  if (!(await findSecrets(disk, path)))
    await writeSecrets(disk, path, { first: random.bytes(SECRET_BYTES), rotated: [] })
  return path
}
