import type { Logger } from '../base/model/logger.js'
import type { Environment } from '../base/ports/environment.js'
import { killProcess } from '../platform/kill-process.js'
import { queueStandardError, writeStandardError } from '../platform/log-file.js'
import { createRealEnvironment } from '../platform/real-environment.js'
import { standardOutput } from '../platform/standard-streams.js'
import { endOfSupervision, type Interruption, interruption } from './signals.js'

/** Where text goes. */
export interface TextSink {
  readonly isTTY?: boolean | undefined
  write(text: string): unknown
  /** Replaces the current line. Only a terminal has it. */
  readonly redraw?: (text: string) => void
  /** The same destination without escaping, for data that must arrive unchanged. A terminal does not have it. */
  readonly verbatim?: TextSink
}

/** What a command has of the process around it, so that tests can give it another one. */
export interface CommandContext {
  /** Data: what a script reads. */
  readonly stdout: TextSink
  /** Chatter: logs, progress, advice, errors. */
  readonly stderr: TextSink
  readonly stdin: AsyncIterable<Uint8Array | string> & { readonly isTTY?: boolean | undefined }
  readonly variables: Readonly<Record<string, string | undefined>>
  readonly environment: Environment
  /** Begins to listen for the operator's wish that the command ends, or for that of a supervising parent, which allows `supervisedStopMs` for it. */
  readonly interruption: (supervisedStopMs?: number) => Interruption
  /** Ends the process although a write hangs. A context that does not own its process lacks it. */
  readonly killProcess?: () => void
  /** Takes one of the process's arguments out of the process list, which every user of the machine can read. */
  readonly hideArgument?: (secret: string) => void
  /** Keeps a sick disk under `stderr` from blocking or ending the process. The logger is told of the lines that this costs. */
  readonly queueStandardError?: (logger: Logger) => void
}

export function processContext(): CommandContext {
  const environment = createRealEnvironment()
  return {
    stdout: standardOutput(),
    stderr: { isTTY: process.stderr.isTTY, write: writeStandardError },
    stdin: process.stdin,
    variables: process.env,
    environment,
    killProcess,
    hideArgument,
    queueStandardError,
    interruption: (supervisedStopMs) =>
      supervisedStopMs === undefined
        ? interruption(environment.clock)
        : endOfSupervision(environment.scheduler, supervisedStopMs),
  }
}

export function exitProcess(code: number): never {
  process.exit(code)
}

/** The other arguments stay, since scripts may find a server by them. */
function hideArgument(secret: string): void {
  const words = process.argv.slice(2).map((word) => (word === secret ? '-' : word))
  process.title = ['silo-mesh', ...words].join(' ')
}
