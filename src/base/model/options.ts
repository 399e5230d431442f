import { closestName } from '../util/similar.js'
import { InvalidArgumentError } from './errors.js'
import { REMOVED_OPTIONS } from './removed-options.js'

/** A longer list would bury the name that is wrong. */
const MAX_LISTED_OPTIONS = 8
/** An object with more unknown names holds something else than options. */
export const MAX_NAMED_OPTIONS = 20
const MAX_SHOWN_LENGTH = 64

/** The names of all options of a call. The compiler refuses a list that lacks one or has one too many. */
export type OptionNames<Options> = Readonly<Record<keyof Options, true>>

/** The names of options, with the names of the fields of those that are groups. */
export type NestedNames = { readonly [name: string]: true | NestedNames }

/**
 * Refuses an option or field that the call does not know: a misspelt one would otherwise have no effect.
 * @param call names the call in the error
 * @throws InvalidArgumentError unless `given` is an object with no other names than `known`
 */
export function requireKnownOptions<Options extends object>(
  call: string,
  given: Options,
  known: OptionNames<Options>,
): void {
  if (typeof given !== 'object' || given === null || Array.isArray(given))
    throw new InvalidArgumentError(`${call}: an object of options expected`)
  const unknown = Object.keys(given).filter((name) => !Object.hasOwn(known, name))
  if (unknown.length === 0) return
  const names = Object.keys(known)
  const describe = (typed: string, shown: string) => `unknown option ${shown}; ${adviceOn(typed, names)}`
  throw new InvalidArgumentError(`${call}: ${describeAll(unknown, describe)}`)
}

/** Names all wrong options in one message, so that nobody needs a restart for each. `shown` is the name, cut to a readable length. */
export function describeAll(
  wrong: readonly string[],
  describe: (typed: string, shown: string) => string,
): string {
  const sentences = wrong
    .slice(0, MAX_NAMED_OPTIONS)
    .map((typed) =>
      describe(typed, typed.length > MAX_SHOWN_LENGTH ? `${typed.slice(0, MAX_SHOWN_LENGTH)}…` : typed),
    )
  if (wrong.length > MAX_NAMED_OPTIONS) sentences.push(`and ${wrong.length - MAX_NAMED_OPTIONS} more`)
  return sentences.join('\n')
}

/** Completes the words "typed:", for an option that is not among `names`. */
export function describeUnknown(typed: string, names: readonly string[]): string {
  const advice = adviceOn(typed, names)
  return REMOVED_OPTIONS.has(typed) ? advice : `there is no such option; ${advice}`
}

function adviceOn(typed: string, names: readonly string[]): string {
  const removed = REMOVED_OPTIONS.get(typed)
  if (removed) return `this option no longer exists, because ${removed}; remove it`
  const meant = closestName(typed, names)
  if (meant) return `did you mean ${meant}?`
  return names.length <= MAX_LISTED_OPTIONS
    ? `the options are ${names.join(', ')}`
    : 'see docs/reference/options.md'
}
