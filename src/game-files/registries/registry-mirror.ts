import { ConflictError, FrameError, NotRunningError, SiloMeshError } from '../../base/model/errors.js'
import { onAbort } from '../../base/util/abort.js'
import { pause } from '../../base/util/deadline.js'
import type { StoreFreshness } from '../../consensus/group/store-freshness.js'
import type { StrongChange } from '../../consensus/group/strong-keys.js'
import type { KeyEvent, KeyValue } from '../../consensus/kv/key-value-store.js'
import type { Entity } from '../../consensus/registry/entity.js'
import { ANCHOR, type EntityType, readEntity, TRANSFER } from '../../consensus/registry/entity-types.js'
import { ADOPTION_PREFIX, ANCHOR_PREFIX, lastSegment } from '../../consensus/registry/keys.js'
import type { StorePast } from '../../consensus/registry/store-past.js'
import { HostTable, type HostTableParts } from './host-table.js'
import { MeshEntities, type MeshEntitiesParts } from './mesh-entities.js'
import { inOrderOfPlaces, placeOf, type TableStep } from './place-order.js'
import type { KeptRow } from './registry-options.js'
import { hasOwnCreator, type Release, type TableAdoption, type TableRow } from './table-adoption.js'

/**
 * The most changes queued for a slow delegate. Beyond this the queue is dropped, and the delegate gets a fresh diff.
 */
export const MAX_DELEGATE_BACKLOG = 10_000
/** How long one attempt waits for a majority, once the node's own wait after its start is over. */
const BARRIER_MS = 2_000
const RETRY_MS = 100
/** How long a change waits for the journal. A sick disk must not stop the table. */
const SECURE_MS = 2_000

export interface RegistryMirrorParts<Stored extends Entity>
  extends HostTableParts<Stored>,
    MeshEntitiesParts {
  readonly type: EntityType<Stored>
  readonly freshness: Pick<StoreFreshness, 'hasBeenCurrent' | 'isCurrent' | 'restOfPatienceMs' | 'secure'>
  readonly past: MeshEntitiesParts['past'] & Pick<StorePast, 'versionsSince'>
  readonly adoption: TableAdoption | undefined
  readonly discardUnknown: boolean
  /** Gets the rows that a comparison keeps and no earlier one has reported. It must not throw. */
  readonly onKept: (rows: readonly KeptRow[]) => void
}

/** What a table needs in order to equal a listing of the strong keys. */
interface TableUpdate<Stored> {
  readonly removals: readonly string[]
  readonly outdated: readonly Stored[]
  /** The table had all changes up to this revision. */
  readonly since: number
  /** The revision of the listing. */
  readonly revision: number
  /** The least revision of the last call. */
  readonly last?: number
  isOver(): boolean
}

/**
 * Mirrors the entities of one type into a game's table: first the difference between the two, then each change in order. Missed
 * changes are covered by the next comparison.
 *
 * A row is removed only by a copy of the strong keys that the table is not ahead of, and only on evidence that its entity was deleted or
 * has left the chosen worlds. Its absence is no such evidence, since the mesh may be new or restored (invariant RAFT-24).
 */
export class RegistryMirror<Stored extends Entity> {
  private readonly ended = new AbortController()
  private readonly table: HostTable<Stored>
  private pending: KeyEvent[] = []
  /** Changes have been missed, so only a comparison can continue. */
  private isBehind = true
  /** Something other than a change of these entities may have altered what belongs in the table. */
  private wantsComparison = false
  /** Nothing is left to do, or nothing that can be done without a majority. */
  private isIdle = false
  private isCatchingUp = false
  private resets = 0
  /** The table has every change up to this revision. */
  private mirroredRevision = 0
  /** A crash does not take the copy back behind this revision. */
  private securedRevision = 0
  /** The history of the strong keys from which the table's known versions stem. Undefined until the table has had a listing. */
  private historyId: string | undefined
  /** The ids that the last comparison has kept. */
  private reported = new Set<string>()
  /** The refused rows that the game has unregistered, each until the delegate has removed it. */
  private readonly discards = new Set<string>()
  private wake: (() => void) | undefined
  private running: Promise<void> | undefined
  /** The callers that wait for the delegate, each until it has answered or the caller gives up. */
  private readonly waiting = new Set<{ isDone(): boolean; settle(error?: Error): void }>()

