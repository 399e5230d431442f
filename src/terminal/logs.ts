import type { DestinationStream } from 'pino'
import { ConfigError } from '../base/model/errors.js'
import type { Logger } from '../base/model/logger.js'
import { isoTime } from '../base/util/time-text.js'
import type { CommandContext } from './context.js'
import { type Paint, painter, type Tone } from './output.js'
import { plain, visible } from './visible.js'

export const LOG_LEVELS = ['debug', 'info', 'warn', 'error'] as const
export type LogLevel = (typeof LOG_LEVELS)[number]
export const LOG_FORMATS = ['text', 'json'] as const
export type LogFormat = (typeof LOG_FORMATS)[number]

/** Logs on stderr: lines of JSON, or for eyes. Left to itself: for eyes on a terminal, JSON elsewhere. */
export async function createLogger(
  context: CommandContext,
  level: LogLevel,
  format: LogFormat | undefined,
): Promise<Logger> {
  const { stderr, variables } = context
  const isText = format === 'text' || (format === undefined && stderr.isTTY === true)
  const destination: DestinationStream = isText
    ? { write: (line) => stderr.write(`${textLine(line, painter(stderr, variables))}\n`) }
    : { write: (line) => stderr.write(visible(line)) }
  // Loaded here, since most commands log nothing.
  const { pino } = await import('pino')
  const logger: Logger = pino({ level, serializers: { error: pino.stdSerializers.err } }, destination)
  return logger
}

/** Takes what is not given from `SILO_MESH_LOG_LEVEL` and `SILO_MESH_LOG_FORMAT`. @throws ConfigError */
export function loggerFromVariables(
  context: CommandContext,
  level?: LogLevel,
  format?: LogFormat,
): Promise<Logger> {
  return createLogger(
    context,
    level ?? choiceIn(context, 'SILO_MESH_LOG_LEVEL', LOG_LEVELS) ?? 'info',
    format ?? choiceIn(context, 'SILO_MESH_LOG_FORMAT', LOG_FORMATS),
  )
}

/** @throws ConfigError */
function choiceIn<Choice extends string>(
  { variables }: CommandContext,
  name: string,
  choices: readonly Choice[],
): Choice | undefined {
  const choice = choices.find((each) => each === variables[name]?.toLowerCase())
  if (variables[name] && !choice) throw new ConfigError(`${name}: one of ${choices.join(', ')} expected`)
  return choice
}

const LEVEL_WORDS: Readonly<Record<number, [string, Tone]>> = {
  20: ['debug', 'dim'],
  30: ['info ', 'good'],
  40: ['warn ', 'doubtful'],
  50: ['error', 'bad'],
}

function textLine(line: string, paint: Paint): string {
  const { level, time, pid: _, hostname: __, msg: message, error, ...fields } = JSON.parse(line)
  const [word, tone] = LEVEL_WORDS[level as number] ?? ['?', 'strong']
  const details = Object.entries(fields).map(([name, value]) => `${name}=${JSON.stringify(value)}`)
  if (error) details.push(`error=${JSON.stringify(error.message ?? error)}`)
  const when = isoTime(time as number).slice(11)
  return `${paint(when, 'dim')} ${paint(word, tone)} ${plain(String(message))} ${paint(plain(details.join(' ')), 'dim')}`.trimEnd()
}
