/** Describes an observed effect of a fault, or returns nothing if the count is zero. */
export function seen(count: number, what: string): string[] {
  return count > 0 ? [`${Math.round(count).toLocaleString('en')} ${what}`] : []
}

export function list(names: readonly string[]): string {
  return names.length < 2 ? names.join('') : `${names.slice(0, -1).join(', ')} and ${names.at(-1)}`
}

/** `s1 is`, or `s1 and s2 are`. */
export function theyAre(names: readonly string[]): string {
  return `${list(names)} ${names.length === 1 ? 'is' : 'are'}`
}

export function sum(counts: readonly number[]): number {
  return counts.reduce((before, count) => before + count, 0)
}