  constructor(private readonly parts: RegistryMirrorParts<Stored>) {
    this.table = new HostTable(parts, this.ended.signal)
  }

  /** Begins once `after` has resolved, which keeps the calls of two mirrors of one delegate apart. */
  start(after?: Promise<unknown>): void {
    const { adoption, logger, store, type, worlds } = this.parts
    const { signal } = this.ended
    onAbort(
      signal,
      store.watch(type.prefix, (change) => this.changed(change)),
    )
    if (adoption || worlds)
      onAbort(
        signal,
        store.watch(ANCHOR_PREFIX, (change) => this.anchorsChanged(change)),
      )
    // A transfer that was refused together with its anchor may go in once that is corrected.
    if (adoption && type.name !== ANCHOR.name)
      onAbort(
        signal,
        store.watch(`${ADOPTION_PREFIX}${ANCHOR.name}/`, () => {
          if (adoption.hasWork) this.compareSoon()
        }),
      )
    this.running = this.run(after).catch((error: Error) => {
      if (signal.aborted) return
      logger.error({ error }, 'a registry has stopped following the mesh')
      this.end(error)
    })
  }

  /** Ends after the call that is under way. */
  async stop(): Promise<void> {
    this.end(new NotRunningError('the registry was closed, or its node has stopped'))
    await this.running
  }

  /** Resolves when the delegate has all of the present state. */
  caughtUp(): Promise<void> {
    return this.until(() => this.isIdle)
  }

  get isOpen(): boolean {
    return !this.ended.signal.aborted
  }

  /** Whether `discardIfRefused` could apply to this id. */
  mayBeRefused(id: string): boolean {
    return this.parts.adoption?.isRecorded === false || this.isRefused(id) || this.isDropped(id)
  }

  /**
   * Removes a refused row from the table alone, since an entity with its id is somebody else's. Resolves to false if the row
   * turns out to be the mesh's, which only a finished adoption can tell.
   * @param namesVersion whether the caller has named a version, which only the mesh's entity has
   * @throws ConflictError if that entity has since taken the row's place, because the call may be a mere retry
   */
  async discardIfRefused(id: string, namesVersion: boolean, signal: AbortSignal): Promise<boolean> {
    const { adoption, store, type } = this.parts
    await this.until(() => adoption?.isRecorded !== false, signal)
    if (!this.isRefused(id)) {
      if (namesVersion || !this.isDropped(id)) return false
      const entity = readEntity(store, type.find(store, id)!)!
      if (new MeshEntities(this.parts).isChosen(entity))
        throw new ConflictError(
          `this table's own ${type.name} ${id} is gone already, and the one that has its id now was created by ${entity.createdBy}. To delete that one for all servers, pass its version as expectedVersion`,
        )
    }
    this.discards.add(id)
    this.resume()
    await this.until(() => !this.discards.has(id), signal)
    return this.isRefused(id) || this.isDropped(id)
  }

  private isDropped(id: string): boolean {
    return this.parts.adoption?.isDropped(id) === true
  }

  private isRefused(id: string): boolean {
    return this.parts.adoption?.isRefused(id) === true
  }

  /** Call when the game has created an entity. Resolves when the delegate has this version or whatever has followed it. */
  registered(entity: Entity, signal?: AbortSignal): Promise<void> {
    const { id, version } = entity
    const { table } = this
    const { adoption, alert, type } = this.parts
    if (!table.ids.has(id) && adoption?.displacesRefused(entity))
      alert(
        { id },
        `the mesh has the new ${type.name} ${id}, but this server's table does not get it, because a refused row stands on its block. Unregister that row (docs/guide/provider.md)`,
      )
    this.discards.delete(id)
    this.release(id, 'registered')
    return this.until(() => table.versions.get(id) === version || this.hasReached(id, version), signal)
  }

  /** Call when the game has deleted an entity. Resolves when the delegate has seen it go. */
  unregistered(id: string, signal?: AbortSignal): Promise<void> {
    const { revision } = this.parts.store
    const isQueued = () => (this.pending[0]?.revision ?? Number.POSITIVE_INFINITY) <= revision
    const isGone = () => this.hasReached(id, 1) && !this.table.versions.has(id) && !isQueued()
    return this.until(() => isGone() || this.hasReached(id, revision), signal)
  }

