import type { GameStack } from './stage.js'

export interface Difference {
  /** The item's name and the beginning of its data. */
  readonly item: string
  readonly expected: number
  readonly found: number
}

/**
 * Compares the items at the end with those at the start. Kinds are told apart by the game's own NBT, and not by the
 * keys of silo-mesh, so an item whose data has changed on its way counts as one lost and one duplicated.
 */
export function compare(
  expected: readonly GameStack[],
  found: readonly GameStack[],
): { lost: number; duplicated: number; differences: Difference[] } {
  const [before, after] = [countKinds(expected), countKinds(found)]
  const differences = [...new Set([...before.keys(), ...after.keys()])]
    .map((kind) => ({
      item: kind.slice(0, 120),
      expected: before.get(kind) ?? 0,
      found: after.get(kind) ?? 0,
    }))
    .filter((kind) => kind.expected !== kind.found)
  const sum = (sign: number) =>
    differences.reduce((all, kind) => all + Math.max(0, sign * (kind.found - kind.expected)), 0)
  return { lost: sum(-1), duplicated: sum(1), differences }
}

export function countItems(stacks: readonly GameStack[]): number {
  return stacks.reduce((sum, { count }) => sum + count, 0)
}

function countKinds(stacks: readonly GameStack[]): Map<string, number> {
  const kinds = new Map<string, number>()
  for (const { name, nbt, count } of stacks) {
    const kind = nbt ? `${name} ${JSON.stringify(nbt.value, sortFields)}` : name
    kinds.set(kind, (kinds.get(kind) ?? 0) + count)
  }
  return kinds
}

/** NBT gives no meaning to the order of a compound's fields. */
function sortFields(_name: string, value: unknown): unknown {
  if (typeof value !== 'object' || value === null || Array.isArray(value)) return value
  return Object.fromEntries(Object.entries(value).sort(([left], [right]) => (left < right ? -1 : 1)))
}
