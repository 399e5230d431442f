/**
 * The rule of the session option `onlyMeshStore`: a mesh has one store for its players and one for its worlds, and no other mesh
 * uses them. The first such login chooses the store, under `save-store/chosen/<player or world>` in the strong store, and then
 * writes the mesh's name into it. A store that has a name and is not chosen here therefore belongs to another mesh, even if that
 * has the same name, as a staging network or a mesh before its wipe may.
 */

import { NoQuorumError, SaveCallbackError, SaveStoreForeignError } from '../../base/model/errors.js'
import { lineageOf } from '../../base/model/store-identity.js'
import type { Environment } from '../../base/ports/environment.js'
import type { StrongOptions, StrongStore } from '../../consensus/group/strong-store.js'
import { change } from '../../consensus/registry/attempts.js'
import { putText, remove, text, unchanged } from '../../consensus/registry/values.js'
import { REMEDY_OF_REHEARSAL, type StoreRefusal } from './core/store-refusals.js'
import type { OpenedStore, SaveKind } from './core/store-uses.js'
import type { KnownStores } from './known-stores.js'

const CHOSEN_PREFIX = 'save-store/chosen/'
/** How long a load waits for a majority once an earlier one has waited in vain. */
const MAJORITY_MS = 1_000

export interface MeshStoreParts {
  readonly clusterId: string
  readonly environment: Pick<Environment, 'clock'>
  readonly store: StrongStore
  /** Whether this server has a strong store, or is about to found one. */
  readonly expectsGroup: () => boolean
  /** Whether this server has never been part of its mesh before this start. */
  readonly isNew: boolean
}

type Identified = OpenedStore & { readonly identity: string }
interface Choice {
  /** Why the store cannot be the mesh's. */
  readonly objection?: string | undefined
  /** Whether this call has made the choice. */
  readonly isOwn?: boolean
}
type Wait = Required<StrongOptions>

export class MeshStore {
  /** By kind, why the latest login was refused. One that is admitted clears it. */
  readonly refusals = new Map<SaveKind, StoreRefusal>()
  /** By kind, the chosen store that this process has seen with the name of a mesh. */
  private readonly claimed = new Map<SaveKind, string>()
  /** The verdicts under way, by kind and store. Each belongs to a load. */
  private readonly judging = new Map<string, Promise<string | undefined>>()
  private lacksMajority = false

  constructor(
    private readonly parts: MeshStoreParts,
    private readonly known: Pick<KnownStores, 'isRehearsal' | 'list' | 'restored'>,
  ) {}

  /** A store without an identity cannot be told from any other, and is admitted. @throws SaveStoreForeignError, SaveCallbackError */
  async admit(holds: SaveKind, opened: OpenedStore, wait: Wait): Promise<void> {
    if (opened.identity === undefined || !this.parts.expectsGroup()) return
    const store = opened as Identified
    const objection = await this.judgeOnce(holds, store, wait)
    if (objection !== undefined) {
      const what = holds === 'player' ? 'players' : 'chunks'
      const message = `this server loads no ${what} from ${store.place}, because ${objection}`
      const remedy = this.known.isRehearsal
        ? REMEDY_OF_REHEARSAL
        : `Correct where it keeps its saves. To move the mesh to this store on purpose, make sure that no other mesh uses it any more, and run \`silo-mesh saves use-store ${store.identity} --for ${what}\`.`
      this.refusals.set(holds, { message, remedy })
      throw new SaveStoreForeignError(`${message}. ${remedy}`)
    }
    this.refusals.delete(holds)
  }

  /** Loads that overlap share one verdict, or they would rely on a choice that is yet to be withdrawn. */
  private async judgeOnce(holds: SaveKind, store: Identified, wait: Wait): Promise<string | undefined> {
    const key = `${holds} ${store.identity}`
    for (let pending = this.judging.get(key); pending; pending = this.judging.get(key)) {
      // An error belongs to the load that began the attempt, which may just have been aborted.
      const [outcome] = await Promise.allSettled([pending])
      if (outcome.status === 'fulfilled') return outcome.value
    }
    const judging = this.judge(holds, store, wait).finally(() => this.judging.delete(key))
    this.judging.set(key, judging)
    return judging
  }

