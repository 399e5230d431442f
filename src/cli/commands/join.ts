import { type Command, Option } from 'commander'
import type { AdminServer } from '../../admin/serve-admin.js'
import { ConfigError } from '../../base/model/errors.js'
import { decodeLeniently } from '../../base/util/decode-text.js'
import { CONFIG_NAME, editConfig, loadConfig } from '../../data-directory/config-file.js'
import { findDataDir, homeOf, requireConfig } from '../../data-directory/data-directory.js'
import type { GameApiOptions } from '../../game-api/serve.js'
import { MAX_TOKEN_LENGTH } from '../../node/api/token.js'
import { PASSWORD_VARIABLE } from '../../node/config/backend-settings.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { CommandContext } from '../../terminal/context.js'
import {
  LOG_FORMATS,
  LOG_LEVELS,
  type LogFormat,
  type LogLevel,
  loggerFromVariables,
} from '../../terminal/logs.js'
import { printJson } from '../../terminal/output.js'
import { parseHostAndPort } from '../address.js'
import { DEFAULT_LISTEN, enter, type Home } from '../enter.js'
import { UsageError } from '../errors.js'
import { ExitCode } from '../exit-codes.js'
import { addOptionFlags, flagsAgainst } from '../option-flags.js'
import { loadSettings, type Settings } from '../settings.js'
import { addSwarmFlags, type SwarmFlags, swarmFlagsAgainst } from '../swarm-flags.js'
import { addDataDir, addJson, type CommonOptions } from './common.js'

export const TOKEN_VARIABLE = 'SILO_MESH_TOKEN'
const MAX_EXIT_CODE = 255

interface JoinOptions extends CommonOptions, SwarmFlags {
  readonly server?: string
  readonly http?: string
  readonly logLevel?: LogLevel
  readonly logFormat?: LogFormat
  readonly supervised?: boolean
  readonly exitCodeAfterLeave?: string
  readonly gameApi?: string
  readonly gameApiTokenFile?: string
  readonly gameApiAllowRemote?: boolean
}

const HELP = `
Without a token: the same as \`silo-mesh up\`.
With a token: writes the config and the key of a new server into its data directory, then runs it. A token
that was used before may be given again; the data directory then counts. Without --listen the server takes any free
port of ${DEFAULT_LISTEN.slice(0, DEFAULT_LISTEN.lastIndexOf(':'))} at its first start and writes it into its config file. In a mesh on a backend
it does not listen, and the token says which backend. A password of the backend is not in the token: set
${PASSWORD_VARIABLE}.

Who has the token can join. Give - and paste it, or set ${TOKEN_VARIABLE}. The server hides a token that is its argument,
but that stays in the shell's history, and in the arguments of whatever has started the server, such as sudo.

Logs go to stderr: for eyes on a terminal, JSON elsewhere. SIGINT or SIGTERM stops the server properly: its
writes are durable, and its peers know that it left. A second signal kills it, which loses nothing acknowledged either.`

export function addJoin(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  const command = program
    .command('join')
    .description('Run a server; with a token, join a mesh first')
    .argument('[token]', `from \`silo-mesh invite\`; - reads it from stdin; or set ${TOKEN_VARIABLE}`)
  addOptionFlags(command, {
    without: ['clusterId'],
    when: 'with a token: ',
    otherwise: { listen: 'a free port on loopback, and none with a backend or --swarm' },
  })
  addSwarmFlags(
    command,
    'with a token: find the servers over the DHT of the token, and need no address',
    'those of the token',
  )
  addRunOptions(command)
  addJson(addDataDir(command, 'default: ./data/<server>, or the only one in ./data')).addHelpText(
    'after',
    HELP,
  )
  command.action(async (token: string | undefined, options: JoinOptions) =>
    setExitCode(await join(context, token, options)),
  )
  const up = addRunOptions(program.command('up').description('Run the server of a config file'))
  addJson(addDataDir(up, 'default: the nearest one, from this directory upward'))
    .addHelpText(
      'after',
      `\nIt looks for ${CONFIG_NAME}, or for data/<server>/${CONFIG_NAME}. SIGINT or SIGTERM stops the server properly.`,
    )
    .action(async (options: JoinOptions) => setExitCode(await join(context, undefined, options)))
}

function addRunOptions(command: Command): Command {
  return command
    .option('--http <host:port>', 'serve /livez, /readyz, /metrics and the dashboard there')
    .option('--supervised', 'as the child of a game: ignore signals, and stop when standard input ends')
    .option(
      '--exit-code-after-leave <code>',
      'the exit code after a departure, so that a process manager does not restart the server (default: 0)',
    )
    .option('--game-api <host:port>', 'serve games in other languages, like 127.0.0.1:7420')
    .option('--game-api-token-file <path>', 'their token (default: game-api.token in the data directory)')
    .option('--game-api-allow-remote', 'allow an address other than loopback, although there is no TLS')
    .addOption(
      new Option(
        '--log-level <level>',
        'least important log (or SILO_MESH_LOG_LEVEL; default: info)',
      ).choices(LOG_LEVELS),
    )
    .addOption(
      new Option('--log-format <format>', 'how logs look (or SILO_MESH_LOG_FORMAT)').choices(LOG_FORMATS),
    )
}

/** @throws UsageError */
function gameApiOf(options: JoinOptions): GameApiOptions | undefined {
  const { gameApi, gameApiAllowRemote: allowRemote = false, gameApiTokenFile: tokenFile } = options
  if (gameApi !== undefined)
    return { ...parseHostAndPort(gameApi, '--game-api'), allowRemote, ...(tokenFile && { tokenFile }) }
  if (allowRemote || tokenFile) throw new UsageError('give --game-api too, like --game-api 127.0.0.1:7420')
  return undefined
}