  private hasReached(id: string, revision: number): boolean {
    const isComparing = this.wantsComparison || this.isCatchingUp
    return this.mirroredRevision >= revision && !isComparing && !this.isRefused(id)
  }

  /** The game's own call decides about a row that was refused. */
  private release(id: string, how: Release): void {
    const { adoption } = this.parts
    if (!adoption?.isRefused(id)) return
    adoption.release(id, how)
    this.compareSoon()
  }

  private until(isDone: () => boolean, signal?: AbortSignal): Promise<void> {
    const over = [this.ended.signal, signal].find((each) => each?.aborted)
    if (over) return Promise.reject(over.reason)
    if (isDone()) return Promise.resolve()
    return new Promise((resolve, reject) => {
      const waiter = {
        isDone,
        settle: (error?: Error) => {
          this.waiting.delete(waiter)
          unlisten()
          if (error) reject(error)
          else resolve()
        },
      }
      const unlisten = onAbort(signal, () => waiter.settle(signal!.reason))
      this.waiting.add(waiter)
    })
  }

  private settleWaiters(): void {
    for (const waiter of [...this.waiting]) if (waiter.isDone()) waiter.settle()
  }

  private end(reason: Error): void {
    this.ended.abort(reason)
    this.wake?.()
    for (const waiter of [...this.waiting]) waiter.settle(reason)
  }

  private changed(change: StrongChange): void {
    if (change.kind === 'reset') {
      this.resets += 1
      this.securedRevision = 0
    }
    if (change.kind === 'reset' || this.pending.length + change.events.length > MAX_DELEGATE_BACKLOG) {
      this.isBehind = true
      this.pending = []
      this.mirroredRevision = 0
    } else if (!this.isBehind) this.pending.push(...change.events)
    this.resume()
  }

  /** A refused transfer may have waited for an anchor, and a transfer follows its anchor into another world. */
  private anchorsChanged(change: StrongChange): void {
    const { adoption, store, type, worlds } = this.parts
    const worldOf = (entry: KeyValue) => readEntity(store, entry)?.world
    for (const event of change.kind === 'events' ? change.events : []) {
      if (event.kind !== 'put') continue
      const { current, previous } = event
      const matters = previous
        ? worlds && type.name === TRANSFER.name && worldOf(previous) !== worldOf(current)
        : adoption?.awaitedAnchors.has(lastSegment(current.key))
      if (matters) this.compareSoon()
    }
  }

  private compareSoon(): void {
    this.wantsComparison = true
    this.resume()
  }

  private resume(): void {
    this.isIdle = false
    this.wake?.()
  }

  private async run(after: Promise<unknown> | undefined): Promise<void> {
    if (after) await after
    await this.table.open()
    while (!this.ended.signal.aborted) {
      const event = this.pending.shift()
      if (event) await this.apply(event)
      else if (this.discards.size > 0) await this.removeDiscarded()
      else if (this.isBehind || this.wantsComparison) {
        this.isCatchingUp = true
        await this.catchUp()
        this.isCatchingUp = false
      } else {
        this.rest()
        await new Promise<void>((resolve) => {
          this.wake = resolve
        })
      }
      this.settleWaiters()
    }
  }

  private async removeDiscarded(): Promise<void> {
    for (const id of this.discards) {
      const isOwnRow = this.isRefused(id) || (this.isDropped(id) && !this.table.versions.has(id))
      if (isOwnRow && this.table.ids.has(id)) await this.table.unregister(id)
      if (this.discards.delete(id)) this.release(id, 'discarded')
    }
  }

  /** Whether registering the entity would overwrite a refused row. */
  private clashes(entity: Stored): boolean {
    const { adoption } = this.parts
    return (
      this.isRefused(entity.id) ||
      (!this.table.ids.has(entity.id) && adoption?.displacesRefused(entity) === true)
    )
  }

  private rest(): void {
    this.isIdle = true
    this.settleWaiters()
  }

