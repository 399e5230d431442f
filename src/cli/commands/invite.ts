import { type Command, InvalidArgumentError as CommanderArgumentError, Option } from 'commander'
import { NoNodeError } from '../../admin/errors.js'
import type { Given } from '../../admin/routes.js'
import { pause } from '../../base/util/deadline.js'
import { describeSpan, SPAN_EXAMPLES, spanMs } from '../../base/util/span.js'
import { CONFIG_NAME, configPath, type FileConfig, nodeOptions } from '../../data-directory/config-file.js'
import { findDataDir } from '../../data-directory/data-directory.js'
import { SERVER_ROLES, type ServerRole } from '../../mesh/trust/core/entries.js'
import { readSecrets } from '../../mesh/trust/key-files.js'
import { MAX_INVITE_USES } from '../../node/api/invites.js'
import { decodeToken, encodeToken, MAX_TOKEN_LENGTH } from '../../node/api/token.js'
import { checkOptions } from '../../node/config/config.js'
import { MESH_SETTINGS, meshSettingsJson } from '../../node/config/mesh-settings.js'
import { snakeCase } from '../../node/config/option-table.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { UsageError } from '../errors.js'
import { loadSettings } from '../settings.js'
import {
  addClientOptions,
  addTimeout,
  ask,
  askAll,
  type CommonOptions,
  type TimedOptions,
  wholeNumber,
} from './common.js'
import { TOKEN_VARIABLE } from './join.js'

interface InviteOptions extends TimedOptions {
  readonly role?: ServerRole
  readonly uses?: number
  readonly ttl?: number
}

const LOOK_EVERY_MS = 100

const HELP = `
The token holds public keys of servers and a proof, and not the mesh secret. Making and spending one needs a majority
of the Raft group. A voter may get a vote there, a non-voter (member) never does, and an observer only reads.

Where servers meet only at a backend, the token holds the mesh secret instead, and has no limits.

An observer counts towards no consistency level. It learns the mesh's first secret, which allows writing until it is
replaced, so run \`silo-mesh key rotate\` once before you invite one. A server that joins with an empty directory
inherits item_namespace, item_scales, tiers_above and run_transfers, which must be equal on all servers. A mesh
without a majority issues no token, so copy another server's mesh*.key files and config.json then, and correct the
name, the addresses and the peers.`

const NEXT = `On the other server:
  silo-mesh join - --server <name>     and paste the token. A service takes it from ${TOKEN_VARIABLE}, without the -
`

export function addInvite(program: Command, context: CommandContext): void {
  const command = program
    .command('invite')
    .description('Print a token that lets another server join')
    .enablePositionalOptions()
    .addOption(new Option('--role <role>', 'what the server may do (default: voter)').choices(SERVER_ROLES))
    .option(
      '--uses <count>',
      'how many servers may join with it (default: 1)',
      wholeNumber(1, MAX_INVITE_USES),
    )
    .option('--ttl <span>', 'its lifetime, such as 15m or 7d (default: 24h)', lifetime)
  addTimeout(addClientOptions(command))
    .addHelpText('after', HELP)
    .action((options: InviteOptions) => invite(context, options))
  const listing = command.command('list').description('List the invites, without their tokens')
  addClientOptions(listing).action((options: CommonOptions) => list(context, options))
  const revoking = command
    .command('revoke')
    .argument('<id>', 'from `silo-mesh invite list`')
    .description('Revoke an invite')
  addTimeout(addClientOptions(revoking)).action(async (id: string, options: TimedOptions) => {
    const { timeoutMs } = options
    const done = await ask(context, options, 'invite_revoke', { id, timeout_ms: timeoutMs }, timeoutMs)
    if (options.json) printJson(context.stdout, done)
    else context.stdout.write(`no further server joins with invite ${id}\n`)
  })
}

/** A script runs `invite` right after starting the server, which has no control socket yet. */
async function membersOnceStarted(
  context: CommandContext,
  options: TimedOptions,
): Promise<Given<'members'>[]> {
  const { clock, scheduler } = context.environment
  const untilMs = clock.monotonicMs() + options.timeoutMs
  for (;;) {
    try {
      return await askAll(context, options, 'members', {})
    } catch (error) {
      if (!(error instanceof NoNodeError) || clock.monotonicMs() >= untilMs) throw error
      await pause(scheduler, LOOK_EVERY_MS)
    }
  }
}

