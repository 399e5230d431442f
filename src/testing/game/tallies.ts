/**
 * A save's tally says which items have entered the game through it: its starter kit, and what the game has declared since. A crash
 * takes unsaved loot back, so the tally has to be stored atomically with the state. It travels beside the state in each write, and the
 * table takes it off again, so neither the game nor a reader of the store sees it.
 */

import { InvalidArgumentError } from '../../base/model/errors.js'
import type { SerialisedSave } from '../../save-stores/save-slot.js'
import { ItemSums } from './item-sums.js'
import type { Rewrite } from './uncounted-state.js'

const MAX_REWRITES = 256

export type SaveKind = 'player' | 'chunk'

/** Items are named by their canonical texts. */
export interface Tally {
  readonly kit: ItemSums
  readonly made: ItemSums
  /** The keys of the declarations that count only once. */
  readonly once: string[]
}

export interface TalliedSave {
  readonly id: string
  readonly json: string
  readonly tally: Tally
}

/** The stored saves of one kind. It lasts for one run. */
export class TalliedTable extends Map<string, SerialisedSave> {
  /** Deleting a save destroys its items on purpose, so it still counts. */
  readonly deleted: TalliedSave[] = []
  /** The first writes that have replaced a save. */
  readonly rewrites: Rewrite[] = []
  private readonly tallies = new Map<string, { kit: []; made: []; once: string[] }>()

  override set(id: string, { json, mark }: SerialisedSave): this {
    const envelope = JSON.parse(json)
    const { game, siloMeshTally } = envelope?.state ?? {}
    if (siloMeshTally === undefined) return super.set(id, { json, mark })
    this.tallies.set(id, siloMeshTally)
    const [before, after] = [this.get(id)?.json, JSON.stringify({ ...envelope, state: game })]
    if (before !== undefined && before !== after && this.rewrites.length < MAX_REWRITES)
      this.rewrites.push({ id, before, after })
    return super.set(id, { json: after, mark })
  }

  override delete(id: string): boolean {
    this.deleted.push(...this.saves().filter((save) => save.id === id))
    this.tallies.delete(id)
    return super.delete(id)
  }

  tallyOf(id: string): Tally {
    const { kit = [], made = [], once = [] } = this.tallies.get(id) ?? {}
    return { kit: new ItemSums(kit), made: new ItemSums(made), once: [...once] }
  }

  saves(): TalliedSave[] {
    return [...this].map(([id, { json }]) => ({ id, json, tally: this.tallyOf(id) }))
  }
}

export class Tallies {
  readonly tables: Readonly<Record<SaveKind, TalliedTable>> = {
    player: new TalliedTable(),
    chunk: new TalliedTable(),
  }
  private readonly ofStates = new WeakMap<object, Tally>()

  /** If the stored save has changed since this state was read, the session's first write fails, and takes this tally with it. */
  loaded(kind: SaveKind, id: string, state: object, kit: ItemSums | undefined): void {
    this.ofStates.set(state, kit ? { kit, made: new ItemSums(), once: [] } : this.tables[kind].tallyOf(id))
  }

  snapshotOf(state: object): unknown {
    return { game: state, siloMeshTally: this.ofStates.get(state) }
  }

  /** @throws InvalidArgumentError */
  declare(state: unknown, items: ItemSums, once: string | undefined): void {
    const tally = this.ofStates.get(state as object)
    if (!tally)
      throw new InvalidArgumentError(
        'made: pass what logIn or loadChunk has returned, as in made(me, { coin: 5 })',
      )
    if (once !== undefined && tally.once.includes(once)) return
    if (once !== undefined) tally.once.push(once)
    tally.made.add(items)
  }
}
