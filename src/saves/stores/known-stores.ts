/**
 * The mesh's memory of the stores that hold its saves, in the strong keys:
 *
 *     save-store/use/<server>/<player or world>/<store and place>   a `StoreUse`, as JSON
 *     save-store/restored/<lineage>                                 the identities that the latest restore has given, a line each
 *     save-store/rehearsal                                          present if that restore was a rehearsal
 *     save-store/chosen/<player or world>                           the identity of the store of `onlyMeshStore`
 *     save-store/seal/<player or world>                             that identity and the seal of an operator's choice, with a space between
 *     save-store/former/<lineage>                                   present if an operator lets saves be carried over from that store
 *
 * A store has a random *identity*, whose first half, the *lineage*, survives a restore. A *seal* is a token that an
 * operator's choice leaves in one copy of a store. A *rehearsal* is a trial restore apart from the live mesh.
 *
 * A login never waits for its record, because players must be able to log in without a majority.
 */

import { InvalidArgumentError, NoQuorumError, NotFoundError, SiloMeshError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import { isReplaced, isStoreIdentity, lineageOf } from '../../base/model/store-identity.js'
import type { Environment } from '../../base/ports/environment.js'
import { contentHash } from '../../base/util/content-hash.js'
import { pause } from '../../base/util/deadline.js'
import type { StrongKeys, StrongOptions } from '../../consensus/group/strong-keys.js'
import type { Operation } from '../../consensus/kv/commands.js'
import { change } from '../../consensus/registry/attempts.js'
import { putText, remove, text, unchanged } from '../../consensus/registry/values.js'
import type { StoreChoice } from '../core/store-admission.js'
import { findUnopened, isOfOtherRestore, type StoreMemory } from '../core/store-refusals.js'
import {
  groupsOfPlayers,
  idOfStore,
  type KnownStore,
  type SaveKind,
  type StoreGroup,
  type StoreLabel,
  type StoreUse,
  storesOf,
} from '../core/store-uses.js'

/**
 * A link's hello names this feature to tell a new server that its logins must wait for the strong keys, which refuse
 * some stores.
 */
export const REPLACED_STORES_FEATURE = 'replaced-stores'
/** The most records of one server. Its further stores share one record, which no backup can check. */
export const MAX_USES_OF_SERVER = 64
const GAMES_OWN_STORE: StoreLabel = { place: "a store of the game's own" }
export const REMOTE_STORE: StoreLabel = { place: 'the store of a game in another process' }
const FURTHER_STORES: StoreLabel = { place: `the stores beyond the first ${MAX_USES_OF_SERVER} of a server` }

const PREFIX = 'save-store/'
const USE_PREFIX = `${PREFIX}use/`
const RESTORED_PREFIX = `${PREFIX}restored/`
const CHOSEN_PREFIX = `${PREFIX}chosen/`
const SEAL_PREFIX = `${PREFIX}seal/`
const FORMER_PREFIX = `${PREFIX}former/`
const REHEARSAL_KEY = `${PREFIX}rehearsal`
const MAX_PLACE_LENGTH = 500
/** Well below the most operations that a transaction may have. */
const KEYS_AT_ONCE = 32
const RETRY_MS = 1_000

export interface KnownStoresParts {
  readonly store: StrongKeys
  readonly serverId: string
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly replica: () => string
  readonly instanceId: string
  readonly hasLeft: (use: Pick<StoreUse, 'replica' | 'serverId'>) => boolean
  /** Whether this server can write strong keys. */
  readonly canWrite: () => boolean
  readonly isStopping: () => boolean
  /** Whether this server's directory was restored as a rehearsal. */
  readonly isRehearsal: boolean
}

export class KnownStores {
  /** This server's records that have yet to be written, by key. They count towards `MAX_USES_OF_SERVER`. */
  private readonly unwritten = new Map<string, StoreUse>()
  private isWriting = false
  private onChange: (() => void) | undefined

  constructor(private readonly parts: KnownStoresParts) {}

  /** The identities that restores have given. Every other store of their lineages is refused. */
  get restored(): string[] {
    return this.parts.store.list(RESTORED_PREFIX).flatMap(({ value }) => text(value).split('\n'))
  }

  /** Also true on the servers that have joined a rehearsal. */
  get isRehearsal(): boolean {
    return this.parts.isRehearsal || this.parts.store.get(REHEARSAL_KEY) !== undefined
  }

  get memory(): StoreMemory {
    const { isRehearsal, restored } = this
    return { restored, recorded: this.storedUses(), unwritten: [...this.unwritten.values()], isRehearsal }
  }

  choiceOf(holds: SaveKind): StoreChoice | undefined {
    const [chosen, sealed] = [CHOSEN_PREFIX, SEAL_PREFIX].map((prefix) =>
      this.parts.store.get(prefix + holds),
    )
    if (!chosen) return undefined
    const identity = text(chosen.value)
    // A stored choice may be newer than its seal, if 0.7.0 has written it.
    const [ofSeal, seal] = sealed ? text(sealed.value).split(' ') : []
    return { identity, revision: chosen.modRevision, seal: ofSeal === identity ? seal : undefined }
  }

  /** Whether an operator has let the saves of another mesh move here. */
  get hasAllowedFormer(): boolean {
    return this.parts.store.list(FORMER_PREFIX, { limit: 1 }).length > 0
  }

  isAllowedFormer(identity: string): boolean {
    return this.parts.store.get(FORMER_PREFIX + lineageOf(identity)) !== undefined
  }

  /** Resolves to false if no majority has confirmed that this server knows of all stores. */
  async catchUp(options: StrongOptions): Promise<boolean> {
    try {
      await this.parts.store.barrier(options)
      return true
    } catch (error) {
      if (error instanceof NoQuorumError) return false
      throw error
    }
  }

  /** The stores that servers which are still members have used. */
  list(): KnownStore[] {
    return storesOf(this.presentUses())
  }

  /** As `list`, without the stores that a game keeps beside that of its mesh. */
  listShared(): KnownStore[] {
    return storesOf(this.presentUses().filter(({ isApart }) => !isApart))
  }

  /** A new store in which this server keeps chunks, although no server has opened one that a restore has brought back. */
  get chunksBesideRestored(): StoreLabel | undefined {
    const { restored } = this
    if (restored.length === 0) return undefined
    const uses = this.presentUses().filter(({ holds, identity }) => holds === 'world' && identity)
    const isNew = ({ identity, process }: StoreUse) =>
      process === this.parts.instanceId && !restored.includes(identity!)
    return findUnopened(uses) && uses.find(isNew)
  }

  groupsOfPlayers(): StoreGroup[] {
    return groupsOfPlayers(this.presentUses())
  }

  /** Calls back when a store has been forgotten or replaced, or has proved to be that of another restore. */
  watch(listener: () => void): void {
    this.onChange = listener
    this.parts.store.watch(RESTORED_PREFIX, listener)
    this.parts.store.watch(`${USE_PREFIX}${this.parts.serverId}/`, (change) => {
      if (change.kind === 'reset' || change.events.some(({ kind }) => kind === 'delete')) listener()
    })
  }

  /** Has the mesh remember the stores of a session. A store that gives no label is the game's own. */
  record(holds: SaveKind, labels: readonly StoreLabel[], isApart = false): void {
    for (const label of labels.length > 0 ? labels : [GAMES_OWN_STORE]) this.remember(holds, label, isApart)
  }

  /**
   * Removes the records of a store. A server that still has a session there records it again.
   * @throws NotFoundError, and as a strong write
   */
  async forget(id: string, options: StrongOptions): Promise<void> {
    await this.parts.store.barrier(options)
    const uses = this.storedUses().filter((use) => idOfStore(use) === id)
    if (uses.length === 0)
      throw new NotFoundError(`the mesh knows no store ${id}; \`silo-mesh saves stores\` lists their ids`)
    await this.write(uses.map(removalOf), options)
  }

  /**
   * Makes each `identity` the only store of its lineage that the mesh accepts. The mesh goes on expecting it in backups, although
   * the servers that have used its predecessors may all be retired. `restoredStoreIdentity` makes such an identity.
   * @throws as a strong write
   */
  async replace(
    stores: readonly { readonly identity: string }[],
    options: StrongOptions = {},
  ): Promise<void> {
    const { isRehearsal, replica, serverId, store } = this.parts
    const identities = stores.map(({ identity }) => identity)
    await store.barrier(options)
    const outdated = this.storedUses().filter(({ identity }) => identity && isReplaced(identity, identities))
    const operations = new Map<string, Operation>()
    operations.set(REHEARSAL_KEY, isRehearsal ? putText(REHEARSAL_KEY, 'true') : remove(REHEARSAL_KEY))
    for (const identity of identities) {
      const isRelated = (other = '') => lineageOf(other) === lineageOf(identity)
      const key = RESTORED_PREFIX + lineageOf(identity)
      operations.set(key, putText(key, identities.filter(isRelated).join('\n')))
      for (const { holds } of outdated.filter((use) => isRelated(use.identity))) {
        const use = { identity, place: 'a restored store', holds, serverId, replica: replica() }
        operations.set(keyOf(use), recordOf(use))
      }
    }
    await this.write([...operations.values(), ...outdated.map(removalOf)], options)
  }

  /**
   * Chooses the mesh's store at a first login, and returns the revision of that choice, or undefined unless `isDue`.
   * @throws as a strong write
   */
  async chooseFirst(
    holds: SaveKind,
    identity: string,
    isDue: () => boolean,
    options: Required<StrongOptions>,
  ): Promise<number | undefined> {
    const key = CHOSEN_PREFIX + holds
    const committed = await change(this.parts, 'the choice of a store', options, () =>
      isDue()
        ? { comparisons: [unchanged(this.parts.store, key)], operations: [putText(key, identity)] }
        : undefined,
    )
    return committed === undefined ? undefined : this.choiceOf(holds)?.revision
  }

  /** Removes the present choice, unless another has replaced it. @throws as a strong write */
  async withdraw(holds: SaveKind, options: StrongOptions): Promise<void> {
    const { store } = this.parts
    const key = CHOSEN_PREFIX + holds
    await store.transact({ comparisons: [unchanged(store, key)], success: [remove(key)] }, options)
  }

  /**
   * Records an operator's choice of a store, and allows saves to be carried over from the previous one.
   * @throws InvalidArgumentError, and as a strong write
   */
  async choose(
    holds: SaveKind,
    identity: string,
    options: StrongOptions,
    writeSeal?: () => Promise<string | undefined>,
  ): Promise<void> {
    this.requireNoRehearsal()
    requireIdentity(identity)
    await this.parts.store.barrier(options)
    if (this.isRefusedCopy(identity)) await this.replace([{ identity }], options)
    const seal = await writeSeal?.()
    const previous = this.choiceOf(holds)?.identity ?? identity
    const success = [
      putText(CHOSEN_PREFIX + holds, identity),
      ...(seal ? [putText(SEAL_PREFIX + holds, `${identity} ${seal}`)] : []),
      // Without the earlier seal of the same store, a staging mesh would accept the live original.
      ...(seal || previous === identity ? [] : [remove(SEAL_PREFIX + holds)]),
      ...(previous === identity ? [] : [allowanceOf(previous)]),
    ]
    await this.parts.store.transact({ success }, options)
  }

  /** @throws InvalidArgumentError, and as a strong write */
  async allowFormer(identity: string, options: StrongOptions): Promise<void> {
    this.requireNoRehearsal()
    requireIdentity(identity)
    await this.write([allowanceOf(identity)], options)
  }

  /** Lets a refused copy take the place of the mesh's store. @throws InvalidArgumentError, NotFoundError, and as a strong write */
  async reinstate(identity: string, options: StrongOptions): Promise<void> {
    this.requireNoRehearsal()
    await this.parts.store.barrier(options)
    if (this.restored.includes(identity)) return
    if (!isStoreIdentity(identity) || !this.isRefusedCopy(identity))
      throw new NotFoundError(
        `the mesh refuses no store ${identity}; copy its identity from the error SAVE_STORE_REPLACED, or from \`silo-mesh doctor\``,
      )
    await this.replace([{ identity }], options)
  }

  private requireNoRehearsal(): void {
    if (this.isRehearsal)
      throw new InvalidArgumentError(
        'this server is a rehearsal, which must use only the saves that were restored for it. Any other store may be that of the live game',
      )
  }

  private isRefusedCopy(identity: string): boolean {
    const { restored } = this
    return isReplaced(identity, restored) || isOfOtherRestore(identity, restored, this.storedUses())
  }

  private isReplaced({ identity }: StoreLabel): boolean {
    return identity !== undefined && isReplaced(identity, this.restored)
  }

  private remember(holds: SaveKind, label: StoreLabel, isApart: boolean): void {
    const { instanceId, replica, serverId, store } = this.parts
    const useOf = ({ identity, place }: StoreLabel): StoreUse => ({
      identity,
      place: place.slice(-MAX_PLACE_LENGTH),
      holds,
      serverId,
      replica: replica(),
      process: instanceId,
      ...(isApart && { isApart }),
    })
    const own = store.list(`${USE_PREFIX}${serverId}/`).map(({ key }) => key)
    const keys = new Set([...own, ...this.unwritten.keys()])
    const hasRoom = keys.size < MAX_USES_OF_SERVER || keys.has(keyOf(useOf(label)))
    const use = useOf(hasRoom ? label : FURTHER_STORES)
    const stored = store.get(keyOf(use))
    if (stored && parseUse(stored.value).process === use.process) return
    this.unwritten.set(keyOf(use), use)
    if (!this.isWriting) void this.writeUses()
  }

  private async writeUses(): Promise<void> {
    const { canWrite, environment, isStopping, logger } = this.parts
    this.isWriting = true
    let hasFailed = false
    while (this.unwritten.size > 0 && !isStopping()) {
      try {
        if (canWrite() && (await this.tryToWriteUses())) continue
      } catch (error) {
        if (!hasFailed && !isStopping())
          logger[error instanceof SiloMeshError ? 'info' : 'error'](
            { error },
            'the mesh has not recorded a store of saves yet, so a backup could overlook it; this server keeps trying',
          )
        hasFailed = true
      }
      await pause(environment.scheduler, RETRY_MS)
    }
    this.isWriting = false
  }

  /** Writes the pending records, and removes obsolete ones. Returns false if one of those has changed meanwhile. */
  private async tryToWriteUses(): Promise<boolean> {
    const { hasLeft, store } = this.parts
    // A server that lives for one match writes only once, and would otherwise do so before it has seen any record.
    await store.barrier()
    // Once recorded, the store of another restore would pass for the mesh's own on every server.
    const refused = [...this.unwritten].filter(([, { identity }]) => identity && this.isRefusedCopy(identity))
    for (const [key] of refused) this.unwritten.delete(key)
    if (refused.length > 0) this.onChange?.()
    const uses = [...this.unwritten.values()]
    // A store may have got its identity only after its first use, or may have moved since this server's last start.
    const isSuperseded = (old: StoreUse) =>
      uses.some(
        (use) =>
          (use.serverId === old.serverId || old.process === undefined) &&
          use.holds === old.holds &&
          (old.identity
            ? old.identity === use.identity && old.process !== use.process
            : use.identity && old.place === use.place),
      )
    const stale = this.storedUses()
      .filter((use) => (isSuperseded(use) || hasLeft(use)) && !this.unwritten.has(keyOf(use)))
      .slice(0, KEYS_AT_ONCE)
    const { succeeded } = await store.transact({
      comparisons: stale.map((use) => unchanged(store, keyOf(use))),
      success: [...stale.map(removalOf), ...uses.map(recordOf)],
    })
    if (succeeded) for (const use of uses) this.unwritten.delete(keyOf(use))
    return succeeded
  }

  private async write(operations: readonly Operation[], options: StrongOptions): Promise<void> {
    for (let from = 0; from < operations.length; from += KEYS_AT_ONCE)
      await this.parts.store.transact({ success: operations.slice(from, from + KEYS_AT_ONCE) }, options)
  }

  /** Returns all records of the mesh, oldest first. */
  private storedUses(): StoreUse[] {
    return this.parts.store
      .list(USE_PREFIX)
      .sort((one, other) => one.modRevision - other.modRevision)
      .map(({ value }) => parseUse(value))
  }

  private presentUses(): StoreUse[] {
    return [...this.storedUses(), ...this.unwritten.values()].filter(
      (use) => !this.parts.hasLeft(use) && !this.isReplaced(use),
    )
  }
}

function requireIdentity(identity: string): void {
  if (!isStoreIdentity(identity))
    throw new InvalidArgumentError(
      `${identity} is no identity of a store; copy it from the error SAVE_STORE_FOREIGN`,
    )
}

const allowanceOf = (identity: string): Operation => putText(FORMER_PREFIX + lineageOf(identity), 'true')
const parseUse = (value: Uint8Array): StoreUse => JSON.parse(text(value))
const keyOf = (use: StoreUse): string =>
  `${USE_PREFIX}${use.serverId}/${use.holds}/${idOfStore(use)}@${contentHash(use.place).slice(0, 8)}`
const recordOf = (use: StoreUse): Operation => putText(keyOf(use), JSON.stringify(use))
const removalOf = (use: StoreUse): Operation => remove(keyOf(use))
