import { InvalidArgumentError } from '../errors.js'
import type { ItemCompound } from './item-value.js'

const SHORT_NAME = /^(!?)([a-z0-9_./-]+)$/
const MINECRAFT = /^(!?)minecraft:(?=.)/

/**
 * Drops the optional namespace from the names of the game's own components, so that `minecraft:damage` becomes `damage`.
 * @throws InvalidArgumentError if both spellings of a name are present
 */
export function withShortNames<T>(components: Readonly<Record<string, T>>): Readonly<Record<string, T>> {
  const names = Object.keys(components)
  if (!names.some((name) => MINECRAFT.test(name))) return components
  const short: Record<string, T> = Object.create(null)
  for (const name of names) {
    const own = shortName(name)
    if (own in short)
      throw new InvalidArgumentError(`item data: ${own} and minecraft:${own} are the same name`)
    short[own] = components[name]!
  }
  return short
}

/** Puts `minecraft:` before every name that could be one of the game's own components, as the game saves them. */
export function withLongNames(components: ItemCompound): ItemCompound {
  const entries = Object.entries(components)
  return Object.fromEntries(
    entries.map(([name, value]) => [name.replace(SHORT_NAME, '$1minecraft:$2'), value]),
  )
}

export function shortName(name: string): string {
  return name.replace(MINECRAFT, '$1')
}
