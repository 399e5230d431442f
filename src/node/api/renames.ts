import { counterEntries } from '../../audit/core/survey.js'
import { ConflictError } from '../../base/model/errors.js'
import { idOfKey } from '../../base/model/items/item-names.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { restOf, type StrongOptions } from '../../consensus/group/strong-keys.js'
import { rewriteFilters } from '../../consensus/registry/renamed-filters.js'
import type { ItemRename, RenameOptions } from '../../consensus/registry/renames.js'
import { namespaceOf, slotsIn } from '../../durable/checkpoints/tally-cells.js'
import type { Quantity } from '../../state/model/rights.js'
import type { NodeCore } from '../node-core.js'
import { membersOf } from '../status/member-status.js'

/** Kinds of items that are looked at in one turn of the event loop. */
const KINDS_PER_TURN = 2_000
const OPTIONS = { timeoutMs: true, signal: true } as const

/**
 * `node.renames`: items that have another id now, because an update of the game renamed them. Their changes are strong
 * operations with the same errors as those of `Anchors`.
 */
export class Renames {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /**
   * Renames an item in all storages, whatever its data: `grass` becomes `short_grass`. From then on both ids mean the same
   * item, and quantities and rights under them add up. Each server moves what it holds to the new id, in the background.
   * The same call again changes nothing.
   *
   * If only a server that is away has items under the new id, they are merged even without `merge`. Transfers and
   * filters that name the old id go on matching. The audit, anchor metadata and the contents of boxes keep the id that
   * was stored. A retry with an `operationId` must use the id of its first attempt, and `itemScales` must name the id
   * that the program uses. An item is not renamed if its key would exceed 1,024 characters, and can have up to 32
   * former ids.
   * @throws ConflictError without `merge`, when this server sees items with the new id, or an earlier rename concerns one
   * of the ids; InvalidArgumentError; NotLoadedError without `merge`
   */
  async create(from: string, to: string, options: RenameOptions = {}): Promise<ItemRename> {
    requireKnownOptions('renames.create', options, { ...OPTIONS, merge: true })
    const { renames } = this.#core.registry
    const former = renames.inLowerCase(renames.idOf(from))
    const present = renames.inLowerCase(renames.idOf(to))
    const known = renames.list().find((rename) => rename.from === former)
    if (!options.merge && known?.to !== present) {
      const storage = await this.#storageWith((id) => renames.inLowerCase(id) === present)
      if (storage !== undefined)
        throw new ConflictError(
          `${storage} holds ${present} already; with merge, they become one kind of item`,
        )
    }
    return renames.write(former, present, options)
  }

  /** All renames as this server knows them, by former id. @throws NotLoadedError */
  list(): ItemRename[] {
    this.#core.requireLoaded()
    return this.#core.registry.renames.list()
  }

