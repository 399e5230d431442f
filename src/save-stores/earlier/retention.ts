import { InvalidArgumentError } from '../../base/model/errors.js'
import { type OptionNames, requireKnownOptions } from '../../base/model/options.js'

/** The upper bound of `most`. The dashboard's page of a player reads all copies of a save at once. */
const MAX_COPIES = 1_000

/** Which earlier saves a store keeps. See `SaveStoresOptions.keepEarlier`. */
export interface KeepEarlierOptions {
  /** During play, the first save after so many milliseconds is kept. The default is 15 minutes. */
  readonly everyMs?: number | undefined
  /**
   * How long a copy is kept at least, in milliseconds. The default is a week, like that of the ledger. Until a server
   * has run for so long, it cannot tell a pause in play from a clock that is ahead, and so keeps copies longer.
   */
  readonly forMs?: number | undefined
  /**
   * How many copies of one save are kept, from 2 to 1,000. The default is 50. Beyond that they are thinned by age.
   * By default they are then at most 30 minutes apart in the last hour, 6 hours in the last day, and 12 hours in the
   * last week. Copies that a restore keeps or the game asks for get up to half of the places.
   */
  readonly most?: number | undefined
}

export const KEEP_EARLIER_OPTIONS: OptionNames<KeepEarlierOptions> = {
  everyMs: true,
  forMs: true,
  most: true,
}

export type Retention = Readonly<Record<keyof KeepEarlierOptions, number>>

/** @throws InvalidArgumentError */
export function retentionOf(caller: string, options: KeepEarlierOptions | undefined): Retention | undefined {
  if (options === undefined) return undefined
  const call = `${caller}: keepEarlier`
  requireKnownOptions(call, options, KEEP_EARLIER_OPTIONS)
  const { everyMs = 15 * 60_000, forMs = 7 * 86_400_000, most = 50 } = options
  for (const [name, ms] of Object.entries({ everyMs, forMs }))
    if (!(Number.isSafeInteger(ms) && ms > 0))
      throw new InvalidArgumentError(`${call}.${name} must be a whole number of milliseconds above 0`)
  // A restore keeps the save before it and the one after it.
  if (!(Number.isInteger(most) && most >= 2 && most <= MAX_COPIES))
    throw new InvalidArgumentError(`${call}.most must be a whole number from 2 to ${MAX_COPIES}`)
  return { everyMs, forMs, most }
}
