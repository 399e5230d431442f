import { isAbsolute, join } from 'node:path'
import * as v from 'valibot'
import { checkMetricItems, MAX_METRIC_ITEMS } from '../admin/http/metric-items.js'
import { ConfigError } from '../base/model/errors.js'
import { describeAll, MAX_NAMED_OPTIONS } from '../base/model/options.js'
import { REMOVED_OPTIONS } from '../base/model/removed-options.js'
import type { Disk } from '../base/ports/environment.js'
import { decodeLeniently, decodeText, invalidLineIn } from '../base/util/decode-text.js'
import { readFileBytes } from '../base/util/file-bytes.js'
import { ADDRESS_EXAMPLES, readHostAndPort } from '../base/util/host-and-port.js'
import { closestName } from '../base/util/similar.js'
import { writeTextFile } from '../base/util/text-file.js'
import type { BackendSettings } from '../node/config/backend-settings.js'
import { checkOptions, type MeshNodeOptions } from '../node/config/config.js'
import {
  defaultsInFile,
  describeKeys,
  type FileOf,
  fileSchema,
  optionsInFile,
} from '../node/config/config-keys.js'
import { LEDGER_OPTIONS, NODE_OPTIONS } from '../node/config/node-options.js'
import { describeIssue, snakeCase } from '../node/config/option-table.js'
import { replaceSources } from '../node/config/text-source.js'
import { refuseSecrets } from './backend-flag.js'
import { editConfigText, readConfigText } from './config-text.js'

export const CONFIG_NAME = 'config.json'
export const MAX_CONFIG_BYTES = 64 * 1024

/** The options of a node as config.json has them: every server with one has a secret file and a data directory. */
export const FILE_OPTIONS = {
  ...NODE_OPTIONS,
  secretFile: { ...NODE_OPTIONS.secretFile, required: true },
  durability: { ...NODE_OPTIONS.durability, schema: v.picklist(['sync', 'group']) },
  http: {
    schema: v.pipe(
      v.string(),
      v.check((text) => readHostAndPort(text) !== undefined, ADDRESS_EXAMPLES),
    ),
    inFile: true,
    meaning: 'host:port for /livez, /readyz, /metrics and the dashboard; without it, no such port is opened',
  },
  metricItems: {
    schema: v.pipe(v.array(v.string()), v.maxLength(MAX_METRIC_ITEMS)),
    inFile: true,
    meaning: 'the ids of the items whose totals /metrics shows, like `["diamond"]`',
  },
} as const

const schema = fileSchema({ ...FILE_OPTIONS, $schema: { schema: v.string(), inFile: true } })

const REMOVED_KEYS = [...REMOVED_OPTIONS.keys()].map(snakeCase)

/** `config.json` of a data directory. */
export type FileConfig = FileOf<typeof FILE_OPTIONS>

/** The default ledger settings, which `init` and `join` write out so that operators can see them. */
export const DEFAULT_LEDGER = defaultsInFile(LEDGER_OPTIONS)

/** One line a key, for `init --help` and docs/reference/cli.md. */
export const CONFIG_KEYS: Readonly<Record<string, string>> = describeKeys(FILE_OPTIONS)

export function configPath(dataDir: string): string {
  return `${dataDir}/${CONFIG_NAME}`
}

interface DecodedText {
  readonly text: string
  /** The first line with bytes that have become U+FFFD, counted from 1. */
  readonly invalidLine?: number
}

/** Reads and decodes the file, or returns undefined if there is none. @throws ConfigError, DiskError */
export async function readConfigFile(disk: Disk, dataDir: string): Promise<DecodedText | undefined> {
  const path = configPath(dataDir)
  const tooLarge = (size: number) =>
    new ConfigError(`${path} has ${size} bytes, and a configuration has at most ${MAX_CONFIG_BYTES}`)
  const bytes = await readFileBytes(disk, path, MAX_CONFIG_BYTES, tooLarge)
  if (bytes === undefined) return undefined
  const text = decodeLeniently(bytes)
  if (text.slice(0, 2).includes('\0'))
    throw new ConfigError(
      `${path} has zero bytes, as UTF-16 without a byte order mark does. Save the file as UTF-8`,
    )
  return decodeText(bytes) === undefined ? { text, invalidLine: invalidLineIn(bytes) } : { text }
}

/**
 * Returns undefined if there is no such file. A wrong encoding or a repeated key is refused in a new set-up. A server
 * that has data only gets a warning, because it must keep the names under which it stored that data.
 * @throws ConfigError naming the file, the line and the key
 */
