import { type Command, InvalidArgumentError as CommanderArgumentError } from 'commander'
import { SPAN_EXAMPLES, spanMs } from '../../base/util/span.js'
import { isoDateMs } from '../../base/util/time-text.js'

/** Computes a time, in milliseconds, from the current wall time. */
type Moment = (nowMs: number) => number

export interface LedgerFilterOptions {
  readonly item?: string
  readonly storage?: string
  readonly by?: string
  readonly since?: Moment
  readonly until?: Moment
  readonly exact?: boolean
}

/** The options that select operations, which `ledger` and `rollback` share so that one previews the other. */
export function addLedgerFilter(command: Command): Command {
  return command
    .option('--item <item>', 'only that item, with all of its variants')
    .option('--storage <id>', 'only that storage')
    .option('--by <who>', 'only the operations of this actor, as named by the game server')
    .option(
      '--since <time>',
      'only what was done since: a span like 90s, 15m, 2h, 7d, or a date like 2026-11-27T18:00, in UTC unless it has a zone',
      moment,
    )
    .option('--until <time>', 'only what was done before: a span or a date, as for --since', moment)
    .option('--exact', 'match names exactly: no other case, no variants, no `player:` before a name')
}

export function ledgerFilterOf(
  { by, exact, item, since, storage, until }: LedgerFilterOptions,
  nowMs: number,
) {
  return { item, storage, by, since_ms: since?.(nowMs), until_ms: until?.(nowMs), loose: !exact }
}

function moment(text: string): Moment {
  const agoMs = spanMs(text)
  if (agoMs !== undefined) return (nowMs) => nowMs - agoMs
  const timeMs = isoDateMs(text)
  if (timeMs !== undefined) return () => timeMs
  throw new CommanderArgumentError(
    `${SPAN_EXAMPLES}, or a date like 2026-11-27 or 2026-11-27T18:00:00Z expected.`,
  )
}
