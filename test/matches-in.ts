import { nonEmpty } from './non-empty.js'

/** The first group of each match in some texts, with the name of its text. It fails if the pattern finds nothing in any. */
export function matchesIn(
  names: Iterable<string>,
  read: (name: string) => string,
  pattern: RegExp,
): [name: string, found: string][] {
  return nonEmpty(
    [...names].flatMap((name) =>
      [...read(name).matchAll(pattern)].map(([whole, group]): [string, string] => [name, group ?? whole]),
    ),
  )
}