  /**
   * Ends a rename, which makes the former id a separate item again. Anything that a server outside the mesh still
   * holds under that id will reappear under it. Transfers whose filters rely on the former id get the new one first.
   * A pattern that matches only the former id is joined by one such as `*minecraft:short_grass`. If a list has no
   * space for that, the rename stays, and the error names the transfer. The game's own filters need the new id from
   * then on.
   * @throws ConflictError while items under the former id have yet to be moved, or while a member is unreachable or being retired;
   * NotFoundError, NotLoadedError
   */
  async delete(from: string, options: StrongOptions = {}): Promise<void> {
    requireKnownOptions('renames.delete', options, OPTIONS)
    const { renames } = this.#core.registry
    const former = renames.inLowerCase(renames.idOf(from))
    const rest = restOf(this.#core.environment.clock, options)
    await renames.require(former, rest())
    await this.#requireMoved(`the rename of ${former}`, (id) => renames.inLowerCase(id) === former)
    await rewriteFilters(this.#core.registry, former, rest)
    await renames.remove(former, rest())
  }

  /** Whether the mesh treats `DIAMOND_SWORD` as `diamond_sword`, as far as this server knows. @throws NotLoadedError */
  get mergesUpperCase(): boolean {
    this.#core.requireLoaded()
    return this.#core.registry.renames.mergesUpperCase
  }

  /**
   * Makes every id of the default namespace that is written entirely in upper case, like Bukkit's `DIAMOND_SWORD`, mean
   * its lower-case form on all servers. It works like a rename of each such id, so items that are already stored under
   * both spellings add up and cannot be separated again. Ids in mixed case are not affected. The call is idempotent.
   *
   * Neither are those that are part of an explicit rename.
   */
  async mergeUpperCase(options: StrongOptions = {}): Promise<void> {
    requireKnownOptions('renames.mergeUpperCase', options, OPTIONS)
    await this.#core.registry.renames.setMergesUpperCase(true, options)
  }

  /**
   * Ends `mergeUpperCase`, so that upper-case ids are separate items again. Merged items keep their lower-case ids.
   * @throws ConflictError while items under upper-case ids have yet to be moved, or while a member is unreachable
   */
  async separateUpperCase(options: StrongOptions = {}): Promise<void> {
    requireKnownOptions('renames.separateUpperCase', options, OPTIONS)
    const { parts, renames } = this.#core.registry
    const rest = restOf(this.#core.environment.clock, options)
    await parts.store.barrier(rest())
    if (!renames.mergesUpperCase) return
    await this.#requireMoved('the merging of upper-case ids', (id) => renames.inLowerCase(id) !== id)
    await rewriteFilters(this.#core.registry, null, rest)
    await renames.setMergesUpperCase(false, rest())
  }

  /** @throws ConflictError unless all servers are present and none holds anything under the former ids */
  async #requireMoved(what: string, isFormer: (id: string) => boolean): Promise<void> {
    const away = membersOf(this.#core).filter(
      ({ role, status }) => role !== 'observer' && status !== 'alive' && status !== 'left',
    )
    if (away.length > 0) {
      const servers = away.map(({ serverId }) => serverId).join(', ')
      throw new ConflictError(
        `${what} cannot end while these servers, which may hold such items, are away: ${servers}`,
      )
    }
    // Below zero, a withdrawal that was made under the former id is still to be settled there.
    const storage = await this.#storageWith(isFormer, (total) => total !== 0)
    if (storage !== undefined)
      throw new ConflictError(`${what} cannot end: some items in ${storage} have not been moved yet`)
    if (this.#isTallied(isFormer))
      throw new ConflictError(
        `${what} cannot end: the unsaved moves of a server are still recorded under that id. Try again, once any retirement has ended and all servers run 1.0`,
      )
  }

  /** A server that has stopped still has its undo log, and so needs no tally. */
  #isTallied(isFormer: (id: string) => boolean): boolean {
    const { view } = this.#core
    const stopped = membersOf(this.#core)
      .filter(({ serverId, status }) => status === 'left' && !view.hasDeparted(serverId))
      .map(({ replica }) => namespaceOf(replica))
    for (const partition of this.#core.partitions())
      for (const { tallies } of slotsIn(partition, (namespace) => !stopped.includes(namespace)))
        if (tallies.some(({ item }) => isFormer(idOfKey(item)))) return true
    return false
  }

  /**
   * Whether this server sees items that are stored under that id, with any data. For a former id that is false as soon as all
   * servers have moved what they hold.
   * @throws NotLoadedError
   */
  async isStored(id: string): Promise<boolean> {
    const wanted = this.#core.registry.renames.idOf(id)
    return (await this.#storageWith((each) => each === wanted)) !== undefined
  }

  /** Returns the id of a storage that holds a matching item id, with any data, or undefined if there is none. @throws NotLoadedError */
  async #storageWith(
    matches: (id: string) => boolean,
    counts = (total: Quantity) => total > 0,
  ): Promise<string | undefined> {
    this.#core.requireWorldsLoaded()
    let looked = 0
    for (const [{ table }, entry] of counterEntries(this.#core.partitions())) {
      if (counts(table.total(entry)) && matches(idOfKey(table.keyOf(entry))))
        return table.namespaceOf(entry).name
      if (++looked % KINDS_PER_TURN === 0) await nextTurn(this.#core.environment.scheduler)
    }
    return undefined
  }
}
