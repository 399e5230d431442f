import { InvalidArgumentError } from '../../base/model/errors.js'
import type { StrongKeys } from '../group/strong-keys.js'
import type { KeyValue } from '../kv/key-value-store.js'

export const DEFAULT_PAGE_SIZE = 1_000
export const MAX_PAGE_SIZE = 10_000

/** Which page of a list to read. */
export interface PageOptions {
  /** The maximum number of entries, from 1 to 10,000. Default 1,000. */
  readonly limit?: number
  /** The `next` cursor of the previous page. Omit it for the first page. */
  readonly after?: string | undefined
}

/** One page of a list. */
export interface Page<T> {
  /** At most `limit` entries. */
  readonly entries: readonly T[]
  /** Revision of the strong keys that the page shows. */
  readonly revision: number
  /** The cursor to pass as `after` to get the next page, or undefined on the last page. */
  readonly next: string | undefined
}

/** @throws InvalidArgumentError */
export function checkPageOptions({ limit, after }: PageOptions): void {
  if (limit !== undefined && (!Number.isInteger(limit) || limit < 1 || limit > MAX_PAGE_SIZE)) {
    throw new InvalidArgumentError(`limit: a whole number of 1 to ${MAX_PAGE_SIZE} expected`)
  }
  if (after !== undefined && typeof after !== 'string')
    throw new InvalidArgumentError('after: a text expected')
}

/**
 * Reads one page of the keys under one or several prefixes, mapped through `read`. Keys for which it returns undefined
 * are skipped and do not count towards the limit. The cost depends on the keys visited, not on the number of strong keys. An
 * entry that changes between two pages may or may not be seen; no other entry is missed or repeated.
 */
export function readPage<T>(
  store: StrongKeys,
  prefixes: string | readonly string[],
  { limit = DEFAULT_PAGE_SIZE, after }: PageOptions,
  read: (entry: KeyValue) => T | undefined,
): Page<T> {
  const entries: T[] = []
  const { revision } = store
  let last = after
  for (;;) {
    // Fetch one extra entry to learn whether another page follows.
    const asked = limit - entries.length + 1
    const part = [prefixes]
      .flat()
      .flatMap((prefix) =>
        store
          .list(prefix, { limit: asked, ...(last !== undefined && { after: prefix + last }) })
          .map((entry) => ({ entry, name: entry.key.slice(prefix.length) })),
      )
      .sort((left, right) => (left.name < right.name ? -1 : 1))
      .slice(0, asked)
    for (const { entry, name } of part) {
      if (entries.length >= limit) return { entries, revision, next: last }
      const found = read(entry)
      last = name
      if (found !== undefined) entries.push(found)
    }
    if (part.length < asked) return { entries, revision, next: undefined }
  }
}
