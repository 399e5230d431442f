import * as v from 'valibot'
import { readDatabaseUrl } from '../../base/model/database-url/read-url.js'
import { ConfigError } from '../../base/model/errors.js'
import type { Backend } from '../../base/ports/backend.js'
import type { Disk } from '../../base/ports/environment.js'
import { pathForMessage } from '../../base/util/secret-text.js'
import { readTextFile } from '../../base/util/text-file.js'
import { MESH_PLACE, PLACE_NAME } from '../../consensus/home/core/home.js'
import { variable } from '../../platform/variables.js'
import {
  BACKEND_TYPE_NAMES,
  BACKEND_TYPES,
  type BackendPlace,
  type BackendTypeName,
} from './backend-types.js'
import type { Config, OptionTable } from './option-table.js'
import {
  type FileText,
  isElsewhere,
  replaceSources,
  type TextSource,
  type VariableText,
} from './text-source.js'

/** The configuration of a built-in backend, as plain data. */
export interface BackendSettings {
  /** The kind of backend. */
  readonly type: BackendTypeName
  /** The backend's name in `status` and `home.move`, which must be the same on all servers. Default: its type. */
  readonly name?: string
  /**
   * The backend's URL, with the user name if it needs one, or several URLs for a cluster. Default: the local machine
   * at the usual port.
   */
  readonly url?: TextSource | readonly TextSource[]
  /** Default: the variable SILO_MESH_BACKEND_PASSWORD, if it is set. */
  readonly password?: TextSource
  /** The prefix of every name that silo-mesh creates in the backend. Default 'silo'. */
  readonly prefix?: string
  /** For NATS: how many servers of its cluster keep each stream that the mesh creates: 1, 3 or 5. Default 1. */
  readonly replicas?: number
  /**
   * Options passed through to the client library. Any string in them, such as a certificate, may be a `TextSource`.
   */
  readonly options?: Readonly<Record<string, unknown>>
}

/** The environment variable that holds the password if the settings give none. */
export const PASSWORD_VARIABLE = 'SILO_MESH_BACKEND_PASSWORD'
/** Large enough for a certificate bundle. */
const MAX_TEXT_FILE_BYTES = 1024 * 1024

// These messages must not show what was given: it may be a secret in the wrong place.
const source = v.custom<TextSource>(
  (value) => typeof value === 'string' || isElsewhere(value),
  'a text, { "file": … } or { "variable": … } expected',
)
const isPrefix = /^[\w.-]{1,64}$/

/** All settings of a backend. */
export const BACKEND_OPTIONS = {
  type: {
    schema: v.picklist(BACKEND_TYPE_NAMES, `one of ${BACKEND_TYPE_NAMES.join(', ')} expected`),
    required: true,
    inFile: true,
    meaning: `which one: ${BACKEND_TYPE_NAMES.join(', ')}`,
  },
  name: {
    schema: v.pipe(v.string(), v.regex(PLACE_NAME, '1 to 16 of a-z 0-9 - expected')),
    inFile: true,
    meaning: 'its name in status and moves, the same on all servers; by default its type',
  },
  url: {
    schema: v.union([source, v.pipe(v.array(source), v.minLength(1))], 'a URL or a list of URLs expected'),
    inFile: true,
    meaning: 'its URL, with the user name if it needs one; several URLs for a cluster',
  },
  password: {
    schema: source,
    inFile: 'only `{ "file": … }` or `{ "variable": … }`',
    meaning: `the password; without it, the variable ${PASSWORD_VARIABLE}`,
  },
  prefix: {
    schema: v.pipe(v.string(), v.regex(isPrefix, '1 to 64 of a-z A-Z 0-9 _ . - expected')),
    inFile: true,
    meaning: 'prefix of every name created in the backend; by default silo',
  },
  replicas: {
    schema: v.picklist([1, 3, 5], '1, 3 or 5 expected') as v.GenericSchema<number>,
    inFile: true,
    meaning: 'for NATS, how many of its servers keep each new stream: 1, 3 or 5; by default 1',
  },
  options: {
    schema: v.custom<Readonly<Record<string, unknown>>>(
      (value) => typeof value === 'object' && value !== null && !Array.isArray(value),
      'an object expected',
    ),
    inFile: true,
    meaning: 'options passed to the client library, such as tls',
  },
} as const satisfies OptionTable<BackendSettings>

