import { ConfigError, JoinRefusedError } from '../base/model/errors.js'
import { pause } from '../base/util/deadline.js'
import {
  configPath,
  DEFAULT_LEDGER,
  editConfig,
  type FileConfig,
  loadConfig,
  nodeOptions,
  saveConfig,
} from '../data-directory/config-file.js'
import { homeOf } from '../data-directory/data-directory.js'
import { SECRET_NAME } from '../mesh/trust/key-files.js'
import { type RedeemedOptions, type RedeemOptions, redeemInvite } from '../node/api/redeem-invite.js'
import { decodeToken, encodeToken, type TokenContent } from '../node/api/token.js'
import { MESH_SETTINGS } from '../node/config/mesh-settings.js'
import { snakeCase } from '../node/config/option-table.js'
import type { CommandContext } from '../terminal/context.js'
import type { CommonOptions } from './commands/common.js'
import { UsageError } from './errors.js'
import { configOfFlags, flagsAgainst } from './option-flags.js'
import { enterSwarm, type SwarmFlags, swarmFlagsAgainst } from './swarm-flags.js'

export const DEFAULT_LISTEN = '127.0.0.1:0'
/** Joining is retried, because an election or a DHT announcement may be in progress. */
const ATTEMPTS = 4
const RETRY_MS = 1_000

export interface Home {
  readonly dataDir: string
  readonly isFirstEntry: boolean
}

type EnterOptions = CommonOptions & SwarmFlags & { readonly server?: string }

/** Spends a token, and writes the keys and the config of a server. @throws JoinRefusedError, ConfigError, UsageError */
export async function enter(context: CommandContext, token: string, options: EnterOptions): Promise<Home> {
  const content = decodeToken(token)
  const { server } = options
  if (server === undefined) throw new UsageError('--server <name> is needed with a token')
  const { environment } = context
  const dataDir = homeOf(server, options.dataDir, context)
  const existing = await loadConfig(environment.disk, dataDir)
  if (existing) {
    requireSame(dataDir, existing, content, server)
    for (const flag of [...flagsAgainst(options, existing), ...swarmFlagsAgainst(options, existing)])
      context.stderr.write(
        `warning: ${flag} is ignored, because ${configPath(dataDir)} exists: edit that file\n`,
      )
  }
  const planned = existing ?? (await configOf(context, content, { ...options, server }))
  // Validate the options first, so that a wrong flag does not spend the token.
  nodeOptions(dataDir, planned)
  const swarm = planned.swarm && { topic: planned.swarm.topic, dht: [...(planned.swarm.dht ?? [])] }
  const given = encodeToken({ ...content, swarm: swarm ?? content.swarm })
  const how = { token: given, serverId: server, directory: dataDir, environment }
  const redeemed = await (existing ? redeemAgain(context, how) : redeem(context, how))
  const { observer: before = false, ...rest } = planned
  const observer = redeemed?.observer ?? before
  const config = { ...inheritedBy(redeemed), ...rest, ...(observer && { observer }) }
  if (!existing) await saveConfig(environment.disk, dataDir, config)
  else if (observer !== before)
    await editConfig(environment.disk, dataDir, ['observer'], observer || undefined)
  return { dataDir, isFirstEntry: !existing }
}

/** The mesh's settings as keys of config.json. */
function inheritedBy(redeemed: RedeemedOptions | undefined): Partial<FileConfig> {
  const given = MESH_SETTINGS.filter((name) => redeemed?.[name] !== undefined)
  return Object.fromEntries(given.map((name) => [snakeCase(name), redeemed?.[name]]))
}

async function configOf(
  context: CommandContext,
  content: TokenContent,
  options: EnterOptions & { readonly server: string },
): Promise<FileConfig> {
  const { addresses, backend, cluster_id, strong_keys } = content
  const swarm = await enterSwarm(context, options, content)
  return {
    ...(swarm && { swarm }),
    ...(backend && { backend: backend as NonNullable<FileConfig['backend']> }),
    ...(strong_keys && { strong_keys }),
    ...configOfFlags(options, backend || swarm ? {} : { listen: DEFAULT_LISTEN }),
    cluster_id,
    server_id: options.server,
    secret_file: SECRET_NAME,
    ...(addresses.length > 0 && { peers: addresses }),
    ledger: DEFAULT_LEDGER,
  }
}

async function redeem({ environment, stderr }: CommandContext, how: RedeemOptions): Promise<RedeemedOptions> {
  const slow = environment.scheduler.after(RETRY_MS, () =>
    stderr.write('waiting for the mesh to accept the token\n'),
  )
  try {
    for (let attempt = 1; ; attempt++) {
      try {
        return await redeemInvite(how)
      } catch (error) {
        if (!(error instanceof JoinRefusedError && error.retryable) || attempt === ATTEMPTS) throw error
        await pause(environment.scheduler, RETRY_MS)
      }
    }
  } finally {
    slow.cancel()
  }
}

/**
 * Redeems a token for an existing data directory, as a removed server does to return. A refusal is not fatal,
 * because a supervisor may pass the same spent token at every start.
 */
async function redeemAgain(
  { stderr }: CommandContext,
  how: RedeemOptions,
): Promise<RedeemedOptions | undefined> {
  try {
    return await redeemInvite(how)
  } catch (error) {
    if (!(error instanceof JoinRefusedError)) throw error
    stderr.write(`The token was not used (${error.reason}). The server starts with the keys that it has.\n`)
    return undefined
  }
}

function requireSame(dataDir: string, existing: FileConfig, content: TokenContent, server: string): void {
  const isSameMesh = existing.cluster_id === content.cluster_id
  if (isSameMesh && existing.server_id === server) return
  throw new ConfigError(
    `${dataDir} already belongs to server ${existing.server_id} of mesh ${existing.cluster_id}, and the token is ` +
      `for ${isSameMesh ? 'the same mesh' : 'another mesh'}: give another --data-dir`,
  )
}