/** @throws UsageError */
function exitCodeAfterLeave({ exitCodeAfterLeave: code = '0' }: JoinOptions): number {
  if (/^\d+$/.test(code) && Number(code) <= MAX_EXIT_CODE) return Number(code)
  throw new UsageError(`--exit-code-after-leave: a number from 0 to ${MAX_EXIT_CODE} expected, like 100`)
}

/** Returns the exit code. */
async function join(
  context: CommandContext,
  argument: string | undefined,
  options: JoinOptions,
): Promise<number> {
  if (argument !== undefined && argument !== '-') hideToken(context, argument)
  // Import first, so that a missing package is reported before anything is written.
  const { runInForeground } = await import('../foreground.js')
  const logger = await loggerFromVariables(context, options.logLevel, options.logFormat)
  // A wrong flag must not spend the token.
  if (options.http !== undefined) parseHostAndPort(options.http, '--http')
  const gameApi = gameApiOf(options)
  const codeAfterLeave = exitCodeAfterLeave(options)
  if (options.supervised && argument === '-')
    throw new UsageError(`--supervised needs standard input for itself: give the token in ${TOKEN_VARIABLE}`)
  const token = await readToken(context, argument, options)
  const home = token === undefined ? await returnHome(context, options) : await enter(context, token, options)
  const settings = await loadSettings(context, home.dataDir, options)
  for (const warning of settings.warnings) logger.warn({}, warning)
  let portKept = Promise.resolve()
  const onStarted = (node: MeshNode, { socketPath, url }: AdminServer) => {
    const { serverId, clusterId } = node.identity
    logger.info(
      { serverId, clusterId, address: node.address, http: url, dataDir: home.dataDir },
      options.supervised ? 'running' : 'running; Ctrl-C stops',
    )
    portKept = keepPort(context, home.dataDir, settings, node).catch((error: unknown) =>
      logger.warn({ error }, 'the port could not be written to the config file'),
    )
    if (options.json)
      printJson(context.stdout, {
        server_id: serverId,
        cluster_id: clusterId,
        address: node.address,
        data_dir: home.dataDir,
        control_socket: socketPath ?? null,
        http: url ?? null,
        process_id: process.pid,
      })
  }
  const { hasLeft, needsRestart } = await runInForeground(context, {
    ...home,
    config: settings.config,
    logger,
    onStarted,
    gameApi,
    isSupervised: options.supervised,
  })
  await portKept
  if (needsRestart) return ExitCode.tryAgain
  return hasLeft ? codeAfterLeave : ExitCode.ok
}

/** The server may run for months, and the token of a mesh on a backend holds the secret for good. @throws UsageError */
function hideToken({ hideArgument, variables }: CommandContext, token: string): void {
  hideArgument?.(token)
  const script = variables.npm_lifecycle_script ?? ''
  // Versions of npm differ in how they quote the name of the command. With `npx -c`, the script is a whole command line.
  const isShown = /^["']?silo-mesh["']?(\s|$)/.test(script) || script.includes(token)
  if (variables.npm_command === 'exec' && isShown)
    throw new UsageError(
      `npx would show the token in the process list for as long as the server runs. Give - in its place and paste it, or set ${TOKEN_VARIABLE}`,
    )
}

/**
 * Saves an automatically chosen port in the config, so that the servers find each other after all have restarted.
 */
async function keepPort(
  context: CommandContext,
  dataDir: string,
  { config, overrides }: Settings,
  node: MeshNode,
): Promise<void> {
  const { listen } = config
  if (listen?.port !== 0 || config.advertise !== undefined || overrides.listen) return
  const port = Number(new URL(node.address).port)
  await editConfig(context.environment.disk, dataDir, ['listen', 'port'], port)
}

/**
 * Reads the token from the argument, stdin or the environment. The variable counts only with `--server`, since it
 * often stays set when a supervisor restarts the server.
 */
async function readToken(
  context: CommandContext,
  argument: string | undefined,
  { server }: JoinOptions,
): Promise<string | undefined> {
  if (argument === '-') return readInput(context)
  if (argument !== undefined) return argument
  const variable = context.variables[TOKEN_VARIABLE]
  return variable && server !== undefined ? variable : undefined
}

/** On a terminal the token ends with its line. */
async function readInput({ stderr, stdin }: CommandContext): Promise<string> {
  if (stdin.isTTY) stderr.write('Paste the token, and press Enter: ')
  let bytes = Buffer.alloc(0)
  for await (const chunk of stdin) {
    bytes = Buffer.concat([bytes, Buffer.from(chunk)])
    if (bytes.length > MAX_TOKEN_LENGTH) throw new UsageError('stdin holds more than an invite token')
    if (stdin.isTTY && /\S\s*\n$/.test(bytes.toString())) break
  }
  return decodeLeniently(bytes)
}

/** A supervisor repeats its first command line without the token, so flags that agree with the config are accepted. */
async function returnHome(context: CommandContext, options: JoinOptions): Promise<Home> {
  const { disk } = context.environment
  const { server } = options
  const named = server === undefined ? options.dataDir : homeOf(server, options.dataDir, context)
  const known = named === undefined ? undefined : await loadConfig(disk, named)
  const [flag] = [...flagsAgainst(options, known), ...swarmFlagsAgainst(options, known)]
  if (flag)
    throw new UsageError(
      `${flag} goes with a token; for this server edit ${CONFIG_NAME} in its data directory`,
    )
  const dataDir = server === undefined ? await findDataDir(options.dataDir, context) : named!
  const config = await requireConfig(disk, dataDir)
  if (server !== undefined && config.server_id !== server)
    throw new ConfigError(`${dataDir} belongs to server ${config.server_id}, not to ${server}`)
  return { dataDir, isFirstEntry: false }
}
