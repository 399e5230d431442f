import type { Command } from 'commander'
import type { FileConfig } from '../data-directory/config-file.js'
import type { TokenContent } from '../node/api/token.js'
import { loadHyperdht } from '../platform/hyperswarm/load-hyperdht.js'
import { checkDhtAddresses } from '../platform/hyperswarm/probe-dht.js'
import type { CommandContext } from '../terminal/context.js'
import { appendedHostPort } from './commands/common.js'
import { UsageError } from './errors.js'

const TOPIC_BYTES = 24

export interface SwarmFlags {
  readonly swarm?: boolean
  readonly dht?: readonly string[]
}

type SwarmConfig = NonNullable<FileConfig['swarm']>

export function addSwarmFlags(command: Command, meaning: string, defaultDht = 'the public ones'): Command {
  return command
    .option('--swarm', meaning)
    .option(
      '--dht <host:port>',
      `with --swarm: a DHT node to begin with, from the command \`dht\` (repeatable; default: ${defaultDht})`,
      appendedHostPort,
    )
}

/** The swarm of a new mesh: its topic is made here, and never again. @throws as `checkSwarm` */
export async function foundSwarm(
  context: CommandContext,
  flags: SwarmFlags,
): Promise<SwarmConfig | undefined> {
  if (!isAsked(flags)) return undefined
  const topic = Buffer.from(context.environment.random.bytes(TOPIC_BYTES)).toString('hex')
  return checkSwarm(context, { topic, ...(flags.dht && { dht: [...flags.dht] }) })
}

/** The swarm of the mesh that the token is for, when it is asked for or the only way in. @throws UsageError */
export async function enterSwarm(
  context: CommandContext,
  flags: SwarmFlags,
  { addresses, backend, swarm }: TokenContent,
): Promise<SwarmConfig | undefined> {
  if (!isAsked(flags) && (!swarm || addresses.length > 0 || backend)) return undefined
  if (!swarm) {
    throw new UsageError(
      '--swarm: the token has no topic, since the server that made it has no swarm: add `swarm` to its config.json, and invite again',
    )
  }
  return checkSwarm(context, { topic: swarm.topic, dht: [...(flags.dht ?? swarm.dht)] })
}

/** Like `flagsAgainst`, for the flags of the swarm. */
export function swarmFlagsAgainst({ dht, swarm }: SwarmFlags, config: FileConfig | undefined): string[] {
  return [
    ...(swarm && !config?.swarm ? ['--swarm'] : []),
    ...(dht && String(dht) !== String(config?.swarm?.dht) ? ['--dht'] : []),
  ]
}

function isAsked({ dht, swarm }: SwarmFlags): boolean {
  if (dht && !swarm) throw new UsageError('--dht goes with --swarm')
  return swarm === true
}

/**
 * Checks, before anything is written, that hyperdht loads on this platform and that no DHT address answers with another
 * protocol. Silent nodes only cause a warning, since they may be down temporarily.
 * @throws ConfigError, DhtAddressError
 */
async function checkSwarm({ stderr }: CommandContext, config: SwarmConfig): Promise<SwarmConfig> {
  await loadHyperdht()
  const { dht = [] } = config
  if (dht.length > 0 && (await checkDhtAddresses(dht)) === 0)
    stderr.write(`No DHT node answers at ${dht.join(', ')} yet. The server goes on asking.\n`)
  return config
}