  private async apply(event: KeyEvent): Promise<void> {
    const { table } = this
    const { revision } = event
    if (revision <= this.mirroredRevision) return
    if (this.isUnsecured(revision)) await this.secure()
    const entity = this.read(event.kind === 'put' ? event.current : event.previous)
    if (entity === undefined || this.clashes(entity)) {
      // The game may have dropped a refused row, or made the entity equal to it.
      this.wantsComparison ||= entity !== undefined
    } else if (event.kind === 'put' && new MeshEntities(this.parts).isChosen(entity))
      await table.register(entity)
    // An entity that the same transaction has put under another key has only moved.
    else if ((table.versions.get(entity.id) ?? revision) !== revision)
      await table.unregister(entity.id, revision)
    if (!this.isBehind && this.pending[0]?.revision !== revision) this.mirroredRevision = revision
  }

  /** After a crash, only a stored revision shows that the table is ahead of the copy. A change that none covers must not put it there. */
  private isUnsecured(revision: number, isCovered = true): boolean {
    return !(this.table.storesRevision && isCovered) && revision > this.securedRevision
  }

  private async secure(): Promise<void> {
    const { freshness, scheduler, store } = this.parts
    const over = new AbortController()
    this.securedRevision = store.revision
    await Promise.race([freshness.secure(), pause(scheduler, SECURE_MS, over.signal)]).finally(() =>
      over.abort(),
    )
  }

  /** Makes one attempt at a comparison. Without a majority, the table gets what cannot harm it, and the next attempt follows. */
  private async catchUp(): Promise<void> {
    const { adoption, freshness, logger, scheduler, store } = this.parts
    const { signal } = this.ended
    this.wantsComparison = false
    let rows: readonly TableRow[] = []
    if (this.needsMajority()) {
      try {
        await store.barrier({ timeoutMs: Math.max(BARRIER_MS, freshness.restOfPatienceMs), signal })
        this.isIdle = false
        const { resets } = this
        if (adoption) rows = await this.table.insist(() => adoption.readRows())
        if (resets === this.resets) await this.adopt(rows)
        if (resets !== this.resets) return
      } catch (error) {
        if (signal.aborted || !(error instanceof SiloMeshError)) throw error
        if (!this.isIdle)
          logger.info({ error }, 'a registry adopts and removes no row until it reaches the strong keys')
        this.wantsComparison = true
        if (this.historyId === undefined) await this.fillFromOwnCopy()
        if (this.pending.length === 0) this.rest()
        await pause(scheduler, RETRY_MS, signal)
        return
      }
    }
    await this.compare(new Map(rows.map((row) => [row.id, row])))
  }

  /** A copy that was current once may have fallen behind since, and the table may come from a server that has seen more. */
  private needsMajority(): boolean {
    const { adoption, freshness, store, type } = this.parts
    if (!freshness.isCurrent || adoption?.hasWork || this.table.revision > store.revision) return true
    const entities = new MeshEntities(this.parts)
    return [...this.table.ids].some((id) => {
      const entry = type.find(store, String(id))
      const entity = entry && this.parts.worlds && readEntity(store, entry)
      return entry === undefined || (entity !== undefined && !entities.isChosen(entity))
    })
  }

  private async adopt(rows: readonly TableRow[]): Promise<void> {
    const { adoption } = this.parts
    if (!adoption?.hasWork) return
    // The table's revision does not cover the rows that were refused, so they count as outdated once they are no longer.
    const refused = [...this.table.ids].filter((id) => adoption.isRefused(id))
    await adoption.run(rows, new MeshEntities(this.parts), this.ended.signal)
    const present = new Set(rows.map(({ id }) => id))
    for (const id of refused) {
      if (!present.has(id)) this.table.ids.delete(id)
      else if (!adoption.isRefused(id)) this.table.versions.set(id, 0)
    }
  }

  /** A table that is ahead of the copy, or still has rows to adopt, could only lose by this. */
  private async fillFromOwnCopy(): Promise<void> {
    const { adoption, discardUnknown, freshness, past, store } = this.parts
    const { ids, revision } = this.table
    const mayBeAhead = revision > store.revision || !freshness.hasBeenCurrent
    if (mayBeAhead || adoption?.hasWork) return
    const entities = new MeshEntities(this.parts)
    const chosen = this.listChosen(entities)
    const outdated = this.outdated(chosen)
    // Removals wait for a majority, unless an entity may need the place of a deleted row.
    const strays = outdated.some(placeOf) ? [...ids].filter((id) => !chosen.has(id)) : []
    const verdicts = strays.map((id) => this.judge(id, undefined, entities))
    // Only a majority lets an unknown row be discarded, and that row may be in the way too.
    if (discardUnknown && verdicts.includes('unknown')) return
    const removals = strays.filter((_, at) => verdicts[at] === 'remove')
    this.historyId = past.history().id
    const since = this.trustedRevision
    await this.update({ removals, outdated, since, revision: store.revision, isOver: () => false })
  }

