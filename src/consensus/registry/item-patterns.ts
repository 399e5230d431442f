import { InvalidArgumentError } from '../../base/model/errors.js'
import { inPresentNotation } from '../../base/model/items/former-notation.js'
import {
  DEFAULT_NAMESPACE,
  endOfItemId,
  hasOtherEncoding,
  matchesIdPattern,
} from '../../base/model/items/item-id.js'
import { canonicalItemKey, MAX_ITEM_KEY_LENGTH } from '../../base/model/items/item-key.js'
import type { ItemNames } from '../../base/model/items/item-names.js'

/**
 * Selects items: an item key, or a pattern of item ids in which `*` stands for any characters. A pattern without a
 * colon belongs to the default namespace unless it begins with `*`. A leading `!` excludes what the rest selects, and
 * a list of nothing but exclusions selects every other item.
 */
export type ItemPattern = string

export const MAX_ITEM_PATTERNS = 64
/** The total length of all patterns, in UTF-16 units. With the metadata it fits an event payload even as UTF-8. */
export const MAX_ITEM_PATTERNS_LENGTH = 8192

const PATTERN = /^([a-z0-9_.*-]*:[A-Za-z0-9_./*-]*|[A-Za-z0-9_./*-]*)$/
const EXCLUDES = '!'
/** Marks the other entries of a stored list that has exclusions. */
const INCLUDES = '+'

/**
 * The list in canonical form: sorted, without repetitions.
 * @throws InvalidArgumentError when empty, too long, or an entry is neither an item key nor a pattern
 */
export function checkItemPatterns(given: unknown, namespace?: string): readonly ItemPattern[] {
  if (!Array.isArray(given) || given.length === 0 || given.length > MAX_ITEM_PATTERNS) {
    throw new InvalidArgumentError(
      `items: a list of 1 to ${MAX_ITEM_PATTERNS} item keys or patterns expected`,
    )
  }
  const patterns = [...new Set(given.map((each) => checkItemPattern(each, namespace)))].sort()
  const length = patterns.reduce((sum, pattern) => sum + pattern.length, 0)
  if (length > MAX_ITEM_PATTERNS_LENGTH) {
    throw new InvalidArgumentError(
      `items: ${length} characters together, at most ${MAX_ITEM_PATTERNS_LENGTH}`,
    )
  }
  return Object.freeze(patterns)
}

function checkItemPattern(given: unknown, namespace = DEFAULT_NAMESPACE): ItemPattern {
  if (typeof given === 'string' && given.startsWith(EXCLUDES))
    return EXCLUDES + checkSelection(given.slice(1), namespace)
  return checkSelection(given, namespace)
}

function checkSelection(given: unknown, namespace: string): ItemPattern {
  if (typeof given !== 'string' || !isPattern(given)) return canonicalItemKey(given as string, namespace)
  const pattern = given.startsWith('*') || given.includes(':') ? given : `${namespace}:${given}`
  if (pattern.length <= MAX_ITEM_KEY_LENGTH && PATTERN.test(pattern)) return pattern.replace(/\*+/g, '*')
  throw new InvalidArgumentError(
    `items: ${JSON.stringify(given.slice(0, 64))} is no pattern of item ids; use letters, digits, _ . - / and *`,
  )
}

/**
 * A server that predates exclusions would ignore them and move the excluded items. Marking the other entries makes
 * such a server match nothing instead, so the transfer waits until a newer server owns it.
 */
export function patternsToWire(patterns: readonly ItemPattern[]): readonly string[] {
  if (!patterns.some(isExclusion)) return patterns
  return patterns.map((pattern) => (isExclusion(pattern) ? pattern : INCLUDES + pattern))
}

export function patternFromWire(stored: string): ItemPattern {
  return stored.startsWith(INCLUDES) ? stored.slice(1) : stored
}

/** The items that a list names by their keys, and whether it selects nothing else. */
export function namedItems(patterns: readonly ItemPattern[]): { keys: string[]; areAll: boolean } {
  const included = patterns.filter((pattern) => !isExclusion(pattern))
  const keys = included.filter((pattern) => !isPattern(pattern))
  return { keys, areAll: keys.length === included.length && (keys.length > 0 || patterns.length === 0) }
}

function isExclusion(pattern: ItemPattern): boolean {
  return pattern.startsWith(EXCLUDES)
}

/** An item may hold a `*` too, but only within its data or within quotes. */
function isPattern(text: string): boolean {
  const star = text.indexOf('*')
  return star >= 0 && !/["{[]/.test(text.slice(0, star))
}

/**
 * Whether a canonical item key is among them. A pattern is matched against the item's id and takes it with any
 * components; a key takes exactly that kind of item.
 */
export function matchesItem(patterns: readonly ItemPattern[], itemKey: string): boolean {
  return selects(patterns, [itemKey])
}

/** `keys` are the names of one item. An exclusion of any of them wins. */
function selects(patterns: readonly ItemPattern[], keys: readonly string[]): boolean {
  let isIncluded: boolean | undefined
  for (const pattern of patterns) {
    if (!isExclusion(pattern)) isIncluded ||= keys.some((key) => matchesOne(pattern, key))
    else if (keys.some((key) => matchesOne(pattern.slice(1), key))) return false
  }
  return isIncluded ?? patterns.length > 0
}

function matchesOne(pattern: ItemPattern, key: string): boolean {
  if (!isPattern(pattern)) return pattern === key || isRespelling(pattern, key)
  const id = key.slice(0, endOfItemId(key))
  // A key has an id with capitals in quotes, which a pattern with capitals does not spell out.
  return matchesIdPattern(pattern, id.endsWith('"') && /[A-Z]/.test(pattern) ? id.replaceAll('"', '') : id)
}

/** A transfer may have stored its key in an earlier notation than the storage's key, or the other way round. */
function isRespelling(pattern: string, key: string): boolean {
  const mayBeAlike =
    hasOtherEncoding(pattern) ||
    (pattern.endsWith('}') && key.startsWith(pattern.slice(0, pattern.indexOf('{') + 1)))
  return mayBeAlike && inPresentNotation(pattern) === inPresentNotation(key)
}

/** Like `matchesItem`, but also tries the item's former names, which a pattern may still use. */
export function matchesUnderAnyName(
  patterns: readonly ItemPattern[],
  itemKey: string,
  names: ItemNames,
): boolean {
  if (names.isEmpty) return matchesItem(patterns, itemKey)
  const current = names.current(itemKey)
  return selects(patterns, [current, ...names.former(current)])
}

/** The names of items on both sides of the end of a rename. */
export interface EndingNames {
  readonly before: ItemNames
  readonly after: ItemNames
  /** The ids that lose a former id. */
  readonly targets: readonly string[]
  /** The namespace in which upper-case ids cease to be merged, if any. */
  readonly separatedNamespace: string | undefined
}

/** Returns a list that selects after the end of a rename what the given one selects before it. */
export function patternsAfter(patterns: readonly ItemPattern[], ending: EndingNames): ItemPattern[] {
  const rewritten = patterns.flatMap((pattern) =>
    isExclusion(pattern)
      ? selectionsAfter(pattern.slice(1), ending).map((selection) => EXCLUDES + selection)
      : selectionsAfter(pattern, ending),
  )
  return [...new Set(rewritten)]
}

function selectionsAfter(selection: ItemPattern, ending: EndingNames): ItemPattern[] {
  const { after, before, separatedNamespace, targets } = ending
  if (!isPattern(selection)) {
    const current = before.current(selection)
    return [current === after.current(selection) ? selection : current]
  }
  const lost = targets.filter(
    (id) => matchesUnderAnyName([selection], id, before) && !matchesUnderAnyName([selection], id, after),
  )
  // Only a pattern selects an id with any data, and a star before the namespace matches the fewest other ids.
  const added = lost.map((id) => `*${id.replaceAll('"', '')}`)
  return [
    selection,
    ...added,
    ...(separatedNamespace === undefined ? [] : inLowerCase(selection, separatedNamespace)),
  ]
}

/** Returns the pattern for the lower-case forms of the upper-case ids that this one matches in a namespace, if any. */
function inLowerCase(pattern: ItemPattern, namespace: string): ItemPattern[] {
  const [name, space = '*'] = pattern.split(':').reverse() as [string, string?]
  const isInNamespace = space.includes('*') ? matchesIdPattern(space, namespace) : space === namespace
  const isUpperCase = /[A-Z]/.test(name) && !/[a-z]/.test(name)
  return isInNamespace && isUpperCase ? [`${namespace}:${name.toLowerCase()}`] : []
}