/** Backend settings after validation. */
type CheckedSettings = Config<typeof BACKEND_OPTIONS>

export function isBackend(value: unknown): value is Backend {
  return typeof (value as Partial<Backend> | undefined)?.connect === 'function'
}

/** Checks what can be known before anything is read or loaded. @throws ConfigError */
export function checkBackend({ options, replicas, type, url = [] }: CheckedSettings): void {
  if (replicas !== undefined && type !== 'nats')
    throw new ConfigError('backend.replicas: only NATS has replicas')
  for (const each of [url].flat()) if (typeof each === 'string') checkUrl(type, each, options)
}

/** The driver's options may name the host, which only the backend itself can tell. */
function checkUrl(type: BackendTypeName, url: string, options: object | undefined): void {
  const { schemes } = BACKEND_TYPES[type]
  // What follows `sqlite:` is a path, in which # and @ are ordinary characters.
  if (type === 'sqlite' && url.startsWith('sqlite:')) return
  const hasOptions = options !== undefined
  readDatabaseUrl(url, {
    what: 'backend.url',
    schemes,
    isPlacedElsewhere: hasOptions,
    hasTlsElsewhere: hasOptions,
  })
}

type Both<Each> = Readonly<Record<'backend' | 'secondBackend', Each | undefined>>

/** Opens the configured backends. @throws ConfigError, also if a backend's name is ambiguous */
export async function openBackends(
  given: Both<Backend | CheckedSettings>,
  disk: Disk,
): Promise<Both<Backend>> {
  const backend = await openBackend(given.backend, disk)
  const secondBackend = given.secondBackend && (await openBackend(given.secondBackend, disk))
  if (backend?.name === MESH_PLACE || secondBackend?.name === MESH_PLACE)
    throw new ConfigError(`backend.name: '${MESH_PLACE}' means the servers themselves: choose another name`)
  if (secondBackend && secondBackend.name === backend?.name)
    throw new ConfigError(
      `secondBackend.name: both backends are called '${secondBackend.name}': give the second one a name`,
    )
  return { backend, secondBackend }
}

/** Resolves file and variable references in the settings, and loads the backend's module. @throws ConfigError */
async function openBackend(
  given: Backend | CheckedSettings | undefined,
  disk: Disk,
): Promise<Backend | undefined> {
  if (given === undefined || isBackend(given)) return given
  const { type, name, ...others } = given
  const settings = Object.fromEntries(Object.entries(others).filter(([, value]) => value !== undefined))
  const texts = new Map<FileText | VariableText, string>()
  const wanted: (FileText | VariableText)[] = []
  replaceSources(settings, (each) => wanted.push(each))
  for (const each of wanted) texts.set(each, await textOf(each, disk))
  const place = replaceSources(settings, (each) => texts.get(each)) as BackendPlace
  for (const url of [place.url ?? []].flat()) checkUrl(type, url, place.options)
  const password = place.password ?? (hasPassword(place) ? undefined : variable(PASSWORD_VARIABLE))
  const backend = await BACKEND_TYPES[type].make({ ...place, ...(password !== undefined && { password }) })
  return name === undefined ? backend : { name, connect: (options) => backend.connect(options) }
}

function hasPassword({ options, url = [] }: BackendPlace): boolean {
  return options?.password !== undefined || [url].flat().some(hasPasswordIn)
}

export function hasPasswordIn(url: string): boolean {
  return URL.canParse(url) && new URL(url).password !== ''
}

async function textOf(source: FileText | VariableText, disk: Disk): Promise<string> {
  if ('variable' in source) {
    const text = variable(source.variable)
    // A program may have passed the variable's value in place of its name.
    const name = /^[A-Z][A-Z\d_]*$/.test(source.variable) ? source.variable : 'of that name'
    if (text === undefined) throw new ConfigError(`backend: the variable ${name} is not set`)
    return text
  }
  const text = await readTextFile(disk, source.file, MAX_TEXT_FILE_BYTES)
  if (text === undefined)
    throw new ConfigError(`backend: the file ${pathForMessage(source.file)} does not exist`)
  return text.replace(/\r?\n$/, '')
}
