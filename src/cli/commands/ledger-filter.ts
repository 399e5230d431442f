import { type Command, InvalidArgumentError as CommanderArgumentError } from 'commander'
import { SPAN_EXAMPLES } from '../../base/util/span.js'
import { isoTime } from '../../base/util/time-text.js'
import type { CommandContext } from '../../terminal/context.js'
import { describeReadings, endOfRange, type Moment, parseMoment } from '../moment.js'

export interface LedgerFilterOptions {
  readonly item?: string
  readonly storage?: string
  readonly world?: string
  readonly by?: string
  readonly since?: Moment
  readonly until?: Moment
  readonly exact?: boolean
}

/** The options that select operations, which `ledger` and `rollback` share so that one previews the other. */
export function addLedgerFilter(command: Command): Command {
  return command
    .option('--item <item>', 'only that item, with all of its variants')
    .option('--storage <id>', 'only the storage with exactly that id')
    .option('--world <id>', 'the storage of that name in a world; default: the shared one')
    .option('--by <who>', 'only the operations of this actor, as named by the game server')
    .option(
      '--since <time>',
      'only what was done since: a span like 15m, 1h30m or 1w, or a time like 18:00 or "2026-11-27 18:00", in UTC unless it has a zone',
      moment,
    )
    .option('--until <time>', 'only what was done before: a span or a date, as for --since', moment)
    .option('--exact', 'match names exactly: no other case, no variants, no `player:` before a name')
}

/** Warns of each time that the person may have meant in this machine's zone. */
export function ledgerFilterOf(
  { environment, stderr }: CommandContext,
  { by, exact, item, since, storage, until: end, world }: LedgerFilterOptions,
) {
  const nowMs = environment.clock.wallMs()
  const until = end && endOfRange(since, end)
  for (const [flag, typed] of Object.entries({ since, until })) {
    const readings = typed && describeReadings(typed, nowMs)
    if (readings) stderr.write(`warning: --${flag} ${readings}\n`)
  }
  const [sinceMs, untilMs] = [since?.at(nowMs), until?.at(nowMs)]
  if (sinceMs !== undefined && sinceMs >= Math.min(nowMs, untilMs ?? nowMs))
    stderr.write(
      `warning: the range from ${isoTime(sinceMs)} until ${untilMs === undefined ? 'now' : isoTime(untilMs)} is empty or lies in the future. A date alone means the beginning of that day\n`,
    )
  return { item, storage, world, by, since_ms: sinceMs, until_ms: untilMs, loose: !exact }
}

function moment(text: string): Moment {
  const parsed = parseMoment(text)
  if (parsed) return parsed
  throw new CommanderArgumentError(
    `${SPAN_EXAMPLES}, a time like 18:00, or a date like 2026-11-27 or "2026-11-27 18:00 +01:00" expected.`,
  )
}
