import { endOfItemId } from './item-id.js'
import { MAX_ITEM_KEY_LENGTH } from './item-key.js'

/** Maps between the keys of a kind of item that has been renamed. */
export interface ItemNames {
  /** True if every item has only one name. */
  readonly isEmpty: boolean
  /**
   * The names by which items may be converted. They are empty while some of these renames may have been ended, so that each item
   * moves under the id that it has, as on a server that has yet to hear of a rename.
   */
  readonly confirmed: ItemNames
  /** Changes whenever the names do. */
  readonly revision: number
  /** Returns the key under which the item is counted now. */
  current(key: string): string
  /** Returns the other keys under which the item with this current key may be stored. */
  former(key: string): readonly string[]
}

/** A rename that an operator has ended. Since then, its former id means another item. */
export interface EndedRename {
  readonly endedAtMs: number
  /** Holds only this rename. */
  readonly names: ItemNames
}

const NONE: readonly string[] = []
/** The part of a canonical id after the colon, for names like Bukkit's materials and for their lower-case forms. */
const UPPER_CASE = /^"([0-9_]*[A-Z][A-Z0-9_]*)"$/
const LOWER_CASE = /^[0-9_]*[a-z][a-z0-9_]*$/

/**
 * The renames of the mesh as this server knows them. The strong keys ensure that an id has at most one new id, and
 * that no new id is itself renamed. A rename keeps the item's data.
 *
 * A mesh may also merge upper-case ids, which acts as a rename of every id like `DIAMOND_SWORD` in one namespace to its
 * lower-case form. An upper-case id that takes part in an explicit rename is exempt, so that the two cannot form a cycle.
 */
export class RenamedIds implements ItemNames {
  /** The reverse of `sources`, which changes with it. */
  private readonly targets = new Map<string, string>()
  /** The former ids of each renamed item. There are at most `MAX_RENAMES`, each until an operator ends it. */
  private readonly sources = new Map<string, string[]>()
  /** The namespace, with its colon, in which upper-case ids are merged. */
  private mergedPrefix: string | undefined
  revision = 0
  private areCurrent = true

  get confirmed(): ItemNames {
    return this.areInDoubt ? NO_RENAMES : this
  }

  get areInDoubt(): boolean {
    return !this.areCurrent && !this.isEmpty
  }

  /** Says whether the copy of the strong keys from which the renames are read is known to be current. */
  setCurrent(areCurrent: boolean): void {
    this.areCurrent = areCurrent
    if (!this.isEmpty) this.revision += 1
  }

  get isEmpty(): boolean {
    return this.targets.size === 0 && this.mergedPrefix === undefined
  }

  /** Replaces all renames. `upperCaseNamespace` is given if the mesh merges upper-case ids. */
  replace(
    renames: Iterable<{ readonly from: string; readonly to: string }>,
    upperCaseNamespace?: string,
  ): void {
    this.mergedPrefix = upperCaseNamespace === undefined ? undefined : `${upperCaseNamespace}:`
    this.revision += 1
    this.targets.clear()
    this.sources.clear()
    // A stored rename may have its accents decomposed, and holds for the composed id too.
    for (const { from, to } of renames)
      for (const source of [from, from.normalize('NFC')]) this.add(source, to.normalize('NFC'))
  }

  private add(from: string, to: string): void {
    if (from === to || this.targets.has(from)) return
    this.targets.set(from, to)
    const sources = this.sources.get(to)
    if (sources) sources.push(from)
    else this.sources.set(to, [from])
  }

  current(key: string): string {
    if (this.isEmpty) return key
    const id = idOfKey(key)
    const lower = this.inLowerCase(id)
    const target = this.targets.get(lower) ?? lower
    // A key that would be too long under the new id keeps the old one.
    if (target === id || target.length + key.length - id.length > MAX_ITEM_KEY_LENGTH) return key
    return target + key.slice(id.length)
  }

  former(key: string): readonly string[] {
    if (this.isEmpty) return NONE
    const id = idOfKey(key)
    const renamed = this.sources.get(id) ?? NONE
    const isCurrent = !this.targets.has(id)
    const upper =
      isCurrent && this.mergedPrefix ? [id, ...renamed].flatMap((each) => this.inUpperCase(each)) : NONE
    if (renamed.length + upper.length === 0) return NONE
    return [...renamed, ...upper].map((source) => source + key.slice(id.length))
  }

  /** Returns the lower-case id into which the mesh merges this id, or the id itself if it is not merged. */
  inLowerCase(id: string): string {
    const prefix = this.mergedPrefix
    if (prefix === undefined || !id.endsWith('"') || !id.startsWith(prefix)) return id
    const name = UPPER_CASE.exec(id.slice(prefix.length))?.[1]
    if (name === undefined || this.targets.has(id) || this.sources.has(id)) return id
    return prefix + name.toLowerCase()
  }

  /** Returns the upper-case id that is merged into this id, if there is one. */
  private inUpperCase(id: string): readonly string[] {
    const colon = id.indexOf(':') + 1
    const name = id.slice(colon)
    if (!LOWER_CASE.test(name)) return NONE
    const upper = `${id.slice(0, colon)}"${name.toUpperCase()}"`
    return this.inLowerCase(upper) === id ? [upper] : NONE
  }
}

const NO_RENAMES: ItemNames = new RenamedIds()

/** Returns the id in a key, or '' if this version cannot parse the key. */
export function idOfKey(key: string): string {
  try {
    return key.slice(0, endOfItemId(key))
  } catch {
    return ''
  }
}
