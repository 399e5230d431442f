/**
 * Finds the fields of saves that change although no counted item does, such as gold beside the bag. A container may keep its items in any
 * shape, so this asks the game: it takes one change back in a copy of the save, and counts the items again.
 */

import type { SaveKind } from './tallies.js'

/** How often one run tries a field that has not been counted so far. */
const TRIES_A_FIELD = 3
/** The most fields of either sort that are remembered. Unique items as keys make countless ones. */
const MAX_FIELDS = 20_000

type Key = string | number
type Json = Record<Key, unknown>

/** Two successive versions of a stored save. */
export interface Rewrite {
  readonly id: string
  readonly before: string
  readonly after: string
}

/** Fields are named by their kind of save and their keys, without the indexes of lists, as in `player.mail.gold`. */
export class UncountedState {
  /** Each of these fields holds something that is counted. */
  private readonly counted = new Set<string>()
  private readonly suspects = new Map<string, string[]>()

  /** @param countOf describes the items in a stored save, and may throw for one that is malformed */
  learn(kind: SaveKind, rewrites: readonly Rewrite[], countOf: (id: string, json: string) => string): void {
    const tries = new Map<string, number>()
    for (const { after, before, id } of rewrites)
      for (const [path, former] of changesBetween(JSON.parse(before).state, JSON.parse(after).state)) {
        const keys = [kind, ...path.filter((key) => typeof key === 'string')]
        const field = keys.join('.')
        if (this.counted.has(field) || (tries.get(field) ?? 0) >= TRIES_A_FIELD) continue
        tries.set(field, (tries.get(field) ?? 0) + 1)
        try {
          this.note(keys, countOf(id, reverted(after, path, former)) !== countOf(id, after))
        } catch {
          // Half a change may be no valid state, which shows nothing either way.
        }
      }
  }

  /** Names the outermost fields in which nothing is counted, apart from those that contain one of `notItems`. */
  fields(notItems: readonly string[]): string[] {
    const named = [...this.suspects]
      .filter(([field]) => !this.counted.has(field))
      .filter(([field]) => !notItems.some((name) => `.${field}.`.includes(`.${name}.`)))
      .map(([field, keys]) => prefixesOf(keys).find((prefix) => !this.counted.has(prefix)) ?? field)
    return [...new Set(named)].sort()
  }

  private note(keys: string[], isCounted: boolean): void {
    // Without room for the proof that a field is counted, it must not become a suspect either.
    if (this.counted.size >= MAX_FIELDS) return
    if (isCounted) for (const field of [keys[0]!, ...prefixesOf(keys)]) this.counted.add(field)
    else if (this.suspects.size < MAX_FIELDS) this.suspects.set(keys.join('.'), keys)
  }
}

/** From the first key after the kind of save inwards. */
function prefixesOf(keys: readonly string[]): string[] {
  return keys.slice(1).map((_, index) => keys.slice(0, index + 2).join('.'))
}

const isObject = (value: unknown): value is Json => typeof value === 'object' && value !== null

/** Flags, zeros and empty collections are no items. */
function isNothing(value: unknown): boolean {
  return isObject(value) ? Object.values(value).every(isNothing) : !value || value === true
}

function* changesBetween(before: unknown, after: unknown, path: Key[] = []): Generator<[Key[], unknown]> {
  if (isObject(before) && isObject(after) && Array.isArray(before) === Array.isArray(after)) {
    for (const key of new Set([...Object.keys(before), ...Object.keys(after)]))
      yield* changesBetween(before[key], after[key], [...path, Array.isArray(after) ? Number(key) : key])
  } else if (before !== after && !(isNothing(before) && isNothing(after))) yield [path, before]
}

function reverted(json: string, path: readonly Key[], former: unknown): string {
  const envelope = JSON.parse(json)
  const keys = ['state', ...path]
  const last = keys.pop()!
  const parent = keys.reduce((value, key) => value[key], envelope)
  if (Array.isArray(parent)) parent.splice(Number(last), 1, ...(former === undefined ? [] : [former]))
  else parent[last] = former
  return JSON.stringify(envelope)
}
