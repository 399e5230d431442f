import { ConflictError, InvalidArgumentError } from '../../base/model/errors.js'

/** The most renames that a mesh keeps. Every server re-reads all of them on each change. */
export const MAX_RENAMES = 4_096
/** The most former ids per item. Each read of the item looks under all of them. */
export const MAX_FORMER_IDS = 32

/** The changes that a new rename makes to the set of renames. */
export interface RenamePlan {
  /** The mappings from former to current id that must be written. */
  readonly put: readonly (readonly [from: string, to: string])[]
  /** The ids whose rename is removed, because they are current names again. */
  readonly remove: readonly string[]
}

/**
 * Plans how to add a rename to the existing ones, or returns undefined if it already exists. The result has no
 * chains: every former id maps directly to the current id.
 * @throws InvalidArgumentError, ConflictError
 */
export function planRename(
  renames: ReadonlyMap<string, string>,
  from: string,
  to: string,
  merge: boolean,
): RenamePlan | undefined {
  if (from === to) throw new InvalidArgumentError(`${from} has that name already`)
  const before = renames.get(from)
  if (before === to) return undefined
  // The items of `from` have already been merged into another id and cannot be separated again.
  if (before !== undefined)
    throw new ConflictError(`${from} was renamed to ${before}: rename that, or end that rename first`)
  const next = renames.get(to)
  const sources = [...renames].flatMap(([source, target]) => (target === from ? [source] : []))
  if (!merge && next !== undefined)
    throw new ConflictError(`${to} was renamed to ${next}; with merge, the later rename counts`)
  if (!merge && sources.length > 0)
    throw new ConflictError(
      `${from} is the new name of ${sources.join(', ')}; with merge, they become ${to} too`,
    )
  const isBack = next === from
  const target = isBack ? to : (next ?? to)
  const put = [from, ...sources.filter((source) => source !== to)].map((source) => [source, target] as const)
  requireRoom(renames, put, target)
  return { put, remove: isBack ? [to] : [] }
}

function requireRoom(renames: ReadonlyMap<string, string>, put: RenamePlan['put'], target: string): void {
  const after = new Map([...renames, ...put])
  if (after.size > MAX_RENAMES)
    throw new ConflictError(`${MAX_RENAMES} renames are kept at most: end one first`)
  const former = [...after.values()].filter((each) => each === target).length
  if (former > MAX_FORMER_IDS)
    throw new ConflictError(`${target} has ${MAX_FORMER_IDS} former names, which is the most: end one first`)
}
