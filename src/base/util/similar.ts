import { distance } from 'fastest-levenshtein'

const simplified = (name: string) => name.toLowerCase().replace(/[\s_-]/g, '')

/** Whether one name may be a typo of the other. Case and separators do not count. */
export function isSimilar(typed: string, name: string): boolean {
  return typoDistance(typed, name) <= (typed.length > 4 ? 2 : 1)
}

/** The name that was most likely meant, if any is close. */
export function closestName(typed: string, names: readonly string[]): string | undefined {
  return names
    .filter((name) => isSimilar(typed, name))
    .sort((left, right) => typoDistance(typed, left) - typoDistance(typed, right))[0]
}

function typoDistance(typed: string, name: string): number {
  return distance(simplified(typed), simplified(name))
}
