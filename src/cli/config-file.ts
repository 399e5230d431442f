import { isAbsolute, join } from 'node:path'
import * as v from 'valibot'
import { ConfigError } from '../base/model/errors.js'
import type { Disk } from '../base/ports/environment.js'
import { readTextFile, writeTextFile } from '../base/util/text-file.js'
import type { BackendSettings } from '../node/config/backend-settings.js'
import { checkOptions, type MeshNodeOptions } from '../node/config/config.js'
import { LEDGER_OPTIONS, NODE_OPTIONS } from '../node/config/node-options.js'
import { describeIssue } from '../node/config/option-table.js'
import { replaceSources } from '../node/config/text-source.js'
import { refuseSecrets } from './backend-flag.js'
import {
  defaultsInFile,
  describeKeys,
  type FileOf,
  fileSchema,
  optionsInFile,
  snakeCase,
} from './config-keys.js'

export const CONFIG_NAME = 'config.json'
export const MAX_CONFIG_BYTES = 64 * 1024

/** The options of a node as config.json has them: every server with one has a secret file and a data directory. */
const FILE_OPTIONS = {
  ...NODE_OPTIONS,
  secretFile: { ...NODE_OPTIONS.secretFile, required: true },
  durability: { ...NODE_OPTIONS.durability, schema: v.picklist(['sync', 'group']) },
} as const

const schema = fileSchema(FILE_OPTIONS)

/** `config.json` of a data directory. */
export type FileConfig = FileOf<typeof FILE_OPTIONS>

/** The default ledger settings, which `init` and `join` write out so that operators can see them. */
export const DEFAULT_LEDGER = defaultsInFile(LEDGER_OPTIONS)

/** One line a key, for `init --help` and docs/reference/cli.md. */
export const CONFIG_KEYS: Readonly<Record<string, string>> = describeKeys(FILE_OPTIONS)

export function configPath(dataDir: string): string {
  return `${dataDir}/${CONFIG_NAME}`
}

/** @throws ConfigError naming the file and the key; undefined when there is no such file */
export async function loadConfig(disk: Disk, dataDir: string): Promise<FileConfig | undefined> {
  const text = await readTextFile(disk, configPath(dataDir), MAX_CONFIG_BYTES)
  return text === undefined ? undefined : parseConfig(dataDir, text)
}

/** @throws ConfigError naming the file and the key */
export function parseConfig(dataDir: string, text: string): FileConfig {
  const path = configPath(dataDir)
  let value: unknown
  try {
    value = JSON.parse(text)
  } catch (error) {
    throw new ConfigError(`${path} is not JSON: ${(error as Error).message}`, { cause: error })
  }
  const result = v.safeParse(schema, value)
  if (!result.success) {
    const [issue] = result.issues
    const known = issue.type === 'strict_object' ? `; known keys: ${Object.keys(CONFIG_KEYS).join(', ')}` : ''
    throw new ConfigError(`${path}: ${describeIssue(issue, 'the whole')}${known}`)
  }
  nodeOptions(dataDir, result.output)
  return result.output
}

/** The node's options for a config file, checked. @throws ConfigError */
export function nodeOptions(dataDir: string, file: FileConfig): MeshNodeOptions {
  const path = configPath(dataDir)
  const { secret_file: secretFile } = file
  const inDirectory = (name: string) => (isAbsolute(name) ? name : join(dataDir, name))
  const [backend, secondBackend] = (['backend', 'second_backend'] as const).map((key) => {
    if (file[key]) refuseSecrets(`${path}: ${key}`, file[key] as BackendSettings)
    return replaceSources(file[key], (source) =>
      'file' in source ? { file: inDirectory(source.file) } : source,
    )
  })
  const options = {
    ...optionsInFile(FILE_OPTIONS, file),
    ...(backend !== undefined && { backend }),
    ...(secondBackend !== undefined && { secondBackend }),
    secretFile: inDirectory(secretFile),
    dataDir,
  } as MeshNodeOptions
  try {
    checkOptions(options)
  } catch (error) {
    if (!(error instanceof ConfigError)) throw error
    // The node's errors use camelCase option names, while the file uses snake_case.
    const message = error.message.replace(/^[A-Za-z.]+(?=:)/, snakeCase)
    throw new ConfigError(`${path}: ${message}`, { cause: error })
  }
  return options
}

/** @throws ConfigError when the node would refuse it; DiskError */
export async function saveConfig(disk: Disk, dataDir: string, file: FileConfig): Promise<void> {
  const text = `${JSON.stringify(file, undefined, 2)}\n`
  parseConfig(dataDir, text)
  await writeTextFile(disk, { directory: dataDir, name: CONFIG_NAME }, text)
}