async function invite(context: CommandContext, options: InviteOptions): Promise<void> {
  const { environment, stderr, stdout } = context
  const { role, timeoutMs, ttl, uses } = options
  const members = await membersOnceStarted(context, options)
  const dataDir = await findDataDir(options.dataDir, context)
  // An embedded node has no config file, and its token needs nothing from one.
  const hasFile = (await environment.disk.list(dataDir)).includes(CONFIG_NAME)
  const config = hasFile ? (await loadSettings(context, dataDir)).config : undefined
  const { backend, strong_keys, swarm } = config ?? {}
  if (config && backend && !swarm && members.every(({ address }) => address === ''))
    return inviteToBackend(context, options, dataDir, config)
  const terms = { role, uses, ttl_ms: ttl, timeout_ms: timeoutMs }
  const made = await ask(context, options, 'invite_create', terms, timeoutMs)
  const content = decodeToken(made.token)
  const token = encodeToken({ ...content, backend, strong_keys })
  const { addresses } = content
  if (!swarm && addresses.every(isOnlyHere))
    stderr.write(
      `Only servers on this machine can use this token: no other machine reaches its addresses (${addresses.join(', ')}).\n` +
        `For others, set listen and advertise in ${configPath(dataDir)} and restart this server.\n`,
    )
  if (options.json) printJson(stdout, { ...made, token, cluster_id: content.cluster_id, addresses })
  else stdout.write(`${token}\n`)
  const who = made.uses_left === 1 ? `one ${made.role}` : `${made.uses_left} ${made.role}s`
  const within = describeSpan(made.expires_at_ms - environment.clock.wallMs())
  stderr.write(`Invite ${made.id} lets ${who} join within ${within}. Pass it on like a password. ${NEXT}`)
}

async function inviteToBackend(
  { environment, stderr, stdout }: CommandContext,
  { json, role, ttl, uses }: InviteOptions,
  dataDir: string,
  config: FileConfig,
): Promise<void> {
  if ((role ?? ttl ?? uses) !== undefined)
    throw new UsageError(
      '--role, --ttl and --uses need a server that listens: these servers meet only at a backend',
    )
  const { backend, cluster_id, strong_keys } = config
  const options = checkOptions(nodeOptions(dataDir, config))
  const { first: secret } = await readSecrets(environment.disk, options.secretFile!)
  const content = { cluster_id, addresses: [], secret, backend, strong_keys }
  let token = encodeToken({ ...content, settings: meshSettingsJson(options) })
  if (token.length > MAX_TOKEN_LENGTH) {
    token = encodeToken(content)
    stderr.write(
      `The settings do not fit into a token. Copy ${MESH_SETTINGS.map(snakeCase).join(', ')} into the new server's ${CONFIG_NAME}.\n`,
    )
  }
  if (json) printJson(stdout, { token, cluster_id, addresses: [] })
  else stdout.write(`${token}\n`)
  stderr.write(`This token holds the mesh secret, and does not expire. Pass it on like a password. ${NEXT}`)
}

async function list(context: CommandContext, options: CommonOptions): Promise<void> {
  const { environment, stdout } = context
  const { invites } = await ask(context, options, 'invites', {})
  const rows = invites.map(({ by, expires_at_ms, id, role, state, uses_left }) => {
    const rest = state === 'open' ? describeSpan(expires_at_ms - environment.clock.wallMs()) : ''
    return [id, state, role, String(uses_left), rest, by]
  })
  if (options.json) printJson(stdout, { invites })
  else printTable(stdout, ['id', 'state', 'role', 'uses left', 'expires in', 'by'], rows)
}

function lifetime(text: string): number {
  const ttlMs = spanMs(text)
  if (!ttlMs) throw new CommanderArgumentError(`${SPAN_EXAMPLES} expected.`)
  return ttlMs
}

/** Whether the address is loopback or link-local, so that another machine cannot use it. */
function isOnlyHere(address: string): boolean {
  const { hostname } = new URL(address)
  return /^(.*\.)?localhost$|^127(\.\d+){3}$|^169\.254(\.\d+){2}$|^\[(::1|::ffff:7f.*|fe[89ab].*)\]$/.test(
    hostname,
  )
}
