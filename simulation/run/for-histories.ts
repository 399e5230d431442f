import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { VOTERS } from './for-ageing.js'
import { forDisposables } from './for-disposables.js'
import type { RunOptions } from './options.js'

const ZONES = 3

/** Three voters, of which one to three are keepers, and zones whose names are used again. The workload makes all faults. */
export function forHistories(options: RunOptions, random: SeededRandom): RunOptions {
  const { disposables: _, ...drawn } = forDisposables(options, random)
  const first = <Value>(values: readonly Value[]) => values.slice(0, VOTERS + ZONES)
  const all = first([...drawn.names.keys()])
  return {
    ...drawn,
    names: all.map((number) => (number < VOTERS ? `s${number}` : `zone-${number}`)),
    guests: ZONES,
    peers: first(drawn.peers),
    durability: first(drawn.durability),
    keepers: all.slice(VOTERS - random.integer(1, VOTERS), VOTERS),
    nonVoters: all.slice(VOTERS),
    standingReports: [],
    worlds: first(drawn.worlds),
    resolvers: first(drawn.resolvers),
    ledgers: first(drawn.ledgers),
    strangeOffsetsMs: first(drawn.strangeOffsetsMs),
    core: all.slice(0, VOTERS),
  }
}