  /** Chooses the store if there is no choice yet, and writes the mesh's name into it. Returns why it is refused, if so. */
  private async judge(holds: SaveKind, store: Identified, wait: Wait): Promise<string | undefined> {
    const { clusterId } = this.parts
    const choice = this.isChosen(holds, store.identity) ? {} : await this.choose(holds, store, wait)
    if (!this.isChosen(holds, store.identity) || this.claimed.get(holds) === store.identity)
      return choice.objection
    const key = CHOSEN_PREFIX + holds
    const withdrawal = { comparisons: [unchanged(this.parts.store, key)], success: [remove(key)] }
    const mesh = (await this.meshOf(store, clusterId, wait)) ?? clusterId
    // Another mesh has been quicker with a fresh store. An operator's choice stands, whatever name the store has.
    if (mesh !== clusterId && choice.isOwn) {
      await this.parts.store.transact(withdrawal, wait)
      return `that store belongs to the mesh ${mesh}`
    }
    this.claimed.set(holds, store.identity)
    return undefined
  }

  /** An operator's decision, which no objection stops. @throws as a strong write */
  async chooseAnyway(holds: SaveKind, identity: string, options: StrongOptions): Promise<void> {
    await this.parts.store.transact({ success: [putText(CHOSEN_PREFIX + holds, identity)] }, options)
  }

  /** A restore's copy takes the place of the chosen store, in the restored mesh alone. */
  private isChosen(holds: SaveKind, identity: string): boolean {
    const chosen = this.chosen(holds)
    if (chosen === undefined || lineageOf(chosen) !== lineageOf(identity)) return false
    return chosen === identity || this.known.restored.includes(identity)
  }

  private chosen(holds: SaveKind): string | undefined {
    const stored = this.parts.store.get(CHOSEN_PREFIX + holds)
    return stored && text(stored.value)
  }

  private async choose(holds: SaveKind, store: Identified, wait: Wait): Promise<Choice> {
    const { clusterId, isNew } = this.parts
    const key = CHOSEN_PREFIX + holds
    // The name is read first, so that a peer which has just written it has its choice in the strong store.
    const mesh = await this.meshOf(store, undefined, wait)
    let objection: string | undefined
    try {
      const timeoutMs = this.lacksMajority ? Math.min(wait.timeoutMs, MAJORITY_MS) : wait.timeoutMs
      await this.parts.store.barrier({ ...wait, timeoutMs })
      this.lacksMajority = false
      const committed = await change(this.parts, 'the choice of a store', wait, () => {
        objection = this.objectionTo(holds, store, mesh)
        if (objection !== undefined || this.isChosen(holds, store.identity)) return undefined
        return { comparisons: [unchanged(this.parts.store, key)], operations: [putText(key, store.identity)] }
      })
      return { objection, isOwn: committed !== undefined }
    } catch (error) {
      if (!(error instanceof NoQuorumError)) throw error
      if (isNew)
        throw new SaveCallbackError(
          `this new server cannot tell whether ${store.place} is that of its mesh until a majority of the keepers answers; try again`,
          { cause: error },
        )
      this.lacksMajority = true
      // A guess: a server that was in the mesh before plays on through a split, unless what it knows speaks against the store.
      return { objection: this.objectionTo(holds, store, mesh === clusterId ? undefined : mesh) }
    }
  }

  private objectionTo(holds: SaveKind, store: Identified, mesh: string | undefined): string | undefined {
    if (this.isChosen(holds, store.identity)) return undefined
    const chosen = this.chosen(holds)
    const others = this.known.list().filter((each) => each.identity && each.holds.includes(holds))
    const describe = (identity: string) => others.find(({ id }) => id === identity)?.place ?? 'another store'
    if (chosen !== undefined) {
      const kept = `its mesh keeps them in ${describe(chosen)} (${chosen})`
      if (mesh === undefined) return kept
      return mesh === this.parts.clusterId
        ? `that store belongs to another mesh of the same name, or is a former one of this mesh, and ${kept}`
        : `that store belongs to the mesh ${mesh}, and ${kept}`
    }
    if (mesh !== undefined)
      return `that store belongs to ${mesh === this.parts.clusterId ? 'another mesh of the same name, or to this one before its data directories were emptied' : `the mesh ${mesh}`}`
    // Servers that were assembled by hand choose nothing, but the mesh knows their stores.
    if (others.length === 0 || store.hasFormer || others.some(({ id }) => id === store.identity))
      return undefined
    const [{ id, place, servers }] = others as [(typeof others)[0]]
    return `${servers.join(', ')} keep them in ${place} (${id})`
  }

  private async meshOf(
    store: OpenedStore,
    claim: string | undefined,
    { signal }: Wait,
  ): Promise<string | undefined> {
    try {
      return await store.meshOf?.(claim, signal)
    } catch (cause) {
      throw new SaveCallbackError(`${store.place} is out of reach: ${String(cause)}; try again`, { cause })
    }
  }
}
