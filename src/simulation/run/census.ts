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
      const size = Array.isArray(value) ? value.length : value.size
      sizes.set(place, (sizes.get(place) ?? 0) + size)
      for (const each of value instanceof Map ? value.values() : value) add(each, `${place}[]`)
      continue
    }
    const { name } = value.constructor ?? { name: '' }
    const owner = name === '' || name === 'Object' ? place : name
    for (const [field, each] of Object.entries(value)) if (!OUTSIDE.has(field)) add(each, `${owner}.${field}`)
  }
  return sizes
}
