import { type Benchmark, UsageError } from './benchmark.js'
import { rounded } from './report.js'
import { EVENTS } from './week/events.js'
import { PRELOADS } from './week/player.js'
import { type Outcome, runEvent } from './week/run.js'
import { SIDES } from './week/servers.js'
import type { Share, Tally } from './week/tally.js'

type Figures = ReturnType<typeof figuresOf>

/**
 * What thirty roaming players notice while servers stop, crash, are cut off and have sick disks, with keepers, members and take-over,
 * without them, and on equal servers. It runs in virtual time, so its figures depend on the seeds and not on the machine.
 *
 * Each player changes among five servers about every 30 seconds, and uses a vault, a guild's chest or a shop every three. A refused
 * player tries again after two seconds, and each attempt counts. A row is a new mesh with a minute of warm-up, an event of one or two
 * minutes, a repair, and a count of every item. The store answers at once. The dormant rows first let 20,000 vaults of 15 kinds fall
 * asleep, and each visit then uses one of them.
 *
 * The options are two keepers, the take-over that players have by default, and
 * `role: 'member'` for the three servers that go in `three_off` and
 * `matches_end`. With them, the match servers depart, and the two servers of `containers_lost` are disposable; nobody intervenes there for
 * four minutes. In `rolling_restart` each server is off for 20 seconds, and the next stops as soon as it is ready. In `each_crashes` it is
 * off for a minute, and the next crashes 20 seconds after its return.
 *
 * The awake rows take about 20 minutes of CPU, and the dormant ones about 10 for each seed. Flags select a part, as in
 * `--rows crash,one_off --seeds 1 --options with`; `--rows awake` and `--rows dormant` stand for the two groups.
 */
export const week: Benchmark = {
  description:
    'what players notice while servers are away, with named keepers, without any, and on equal servers',
  defaultSeconds: 1,
  flags: {
    rows: 'the events to play, such as crash,one_off; or awake, or dormant (default: all)',
    seeds: 'the seeds to play them with (default: 1,2,3)',
    options: `some of ${SIDES} (default: all)`,
    preload: 'when vaults are preloaded: take, never, window or login (default: take)',
  },
  async run({ flags, report }) {
    const names = rowsOf(flags.rows ?? 'awake,dormant')
    const seeds = (flags.seeds ?? '1,2,3').split(',').map(Number)
    if (!seeds.every((seed) => Number.isSafeInteger(seed) && seed > 0))
      throw new UsageError('--seeds: whole numbers above 0, such as 1,2,3')
    const asked: readonly string[] = flags.options?.split(',') ?? SIDES
    const sides = SIDES.filter((side) => asked.includes(side))
    if (sides.length !== asked.length) throw new UsageError(`--options: some of ${SIDES}`)
    const preloads = PRELOADS.find((each) => each === (flags.preload ?? 'take'))
    if (!preloads) throw new UsageError(`--preload: ${PRELOADS.join(', ')}`)

    const rows: Record<string, Record<string, Figures>> = {}
    for (const name of names) {
      report.line(name)
      for (const side of sides) {
        const outcomes: Outcome[] = []
        for (const seed of seeds) outcomes.push(await runEvent(EVENTS[name]!, seed, side, preloads))
        const figures = figuresOf(outcomes)
        rows[name] = { ...rows[name], [side]: figures }
        report.line(`  ${side.padEnd(7)}  ${describe(figures)}`)
        if (figures.takes_after_crash > 0)
          report.line(
            `           the crashed servers' own players: ${figures.takes_after_crash_short_percent} % of ${figures.takes_after_crash} takes short`,
          )
      }
    }
    const inexact = names.filter((name) =>
      [rows[name]?.with, rows[name]?.equal].some(
        (figures) => figures && figures.doubled + figures.lost + figures.stuck > 0,
      ),
    )
    if (inexact.length > 0) throw new Error(`with take-over, the count is wrong after ${inexact.join(', ')}`)
    return { seeds, rows }
  },
}

function rowsOf(list: string): string[] {
  const all = Object.keys(EVENTS)
  return list.split(',').flatMap((word) => {
    const found = all.filter(
      (name) => word === name || word === (EVENTS[name]!.hasOldVaults ? 'dormant' : 'awake'),
    )
    if (found.length === 0)
      throw new UsageError(`--rows: ${word} is none of awake, dormant, ${all.join(', ')}`)
    return found
  })
}

/** Pools the attempts of all seeds. */
function figuresOf(outcomes: readonly Outcome[]) {
  const sum = (read: (outcome: Outcome) => number) =>
    outcomes.reduce((all, outcome) => all + read(outcome), 0)
  const percent = ({ all, failed }: Pick<Share, 'all' | 'failed'>) =>
    rounded((100 * failed) / Math.max(1, all), 1)
  const pooled = (name: Exclude<keyof Tally, 'longestLoginMs'>) =>
    percent({ all: sum(({ tally }) => tally[name].all), failed: sum(({ tally }) => tally[name].failed) })
  return {
    logins: sum(({ tally }) => tally.logins.all),
    logins_refused_percent: pooled('logins'),
    logins_refused_with_store: sum(({ tally }) => tally.loginsWithStore.failed),
    longest_login_ms: Math.max(...outcomes.map(({ tally }) => tally.longestLoginMs)),
    takes: sum(({ tally }) => tally.takes.all),
    takes_short_percent: pooled('takes'),
    takes_short_percent_by_seed: outcomes.map(({ tally }) => percent(tally.takes)),
    takes_waiting_percent: pooled('takesAtOnce'),
    takes_after_crash: sum(({ tally }) => tally.takesAfterCrash.all),
    takes_after_crash_short_percent: pooled('takesAfterCrash'),
    trades_refused_percent: pooled('trades'),
    locks_refused_percent: pooled('locks'),
    dormant_percent: rounded(100 * Math.min(...outcomes.map(({ dormantShare }) => dormantShare)), 1),
    items: sum(({ items }) => items),
    doubled: sum(({ doubled }) => doubled),
    lost: sum(({ lost }) => lost),
    owed: sum(({ owed }) => owed),
    stuck: sum(({ stuck }) => stuck),
  }
}

function describe(figures: Figures): string {
  return [
    `${figures.logins_refused_percent} % of ${figures.logins} logins refused, the longest in ${figures.longest_login_ms} ms`,
    `${figures.takes_short_percent} % of ${figures.takes} takes short, ${figures.takes_waiting_percent} % waiting`,
    `${figures.trades_refused_percent} % of trades and ${figures.locks_refused_percent} % of locks refused`,
    `${figures.doubled} items doubled, ${figures.lost} lost, ${figures.stuck} stuck`,
  ].join('; ')
}
