import { type Command, InvalidArgumentError as CommanderArgumentError } from 'commander'
import { type CallName, ControlClient, type StreamName } from '../../admin/client.js'
import type { ClientInput } from '../../admin/route.js'
import { DEFAULT_TIMEOUT_MS, MAX_TIMEOUT_MS } from '../../admin/routes/fields.js'
import { type Given, type Routes, routes } from '../../admin/routes.js'
import { DATA_DIR_VARIABLE, findDataDir } from '../../data-directory/data-directory.js'
import type { CommandContext } from '../../terminal/context.js'
import { allPlain } from '../../terminal/visible.js'
import { UsageError } from '../errors.js'

export interface CommonOptions {
  readonly dataDir?: string
  readonly json?: boolean
}

export interface TimedOptions extends CommonOptions {
  readonly timeoutMs: number
}

export function addJson(command: Command): Command {
  return command.option('--json', 'JSON on stdout, for scripts')
}

export function addDataDir(command: Command, fallback: string): Command {
  return command.option(
    '-d, --data-dir <path>',
    `data directory of the server (or ${DATA_DIR_VARIABLE}; ${fallback})`,
  )
}

/** Options of the commands that ask a running node. */
export function addClientOptions(command: Command): Command {
  return addJson(addDataDir(command, 'default: the nearest one, also in ./data'))
}

/** Adds the timeout option of commands that wait for the strong group. */
export function addTimeout(command: Command): Command {
  return command.option(
    '--timeout-ms <ms>',
    'how long to try',
    wholeNumber(1, MAX_TIMEOUT_MS),
    DEFAULT_TIMEOUT_MS,
  )
}

/**
 * Runs `work` with a client for the running server of the selected data directory. Unless the output is JSON, every
 * text in an answer arrives escaped, so no command can print a player's control characters by oversight.
 */
export async function withClient<T>(
  context: CommandContext,
  { dataDir, json }: CommonOptions,
  work: (client: ControlClient<Routes>, dataDir: string) => Promise<T>,
): Promise<T> {
  const directory = await findDataDir(dataDir, context)
  return work(new ControlClient(routes, directory, json ? undefined : allPlain), directory)
}

/** Makes one request to that server. `extraMs` extends the default timeout for a slow operation. */
export function ask<Name extends CallName<Routes>>(
  context: CommandContext,
  options: CommonOptions,
  name: Name,
  input: ClientInput<Routes[Name]>,
  extraMs = 0,
): Promise<Given<Name>> {
  return withClient(context, options, (client) => client.call(name, input, extraMs))
}

/** All lines of a stream of that server. */
export function askAll<Name extends StreamName<Routes>>(
  context: CommandContext,
  options: CommonOptions,
  name: Name,
  input: ClientInput<Routes[Name]>,
): Promise<Given<Name>[]> {
  return withClient(context, options, (client) => collect(client.stream(name, input)))
}

export async function collect<T>(items: AsyncIterable<T>): Promise<T[]> {
  const all: T[] = []
  for await (const item of items) all.push(item)
  return all
}

/** Parses an option as a whole number in a range, for commander. */
export function wholeNumber(min: number, max: number): (text: string) => number {
  return (text) => {
    const value = Number(text)
    if (/^\d+$/.test(text) && value >= min && value <= max) return value
    throw new CommanderArgumentError(`a whole number from ${min} to ${max} expected.`)
  }
}

/** A commander parser that appends a UDP `host:port`. IPv6 addresses are not supported. */
export function appendedHostPort(text: string, before: readonly string[] = []): string[] {
  const port = Number(/^[^\s:/@?#[\]]+:(\d{1,5})$/.exec(text)?.[1])
  if (port >= 1 && port <= 65_535) return [...before, text]
  throw new CommanderArgumentError('host:port expected, with a name or an IPv4 address.')
}

export function appended(text: string, before: readonly string[] = []): string[] {
  return [...before, text]
}

/**
 * Parses `name=value` pairs into an object, converting `true`, `false` and plain integers.
 * @throws UsageError
 */
export function parseMetadata(pairs: readonly string[]): Record<string, string | number | boolean> {
  return Object.fromEntries(
    pairs.map((pair) => {
      const at = pair.indexOf('=')
      if (at < 1) throw new UsageError(`--metadata ${JSON.stringify(pair)}: name=value expected`)
      return [pair.slice(0, at), metadataValue(pair.slice(at + 1))]
    }),
  )
}

function metadataValue(text: string): string | number | boolean {
  if (text === 'true' || text === 'false') return text === 'true'
  return /^-?(0|[1-9]\d{0,14})$/.test(text) ? Number(text) : text
}
