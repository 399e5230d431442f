/**
 * Takes the rows of a game's existing table into the mesh. The record of that lies in the strong keys, and so belongs to one mesh,
 * whatever happens to the game's file or the server's disk:
 *
 *     adopted/<type>/<table>/all              the table has been taken in
 *     adopted/<type>/<table>/world/<world>    its rows in this world have
 *     adopted/<type>/<table>/refused/<id>     this row has not, and is tried again until the table no longer has it
 *     adopted/<type>/<table>/dropped/<id>     the table has lost a refused row, whose id belongs to somebody else's entity
 *
 * The names in these keys are hashed, since a refused id may be any text. The record is written last, and creating an entity is
 * idempotent, so an adoption that a crash has interrupted simply runs again. A `dropped` key stays for good, since an old file may bring
 * its row back. Only rows that were refused at the one adoption of their table can get one, which bounds them.
 */

import { isDeepStrictEqual } from 'node:util'
import { ifReadable } from '../../base/codec/readable.js'
import { ConflictError, InvalidArgumentError, NotFoundError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { contentHash } from '../../base/util/content-hash.js'
import { pause } from '../../base/util/deadline.js'
import type { StrongKeys, StrongOptions } from '../../consensus/group/strong-keys.js'
import type { Operation } from '../../consensus/kv/commands.js'
import { STATE_MACHINE_LIMITS } from '../../consensus/kv/limits.js'
import type { ContainerTransfer } from '../../consensus/registry/container-transfer.js'
import type { Entity } from '../../consensus/registry/entity.js'
import {
  ANCHOR,
  anchorsOf,
  type EntityType,
  type Placed,
  readEntity,
  STORAGE,
} from '../../consensus/registry/entity-types.js'
import { ADOPTION_PREFIX } from '../../consensus/registry/keys.js'
import { NO_VALUE, putText, remove, text } from '../../consensus/registry/values.js'
import type { MeshEntities } from './mesh-entities.js'
import { placeOf } from './place-order.js'
import type { ExistingTable } from './registry-options.js'

/** Creations that are under way at once. They share Raft's round trips, and leave room for the game's own calls. */
const ROWS_AT_ONCE = 64
const ANCHORS_POLL_MS = 100
const ADDED_FIELDS: ReadonlySet<keyof Entity> = new Set([
  'createdBy',
  'createdAtMs',
  'updatedBy',
  'updatedAtMs',
  'version',
])

/** A table may store whole entities, and return them as its rows. */
export type TableRow = Placed & Partial<Entity & Pick<ContainerTransfer, 'filter' | 'items' | 'position'>>

export type Release = 'registered' | 'discarded'

export interface TableAdoptionParts {
  readonly store: StrongKeys
  readonly serverId: string
  readonly type: EntityType
  readonly worlds: ReadonlySet<string> | undefined
  readonly existing: ExistingTable<Partial<TableRow>>
  /** Creates an entity, unless one with its id has been deleted. */
  readonly create: (row: Placed, options: StrongOptions) => Promise<unknown>
  /** Whether another registry of this node has yet to take in its anchors, which transfers need. */
  readonly areAnchorsDue: () => boolean
  /** The `prefix` of each table of anchors that this node adopts. */
  readonly anchorTables: () => readonly string[]
  readonly scheduler: Scheduler
  /** Gets the adopted rows whose own fields have the names of those that the mesh adds. It must not throw. */
  readonly onOwnFields: (rows: readonly OwnFields[]) => void
}

/** A row's id, with the game's values for fields such as `createdBy`. */
export type OwnFields = Pick<Entity, 'id'> & Partial<Entity>

export class TableAdoption {
  /** The rows that the last run could not take in, by id. The registry neither overwrites nor removes them. */
  refused = new Map<string, Error>()
  /** The anchors of the rows that were refused for lack of one. Another server's table may bring them later. */
  awaitedAnchors = new Set<string>()
  /** Where the refused anchors stand. */
  private refusedPlaces = new Set<string | undefined>()
  /** Refused ids that the game has since registered or unregistered itself. The next run removes them. */
  private readonly released = new Map<string, Release>()
  readonly prefix: string

  constructor(private readonly parts: TableAdoptionParts) {
    this.prefix = `${ADOPTION_PREFIX}${parts.type.name}/${hashOf(parts.existing.table)}/`
  }

  /** Whether this server's copy says that the table has been taken in. */
  get isRecorded(): boolean {
    return this.has('all') || this.marks.every((mark) => this.has(mark))
  }

  get hasWork(): boolean {
    return !this.isRecorded || this.parts.store.list(`${this.prefix}refused/`, { limit: 1 }).length > 0
  }

  isRefused(id: string): boolean {
    return this.refused.has(id) || this.has(refusalOf(id))
  }

  /** Whether the mesh's entity of this id is the one with which a row had clashed before the game dropped it. */
  isDropped(id: string): boolean {
    return isDroppedIn(this.parts.store, this.prefix, this.parts.type, id)
  }

  /** Whether an anchor stands where the table has a refused one. A table that is indexed by position could not hold both. */
  displacesRefused(entity: TableRow): boolean {
    return this.refusedPlaces.size > 0 && this.refusedPlaces.has(placeOf(entity))
  }

  /** Whether nobody has changed the entity since this table was taken in. */
  isAsAdopted({ id, version }: Entity): boolean {
    const { store, type } = this.parts
    const isEarlier = (mark: string) => version < (store.get(this.prefix + mark)?.modRevision ?? 0)
    return ['all', ...this.marks].some(isEarlier) && type.find(store, id)?.createRevision === version
  }

  /** Ends the protection of a refused row. */
  release(id: string, how: Release): void {
    this.released.set(id, how)
  }

  async readRows(): Promise<TableRow[]> {
    return [...(await this.parts.existing.rows())].map((row) => ({ ...row }))
  }

  /** Takes in the rows that are due. The copy of the strong keys must be current. @throws as a strong operation; run it again then */
  async run(rows: readonly TableRow[], entities: MeshEntities, signal: AbortSignal): Promise<void> {
    const released = new Map(this.released)
    if (rows.some((row) => anchorsOf(row).length > 0)) await this.awaitAnchors(signal)
    // A table that has mirrored this mesh may have missed deletions that left no tombstone, so only the game's own rows are new.
    const hasMirrored = rows.some((row) => this.isDue(row, entities) && this.stemsFromMesh(row))
    const own = rows.filter(
      (row) =>
        !hasMirrored || row.createdBy === undefined || entities.has(String(row.id)) || this.isRefused(row.id),
    )
    const due = own.filter(
      (row) => !released.has(row.id) && entities.isChosen(row) && this.isDue(row, entities),
    )
    const refused = new Map<string, Error>()
    const withOwnFields = due.flatMap((row) => this.ownFieldsOf(row) ?? [])
    // An anchor that arrives during this run must cause another one.
    this.awaitedAnchors = new Set(due.flatMap(anchorsOf))
    for (let at = 0; at < due.length; at += ROWS_AT_ONCE) {
      const some = due.slice(at, at + ROWS_AT_ONCE)
      const errors = await Promise.all(some.map((row) => this.adopt(row, entities, signal)))
      for (const [index, error] of errors.entries()) if (error) refused.set(some[index]!.id, error)
    }
    const adopted = withOwnFields.filter(({ id }) => !refused.has(id) && entities.has(id))
    if (adopted.length > 0) this.parts.onOwnFields(adopted)
    const elsewhere = rows.filter((row) => !entities.isChosen(row) && this.isRefused(row.id))
    await this.record(
      [...due.filter(({ id }) => refused.has(id)), ...elsewhere],
      this.namesakesOfDropped(rows, released),
      signal,
    )
    this.refused = refused
    if (this.parts.type === ANCHOR)
      this.refusedPlaces = new Set(due.filter(({ id }) => refused.has(id)).map(placeOf))
    this.awaitedAnchors = new Set(
      due.filter(({ id }) => refused.get(id) instanceof NotFoundError).flatMap(anchorsOf),
    )
    for (const id of released.keys()) this.released.delete(id)
  }

  /** The barrier ends the wait if the majority is lost, or the registry is closed. */
  private async awaitAnchors(signal: AbortSignal): Promise<void> {
    const { areAnchorsDue, scheduler, store } = this.parts
    while (areAnchorsDue()) {
      await pause(scheduler, ANCHORS_POLL_MS, signal)
      await store.barrier({ signal })
    }
  }

  private isDue(row: TableRow, entities: MeshEntities): boolean {
    if (this.isRefused(row.id)) return true
    if (this.has('all')) return false
    const worlds = entities.worldsOf(row)
    return !(worlds.length === 0 ? [NO_WORLD] : worlds).some((world) => this.has(markOf(world)))
  }

  /** Returns why the row is refused, or undefined if the mesh now decides about it. */
  private async adopt(
    row: TableRow,
    entities: MeshEntities,
    signal: AbortSignal,
  ): Promise<Error | undefined> {
    if (typeof row.id !== 'string') return new InvalidArgumentError('id: a text expected')
    // A UUID that was deleted is this very entity. A storage's name, or an id that has clashed, may have been another's.
    const isDeleted = () =>
      this.parts.type !== STORAGE &&
      !this.isRefused(row.id) &&
      !entities.has(row.id) &&
      entities.deletedFrom(row.id) !== undefined &&
      !entities.isNamesakeOfDeleted(row)
    const foreign = this.foreignAnchorOf(row)
    if (foreign && !entities.has(row.id) && !isDeleted())
      return new ConflictError(
        `its anchor ${foreign.anchor} was refused, since the mesh had another one of that id`,
      )
    try {
      if (!isDeleted()) await this.parts.create(withoutEmptyFilter(contentOf(row)), { signal })
      return undefined
    } catch (error) {
      if (error instanceof InvalidArgumentError) return error
      if (!(error instanceof ConflictError || error instanceof NotFoundError)) throw error
      return isDeleted() || this.isEarlierVersion(row) ? undefined : error
    }
  }

  /** The row's values for the fields that the mesh adds, unless it has them from this mesh. */
  private ownFieldsOf(row: TableRow): OwnFields | undefined {
    const { store, type } = this.parts
    const named = [...ADDED_FIELDS].filter((name) => row[name] !== undefined)
    if (named.length === 0) return undefined
    const entry = type.find(store, String(row.id))
    const entity = entry && readEntity(store, entry)
    const isMirrored =
      row.createdBy === undefined ? row.version === entity?.version : row.createdBy === entity?.createdBy
    return isMirrored
      ? undefined
      : { id: row.id, ...Object.fromEntries(named.map((name) => [name, row[name]])) }
  }

  /** Whether the mesh's entity stems from this row, or the row from the mesh. Their difference is then an update, and no clash. */
  private isEarlierVersion(row: TableRow): boolean {
    const { serverId, store, type } = this.parts
    const entry = type.find(store, row.id)
    if (entry === undefined || this.isRefused(row.id)) return false
    const { createdAtMs, createdBy, updatedAtMs } = type.decode(store, entry)
    if (this.stemsFromMesh(row)) return true
    // A first stock level moves the record to a new key, whose revisions show no update.
    const isUpdated = entry.modRevision !== entry.createRevision || updatedAtMs !== createdAtMs
    return createdBy === serverId && isUpdated
  }

  /** The row's refusal remembers the table of that anchor, whose registry may open later at the next start. */
  private foreignAnchorOf(row: TableRow): { readonly anchor: string; readonly table: string } | undefined {
    const { anchorTables, store } = this.parts
    const recorded = text(store.get(this.prefix + refusalOf(row.id))?.value ?? NO_VALUE)
    const tables = recorded === '' ? anchorTables() : [recorded, ...anchorTables()]
    for (const anchor of anchorsOf(row).filter((id) => ANCHOR.find(store, id))) {
      const table = tables.find((prefix) => this.isForeignTo(prefix, anchor))
      if (table) return { anchor, table }
    }
    return undefined
  }

  /** An anchor that its owner has deleted and created again is as foreign as before. */
  private isForeignTo(table: string, anchor: string): boolean {
    const { serverId, store } = this.parts
    if (store.get(table + refusalOf(anchor)) || isDroppedIn(store, table, ANCHOR, anchor)) return true
    const wasDropped = store.get(table + dropOf(anchor)) !== undefined
    return wasDropped && readEntity(store, ANCHOR.find(store, anchor)!)?.createdBy !== serverId
  }

  /** The entities that have the id of a refused row which has left the table. */
  private namesakesOfDropped(rows: readonly TableRow[], released: ReadonlyMap<string, Release>): Entity[] {
    const { store, type } = this.parts
    const present = new Set(rows.map(({ id }) => id))
    const hasLeft = (id: string) => (released.has(id) ? released.get(id) === 'discarded' : !present.has(id))
    return store
      .list(type.prefix)
      .flatMap((entry) => readEntity(store, entry) ?? [])
      .filter(({ id }) => hasLeft(id) && this.isRefused(id))
  }

  private stemsFromMesh(row: TableRow): boolean {
    const { store, type } = this.parts
    const entry = row.createdBy === undefined ? undefined : type.find(store, String(row.id))
    const entity = entry && ifReadable(() => type.decode(store, entry))
    return (
      entity !== undefined && entity.createdBy === row.createdBy && entity.createdAtMs === row.createdAtMs
    )
  }

  private async record(
    refused: readonly TableRow[],
    namesakes: readonly Entity[],
    signal: AbortSignal,
  ): Promise<void> {
    const { store } = this.parts
    const wanted = new Map([
      ...refused.map(
        (row) => [this.prefix + refusalOf(row.id), this.foreignAnchorOf(row)?.table ?? ''] as const,
      ),
      ...this.marks.map((mark) => [this.prefix + mark, ''] as const),
    ])
    const isStored = (key: string, value: string) => store.get(key) && text(store.get(key)!.value) === value
    const operations: Operation[] = [
      // These come first, so that an id is never without both its refusal and this mark.
      ...namesakes.map((entity) => putText(this.prefix + dropOf(entity.id), creationOf(entity))),
      ...store.list(`${this.prefix}refused/`).flatMap(({ key }) => (wanted.has(key) ? [] : remove(key))),
      ...[...wanted].flatMap(([key, value]) => (isStored(key, value) ? [] : putText(key, value))),
    ]
    while (operations.length > 0)
      await store.transact({ success: operations.splice(0, STATE_MACHINE_LIMITS.maxOperations) }, { signal })
  }

  private get marks(): string[] {
    const { worlds } = this.parts
    return worlds ? [NO_WORLD, ...worlds].map(markOf) : ['all']
  }

  private has(name: string): boolean {
    return this.parts.store.get(this.prefix + name) !== undefined
  }
}

/** Leaves out the fields that the mesh adds, so that a stored entity can be created again. */
export function contentOf<Row extends object>(row: Row): Row {
  if (typeof row !== 'object' || row === null || !('version' in row || 'createdBy' in row)) return row
  const content = Object.entries(row).filter(([name]) => !ADDED_FIELDS.has(name as keyof Entity))
  return withoutEmptyFilter(Object.fromEntries(content)) as Row
}

/**
 * Whether the entity would only replace the row's own `createdBy`, which may name a player. A row with a `version` needs the
 * mesh's, since the game may pass it as `expectedVersion`.
 */
export function hasOwnCreator(row: TableRow, entity: Entity): boolean {
  if (row.version !== undefined || row.createdBy === undefined || row.createdBy === entity.createdBy)
    return false
  return Object.entries(contentOf(row)).every(
    ([name, value]) => value === undefined || isDeepStrictEqual(value, entity[name as keyof Entity]),
  )
}

/** A hopper without a filter is shown with an empty blacklist. Taking that for a choice would invert its first list. */
function withoutEmptyFilter<Row extends Partial<TableRow>>(row: Row): Row {
  const { filter, items, ...rest } = row
  return filter === 'blacklist' && items?.length === 0 ? (rest as Row) : row
}

/** Stands for the rows that belong to every world, such as shared storages. */
const NO_WORLD = ''

function markOf(world: string): string {
  return `world/${hashOf(world)}`
}

function refusalOf(id: string): string {
  return `refused/${hashOf(id)}`
}

function dropOf(id: string): string {
  return `dropped/${hashOf(id)}`
}

/** Tells an entity from a later one with the same id. */
function creationOf({ createdAtMs, createdBy }: Entity): string {
  return `${createdAtMs} ${createdBy}`
}

function isDroppedIn(store: StrongKeys, table: string, type: EntityType, id: string): boolean {
  const mark = store.get(table + dropOf(id))
  const entry = mark && type.find(store, id)
  const entity = entry && readEntity(store, entry)
  return entity !== undefined && text(mark!.value) === creationOf(entity)
}

function hashOf(name: string): string {
  return contentHash(String(name)).slice(0, 32)
}
