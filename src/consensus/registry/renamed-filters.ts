/** A filter that names a former id matches the item only while the rename lasts, so it is rewritten before that ends. */
import { ConflictError, InvalidArgumentError, NotFoundError } from '../../base/model/errors.js'
import { RenamedIds } from '../../base/model/items/item-names.js'
import type { StrongOptions } from '../group/strong-keys.js'
import { MAX_ATTEMPTS } from './attempts.js'
import { type EndingNames, patternsAfter } from './item-patterns.js'
import type { Registry } from './registry.js'
import { readUpperCaseNamespace } from './renames.js'

/**
 * Makes all transfers independent of the rename of `from`, or of the merging of upper-case ids if that is null. A rewritten
 * filter selects the same items under the rename, so an interruption does no harm.
 * @throws ConflictError if a filter cannot take the new id, and as each change of anchors
 */
export async function rewriteFilters(
  registry: Registry,
  from: string | null,
  rest: () => StrongOptions,
): Promise<void> {
  // The last pass finds nothing to do, which covers the transfers that were changed during the earlier ones.
  for (let pass = 0; pass < MAX_ATTEMPTS; pass++) {
    const ending = endingOf(registry, from)
    const outdated =
      (await rewriteAll(registry.transfers, ending, rest)) +
      (await rewriteAll(registry.containerTransfers, ending, rest))
    if (outdated === 0) return
  }
  throw new ConflictError('the rename cannot end while the game keeps writing filters with the former id')
}

function endingOf({ names, parts, renames }: Registry, from: string | null): EndingNames {
  const all = renames.list()
  const merged = readUpperCaseNamespace(parts.store)
  const after = new RenamedIds()
  after.replace(
    all.filter((rename) => rename.from !== from),
    from === null ? undefined : merged,
  )
  const targets = all.filter((rename) => rename.from === from).map(({ to }) => to)
  return { before: names, after, targets, separatedNamespace: from === null ? merged : undefined }
}

/** Returns how many filters were outdated. */
async function rewriteAll(
  transfers: Registry['transfers' | 'containerTransfers'],
  ending: EndingNames,
  rest: () => StrongOptions,
): Promise<number> {
  let outdated = 0
  let after: string | undefined
  do {
    const page = await transfers.list({ ...rest(), after, linearizable: true })
    for (const { id, items: stored, version } of page.entries) {
      const items = patternsAfter(stored, ending)
      if (items.length === stored.length && items.every((pattern) => stored.includes(pattern))) continue
      outdated += 1
      try {
        await transfers.update(id, { items }, { ...rest(), expectedVersion: version })
      } catch (error) {
        if (error instanceof InvalidArgumentError)
          throw new ConflictError(
            `the rename cannot end, because the filter of transfer ${id} cannot take the new id (${error.message}); change that filter first`,
            { cause: error },
          )
        // The next pass sees what a concurrent update or deletion has left.
        if (!(error instanceof ConflictError || error instanceof NotFoundError)) throw error
      }
    }
    after = page.next
  } while (after !== undefined)
  return outdated
}
