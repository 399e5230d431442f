/** Not part of the node's own state: its environment, and what its program passed to it. */
const OUTSIDE: ReadonlySet<string> = new Set([
  'environment',
  'clock',
  'scheduler',
  'random',
  'network',
  'disk',
])

/**
 * Counts what an object keeps: the sizes of all lists, maps and sets reachable from it. The counts are grouped by class
 * and field. Contents of closures and private names (#) are not seen.
 */
export function census(root: object, rootName = ''): ReadonlyMap<string, number> {
  const sizes = new Map<string, number>()
  for (const { place, size } of collectionsOf(root, rootName))
    sizes.set(place, (sizes.get(place) ?? 0) + size)
  return sizes
}

/** The different matches of a pattern among the keys and texts of the same collections. */
export function mentions(root: object, pattern: RegExp): ReadonlyMap<string, ReadonlySet<string>> {
  const found = new Map<string, Set<string>>()
  for (const { collection, place } of collectionsOf(root, '')) {
    for (const entry of collection instanceof Map ? [...collection].flat() : collection) {
      const [match] = (typeof entry === 'string' && pattern.exec(entry)) || []
      if (match) found.set(place, (found.get(place) ?? new Set()).add(match))
    }
  }
  return found
}

function* collectionsOf(root: object, rootName: string) {
  const seen = new Set<object>()
  const waiting: { readonly value: object; readonly place: string }[] = [{ value: root, place: rootName }]
  const add = (value: unknown, place: string) => {
    if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value) || seen.has(value)) return
    seen.add(value)
    waiting.push({ value, place })
  }
  for (let next = waiting.pop(); next !== undefined; next = waiting.pop()) {
    const { place, value } = next
    if (value instanceof Map || value instanceof Set || Array.isArray(value)) {
      yield { place, collection: value, size: Array.isArray(value) ? value.length : value.size }
      for (const each of value instanceof Map ? value.values() : value) add(each, `${place}[]`)
      continue
    }
    const { name } = value.constructor ?? { name: '' }
    const owner = name === '' || name === 'Object' ? place : name
    for (const [field, each] of Object.entries(value)) if (!OUTSIDE.has(field)) add(each, `${owner}.${field}`)
  }
}
