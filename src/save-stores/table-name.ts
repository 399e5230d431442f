import { InvalidArgumentError } from '../base/model/errors.js'
import { IDENTITY_SUFFIX } from './identity/place.js'

/** PostgreSQL truncates longer names, and the two databases disagree about upper case. */
const TABLE_NAME = /^([a-z\d_-]{1,63}\.)?[a-z\d_-]{1,63}$/

/** Quotes `table` or `schema.table` for a statement. @throws InvalidArgumentError */
export function quoteTableName(caller: string, name: unknown, quote: '"' | '`'): string {
  if (typeof name !== 'string' || !TABLE_NAME.test(name))
    throw new InvalidArgumentError(
      `${caller}: the second argument must name a table, such as 'player_saves' or 'game.saves', in up to 63 lower-case letters, digits, _ and -`,
    )
  return name
    .split('.')
    .map((part) => quote + part + quote)
    .join('.')
}

/** The name of the table for the store's identity, or undefined if that would be too long. */
export function identityTableOf(name: string): string | undefined {
  return TABLE_NAME.test(name + IDENTITY_SUFFIX) ? name + IDENTITY_SUFFIX : undefined
}

const EARLIER_SUFFIX = '_silo_earlier'

/**
 * The name of the table for earlier saves, or undefined if that would be too long and none are to be kept.
 * @throws InvalidArgumentError
 */
export function earlierTableOf(caller: string, name: string, isNeeded: boolean): string | undefined {
  if (TABLE_NAME.test(name + EARLIER_SUFFIX)) return name + EARLIER_SUFFIX
  if (!isNeeded) return undefined
  throw new InvalidArgumentError(
    `${caller}: keepEarlier needs a table whose name has at most ${63 - EARLIER_SUFFIX.length} characters`,
  )
}