  private async compare(rows: ReadonlyMap<string, TableRow>): Promise<void> {
    const { past, store } = this.parts
    const { table } = this
    // Everything is decided in this turn, so that each later change lands in `pending`.
    const { revision } = store
    const history = past.history()
    this.isIdle = false
    this.isBehind = false
    this.pending = []
    this.mirroredRevision = 0
    const entities = new MeshEntities(this.parts)
    const chosen = this.listChosen(entities)
    const hasGoneBack = table.revision > revision
    // Across two histories, a row's version proves only that it is unchanged, and not that the mesh has deleted it.
    if (hasGoneBack || history.id !== this.historyId)
      for (const id of table.versions.keys()) if (!entities.has(id)) table.versions.delete(id)
    if (hasGoneBack) table.revision = table.storedRevision = 0
    this.historyId = history.id

    const strays = [...table.ids].filter((id) => !chosen.has(id))
    const verdicts = strays.map((id) => {
      const verdict = this.judge(id, rows.get(id), entities)
      const isDiscarded = verdict === 'unknown' && this.mayDiscard(rows.get(id))
      return isDiscarded ? 'remove' : verdict
    })
    const outdated = this.outdated(chosen)
    const toRegister = new Set(outdated)
    for (const entity of chosen.values()) if (!toRegister.has(entity)) table.holds(entity)
    const since = this.trustedRevision
    table.storedRevision = 0
    this.report(strays.filter((_, at) => verdicts[at] === 'unknown'))

    const removals = strays.filter((_, at) => verdicts[at] === 'remove')
    // The last call lifts the table's revision into this history, so that the next start can trust it.
    const last = history.firstRevision
    await this.update({ removals, outdated, since, revision, last, isOver: () => this.isBehind })
    if (!this.isBehind) this.mirroredRevision = revision
  }

  private async update(update: TableUpdate<Stored>): Promise<void> {
    const { isOver, last = 0, removals, revision, since } = update
    const { table } = this
    const outdated = this.parts.adoption ? await this.spareCreators(update.outdated) : update.outdated
    // Deletions come first, since other entities may have taken their places.
    const steps: TableStep<Stored>[] = [
      ...removals.map((id) => ({ kind: 'unregister', id }) as const),
      ...(outdated.some(placeOf)
        ? inOrderOfPlaces(outdated, await this.placesInTable(outdated, since))
        : outdated.map((entity) => ({ kind: 'register', entity, revision: entity.version }) as const)),
    ]
    // Only the listing's revision covers a removal. It would vouch for outdated rows too, so it waits until those are updated.
    const hasOutdatedRows = outdated.some(({ id }) => table.ids.has(id))
    const isCovered = steps.every((step) =>
      step.kind === 'unregister' ? !hasOutdatedRows : step.revision >= step.entity.version,
    )
    if (steps.length > 0 && this.isUnsecured(this.parts.store.revision, isCovered)) await this.secure()
    const ofLastStep = Math.max(last, removals.length > 0 ? revision : 0)
    for (const step of steps) {
      if (isOver()) return
      const atLeast = step === steps.at(-1) ? ofLastStep : 0
      if (step.kind === 'register') await table.register(step.entity, Math.max(step.revision, atLeast))
      else await table.unregister(step.id, hasOutdatedRows ? 0 : revision)
    }
  }

  /** Leaves out the entities that would give an adopted row nothing but another `createdBy`. */
  private async spareCreators(entities: readonly Stored[]): Promise<readonly Stored[]> {
    const { table } = this
    const adoption = this.parts.adoption!
    const isUnchanged = (entity: Stored) => table.ids.has(entity.id) && adoption.isAsAdopted(entity)
    const unchanged = new Map(entities.filter(isUnchanged).map((entity) => [entity.id, entity]))
    if (unchanged.size === 0) return entities
    const spared = new Set<Stored>()
    for (const row of await table.insist(() => adoption.readRows())) {
      const entity = unchanged.get(row.id)
      if (entity && hasOwnCreator(row, entity)) spared.add(entity)
    }
    for (const entity of spared) table.holds(entity)
    return entities.filter((entity) => !spared.has(entity))
  }