export async function loadConfig(
  disk: Disk,
  dataDir: string,
  warn: (warning: string) => void = () => undefined,
): Promise<FileConfig | undefined> {
  const file = await readConfigFile(disk, dataDir)
  if (file === undefined) return undefined
  const path = configPath(dataDir)
  const { lines, repeated, value } = readConfigText(path, file.text)
  const isInUse = await hasData(disk, dataDir)
  const object = (line: number, problem: string, remedy: string, meanwhile: string) => {
    if (!isInUse) throw new ConfigError(`${path}: line ${line}: ${problem}. ${remedy}`)
    warn(`${path}: line ${line}: ${problem}. ${meanwhile}`)
  }
  if (file.invalidLine !== undefined)
    object(
      file.invalidLine,
      'this is not UTF-8, but probably Latin-1',
      'Save the file as UTF-8',
      'The server keeps the garbled names under which it has stored data. Write each such letter as \\ufffd to keep them without this warning',
    )
  for (const { firstLine, key, line } of repeated)
    object(
      line,
      `${key} was already given in line ${firstLine}`,
      'Remove one of them',
      'The last one counts; remove the other',
    )
  const removed = removedKeysIn(value)
  if (removed.length > 0)
    warn(
      `${path}: these keys no longer exist and have no effect, so you can remove them: ${removed.join(', ')}`,
    )
  return checkConfig(dataDir, value, lines)
}

function removedKeysIn(value: unknown): string[] {
  if (typeof value !== 'object' || value === null) return []
  return REMOVED_KEYS.filter((key) => Object.hasOwn(value, key))
}

/** The file itself keeps them, because it may be read-only, or go back to a release that needs them. */
function withoutRemovedKeys(value: unknown): unknown {
  if (removedKeysIn(value).length === 0) return value
  return Object.fromEntries(Object.entries(value as object).filter(([key]) => !REMOVED_KEYS.includes(key)))
}

/** Whether a server has run in the directory. */
export async function hasData(disk: Disk, dataDir: string): Promise<boolean> {
  return (await disk.list(dataDir)).some((name) => /^(journal|snapshot|retired)-/.test(name))
}

/** @throws ConfigError naming the file and the key */
export function parseConfig(dataDir: string, text: string): FileConfig {
  const { lines, value } = readConfigText(configPath(dataDir), text)
  return checkConfig(dataDir, value, lines)
}

/** `lines` gives the line of each key, if the value was read from a file. @throws ConfigError */
export function checkConfig(
  dataDir: string,
  value: unknown,
  lines?: ReadonlyMap<string, number>,
): FileConfig {
  if (Array.isArray(value))
    throw new ConfigError(
      `${configPath(dataDir)}: a JSON object with keys such as cluster_id expected, and not a list`,
    )
  const result = v.safeParse(schema, withoutRemovedKeys(value))
  if (result.success) {
    nodeOptions(dataDir, result.output)
    return result.output
  }
  // A misspelt key also causes a missing one, and is the better thing to report.
  const lineOf = (key: string) => (lines?.has(key) ? ` (line ${lines.get(key)})` : '')
  const describeKey = (key: string, shown: string) => {
    const meant = closestName(key, Object.keys(CONFIG_KEYS))
    const hint = meant ? `Did you mean ${meant}?` : '`silo-mesh init --help` lists the keys'
    return `${shown}: unknown key${lineOf(key)}. ${hint}`
  }
  const unknown = unknownKeys(withoutRemovedKeys(value))
  const [issue] = result.issues
  const problem =
    unknown.length > 0
      ? describeAll(unknown, describeKey)
      : describeIssue(issue, 'the whole') + lineOf(v.getDotPath(issue) ?? '')
  throw new ConfigError(`${configPath(dataDir)}: ${problem}`)
}

/** Valibot reports only the first unknown key of each object, so those that it has found are taken out of a copy until none is left. */
function unknownKeys(value: unknown): string[] {
  const rest: unknown = JSON.parse(JSON.stringify(value ?? null))
  const keys: string[] = []
  while (keys.length < MAX_NAMED_OPTIONS) {
    const issue = v
      .safeParse(schema, rest)
      .issues?.find(({ expected, type }) => type === 'strict_object' && expected === 'never')
    const place = issue?.path?.at(-1)
    if (!issue || !place) break
    keys.push(v.getDotPath(issue) ?? '')
    Reflect.deleteProperty(place.input as object, place.key as string)
  }
  return keys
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
    ...optionsInFile(NODE_OPTIONS, file),
    ...(backend !== undefined && { backend }),
    ...(secondBackend !== undefined && { secondBackend }),
    secretFile: inDirectory(secretFile),
    dataDir,
  } as MeshNodeOptions
  try {
    checkOptions(options)
    checkMetricItems(file.metric_items ?? [], file.item_namespace)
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

/** Changes one value in the file, and keeps the rest as the operator wrote it. @throws ConfigError, DiskError */
export async function editConfig(
  disk: Disk,
  dataDir: string,
  key: readonly string[],
  value: unknown,
): Promise<void> {
  const before = await readConfigFile(disk, dataDir)
  const text = editConfigText(before?.text ?? '', [...key], value)
  parseConfig(dataDir, text)
  await writeTextFile(disk, { directory: dataDir, name: CONFIG_NAME }, text)
}
