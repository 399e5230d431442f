import type { Command } from 'commander'
import { ConfigError } from '../../base/model/errors.js'
import { shellWord } from '../../base/util/shell-word.js'
import {
  CONFIG_KEYS,
  CONFIG_NAME,
  configPath,
  DEFAULT_LEDGER,
  type FileConfig,
  loadConfig,
  nodeOptions,
  saveConfig,
} from '../../data-directory/config-file.js'
import { homeOf } from '../../data-directory/data-directory.js'
import { checkClusterFile } from '../../durable/commit/cluster-file.js'
import { doubtAboutSecret, readSecrets, SECRET_NAME, writeSecrets } from '../../mesh/trust/key-files.js'
import { checkOptions } from '../../node/config/config.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { RefusedError } from '../errors.js'
import { markFounding } from '../founding.js'
import { addOptionFlags, configOfFlags } from '../option-flags.js'
import { addSwarmFlags, foundSwarm, type SwarmFlags } from '../swarm-flags.js'
import { addDataDir, addJson, type CommonOptions } from './common.js'

const SECRET_BYTES = 32
const DEFAULT_LISTEN = '127.0.0.1:7001'

interface InitOptions extends CommonOptions, SwarmFlags {
  readonly cluster: string
  readonly server: string
  readonly backend?: string
}

export function addInit(program: Command, context: CommandContext): void {
  const command = program.command('init').description('Found a mesh: write its key and first config')
  addOptionFlags(command, {
    required: ['clusterId', 'serverId'],
    otherwise: { listen: `${DEFAULT_LISTEN}, and none with --backend or --swarm` },
  })
  addSwarmFlags(command, 'servers find each other over a DHT, also behind NAT; no address is needed')
  addJson(addDataDir(command, 'default: ./data/<server>')).addHelpText('after', configHelp())
  command.action((options: InitOptions) => init(context, options))
}

export function configHelp(): string {
  const width = Math.max(...Object.keys(CONFIG_KEYS).map((key) => key.length))
  const lines = Object.entries(CONFIG_KEYS).map(([key, meaning]) => `  ${key.padEnd(width)}  ${meaning}`)
  return `\nKeys of ${CONFIG_NAME} (JSON, with comments if you like; SILO_MESH_<KEY> overrides a key; unknown keys are refused; read at the start of the node):\n${lines.join('\n')}`
}

async function init(context: CommandContext, options: InitOptions): Promise<void> {
  const { disk, random } = context.environment
  const dataDir = homeOf(options.server, options.dataDir, context)
  const needsAddress = options.backend === undefined && !options.swarm
  const config: FileConfig = {
    ...configOfFlags(options, needsAddress ? { listen: DEFAULT_LISTEN } : {}),
    cluster_id: options.cluster,
    server_id: options.server,
    secret_file: SECRET_NAME,
    ledger: DEFAULT_LEDGER,
  }
  const { strongKeys, warnings } = checkOptions(nodeOptions(dataDir, config))
  if ((await loadConfig(disk, dataDir)) !== undefined) {
    throw new RefusedError(
      `${configPath(dataDir)} exists: a mesh is founded once; start this server with \`silo-mesh up\``,
    )
  }
  await checkClusterFile(disk, dataDir, options.cluster)
  const swarm = await foundSwarm(context, options)
  await disk.makeDirectory(dataDir)
  if (!(await hasSecret(context, dataDir))) {
    await writeSecrets(disk, `${dataDir}/${SECRET_NAME}`, { first: random.bytes(SECRET_BYTES), rotated: [] })
  }
  // A backend needs no founder.
  if (strongKeys === 'mesh') await markFounding(disk, dataDir)
  // Write the config last, because its presence means that the founding is complete.
  await saveConfig(disk, dataDir, { ...config, ...(swarm && { swarm }) })
  for (const warning of warnings) context.stderr.write(`warning: ${warning}\n`)
  report(context, options, { dataDir, strongKeys })
}

/** Whether an interrupted founding left a key, which is then reused instead of replaced. */
async function hasSecret(context: CommandContext, dataDir: string): Promise<boolean> {
  const { disk } = context.environment
  if (!(await disk.list(dataDir)).includes(SECRET_NAME)) return false
  const path = `${dataDir}/${SECRET_NAME}`
  try {
    await readSecrets(disk, path)
    const doubt = await doubtAboutSecret(disk, path)
    if (doubt) throw new ConfigError(doubt)
  } catch (error) {
    if (error instanceof ConfigError)
      throw new RefusedError(`${path} exists and cannot be used as the mesh key: mend it, or move it away`, {
        cause: error,
      })
    throw error
  }
  return true
}

function report(
  context: CommandContext,
  { cluster, server, json }: InitOptions,
  { dataDir, strongKeys }: { readonly dataDir: string; readonly strongKeys: 'backend' | 'mesh' },
): void {
  const configFile = configPath(dataDir)
  const secretFile = `${dataDir}/${SECRET_NAME}`
  if (json) {
    printJson(context.stdout, {
      cluster_id: cluster,
      server_id: server,
      data_dir: dataDir,
      config_file: configFile,
      secret_file: secretFile,
    })
    return
  }
  context.stdout.write(
    `Founded mesh ${cluster} with server ${server}.
  config  ${configFile}  (silo-mesh init --help lists its keys)
  key     ${secretFile}  (the secret of the mesh: keep it, show it to nobody)

Next:
  silo-mesh up --data-dir ${shellWord(dataDir)}        run this server${strongKeys === 'mesh' ? '; its first start founds the Raft group' : ''}
  silo-mesh invite --data-dir ${shellWord(dataDir)}    while it runs: a token for the next server
`,
  )
}