  /** Where the table has those of the entities that it holds. Unless it shows its rows, that is wherever they are known to have stood. */
  private async placesInTable(entities: readonly Stored[], since: number): Promise<Map<string, string[]>> {
    const { adoption, past, store, type } = this.parts
    const { ids, places } = this.table
    const held = new Map<string, string[]>()
    for (const { id } of entities) if (ids.has(id)) held.set(id, places.has(id) ? [places.get(id)!] : [])
    if ([...held.keys()].every((id) => places.has(id))) return held
    const earlier = adoption
      ? await this.table.insist(() => adoption.readRows())
      : past.versionsSince(type.prefix, since).flatMap((entry) => readEntity(store, entry) ?? [])
    for (const row of earlier) {
      const place = placeOf(row)
      if (place !== undefined && !places.has(row.id)) held.get(row.id)?.push(place)
    }
    return held
  }

  /** Decides about a row that has no entity in the chosen worlds. */
  private judge(
    id: string,
    row: TableRow | undefined,
    entities: MeshEntities,
  ): 'remove' | 'leave' | 'unknown' {
    const { adoption, store, type } = this.parts
    const entry = type.find(store, String(id))
    if (adoption?.isRefused(id) || (entry && !readEntity(store, entry))) return 'leave'
    if (this.table.versions.has(id)) return 'remove'
    const lastWorlds = entry ? undefined : entities.deletedFrom(id)
    if (entry === undefined && lastWorlds === undefined)
      return row && !entities.isChosen(row) ? 'leave' : 'unknown'
    // The entity is deleted or stands in another world, so what counts is where the table has it.
    const places = row?.world === undefined ? [lastWorlds, entities.earlierWorlds(id)] : [[row.world]]
    if (places.some((place) => place && entities.areChosen(place))) return 'remove'
    return entry || row ? 'leave' : 'unknown'
  }

  /** With `worlds`, only the row itself shows that it is this registry's business. */
  private mayDiscard(row: TableRow | undefined): boolean {
    const { discardUnknown, worlds } = this.parts
    return discardUnknown && (worlds === undefined || row !== undefined)
  }

  /** The stored revision, unless it stems from another history. */
  private get trustedRevision(): number {
    const { storedRevision } = this.table
    return storedRevision >= this.parts.past.history().firstRevision ? storedRevision : 0
  }

  /** The entities that belong in the table, by id. */
  private listChosen(entities: MeshEntities): Map<string, Stored> {
    const { adoption, store, type } = this.parts
    const hasRefused = adoption?.hasWork
    const chosen = store
      .list(type.prefix)
      .flatMap((entry) => this.read(entry) ?? [])
      .filter((entity) => entities.isChosen(entity) && !(hasRefused && this.clashes(entity)))
    return new Map(chosen.map((entity) => [entity.id, entity]))
  }

  /** Those of the entities that the table lacks in their present versions, oldest first. */
  private outdated(chosen: ReadonlyMap<string, Stored>): Stored[] {
    const { ids, versions } = this.table
    const trusted = this.trustedRevision
    const isHeld = ({ id, version }: Stored) =>
      versions.has(id) ? versions.get(id) === version : ids.has(id) && version <= trusted
    return [...chosen.values()]
      .filter((entity) => !isHeld(entity))
      .sort((first, second) => first.version - second.version)
  }

  private report(unknown: readonly string[]): void {
    const kept: KeptRow[] = [
      ...[...(this.parts.adoption?.refused ?? [])].map(([id, error]) => ({
        id,
        reason: 'refused' as const,
        error,
      })),
      ...unknown.map((id) => ({ id, reason: 'unknown' as const })),
    ]
    const news = kept.filter(({ id }) => !this.reported.has(id))
    this.reported = new Set(kept.map(({ id }) => id))
    if (news.length > 0) this.parts.onKept(news)
  }

  private read(entry: KeyValue): Stored | undefined {
    const { logger, store, type } = this.parts
    try {
      return type.decode(store, entry)
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      logger.warn({ key: entry.key, error }, 'an entity cannot be read by this version')
      return undefined
    }
  }
}
