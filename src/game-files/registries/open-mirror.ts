import { ObserverError } from '../../base/model/errors.js'
import { firstFew } from '../../base/util/first-few.js'
import { callHost } from '../../base/util/host-callback.js'
import type { StrongOptions } from '../../consensus/group/strong-keys.js'
import type { RegistryParts } from '../../consensus/registry/anchors.js'
import type { Entity } from '../../consensus/registry/entity.js'
import { ANCHOR, type EntityType } from '../../consensus/registry/entity-types.js'
import { registryAccess } from '../../node/access/registry.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { RegistryChange, RegistryDelegate } from './registry-delegate.js'
import { RegistryMirror } from './registry-mirror.js'
import type { KeptRow, RegistryOptions } from './registry-options.js'
import { type OwnFields, TableAdoption } from './table-adoption.js'

/** The most rows that one warning names. */
const MAX_NAMED = 5

/** What a registry mirrors, and into which table. It outlasts the nodes of a provider. */
export interface MirroredTable<Stored extends Entity> {
  readonly type: EntityType<Stored>
  /** The class of the node's calls for this type, such as `Anchors`. */
  readonly Calls: new (
    parts: RegistryParts,
  ) => { create(row: never, options: StrongOptions): Promise<Stored> }
  readonly delegate: RegistryDelegate<Stored>
  readonly options: RegistryOptions<{ readonly id?: string }>
}

/** By node and name, the tables of anchors that are adopted, on which the node's transfers depend. */
const anchorTables = new WeakMap<
  MeshNode,
  Map<string, { readonly adoption: TableAdoption; isOpen(): boolean }>
>()

/** Assembles the mirror of a table on one node. @throws ObserverError if an observer is to adopt rows */
export function openMirror<Stored extends Entity>(
  node: MeshNode,
  { Calls, delegate, options, type }: MirroredTable<Stored>,
  onChange: (change: RegistryChange<Stored>) => void,
): RegistryMirror<Stored> {
  const { alert, config, environment, freshness, parts, past } = registryAccess(node)
  const { adopt: existing, discardUnknown = false, onKept } = options
  if (existing && config.observer) throw new ObserverError()
  if (!anchorTables.has(node)) anchorTables.set(node, new Map())
  const ofAnchors = anchorTables.get(node)!
  const common = { store: parts.store, type, worlds: options.worlds && new Set(options.worlds) }
  const calls = new Calls({ ...parts, refusesDeleted: true })
  const adoption =
    existing &&
    new TableAdoption({
      ...common,
      existing,
      serverId: config.serverId,
      create: (row, limits) => calls.create(row as never, limits),
      areAnchorsDue: () =>
        type.name !== ANCHOR.name &&
        [...ofAnchors.values()].some((each) => each.isOpen() && !each.adoption.isRecorded),
      anchorTables: () => [...ofAnchors.values()].map((each) => each.adoption.prefix),
      scheduler: environment.scheduler,
      onOwnFields: (rows) => alert({ rows: rows.length }, describeOwnFields(type, rows)),
    })
  const mirror = new RegistryMirror({
    ...common,
    adoption,
    alert,
    delegate,
    discardUnknown,
    freshness,
    past,
    tombstones: parts.tombstones,
    scheduler: environment.scheduler,
    logger: config.logger,
    onChange,
    onKept: (rows) => {
      const onError = (error: unknown) => alert({ error }, `onKept() has failed: ${String(error)}`)
      if (onKept) for (const row of rows) callHost(onKept, [row], onError)
      else alert({ rows: rows.length }, describeKept(type, rows, existing?.table))
    },
  })
  if (adoption && type.name === ANCHOR.name)
    ofAnchors.set(existing.table, { adoption, isOpen: () => mirror.isOpen })
  return mirror
}

function describeOwnFields(type: EntityType, rows: readonly OwnFields[]): string {
  const named = rows.map(({ id, ...own }) => {
    const values = Object.entries(own).map(([name, value]) => `${name}: ${String(value)}`)
    return `${JSON.stringify(id)} (${values.join(', ')})`
  })
  return `the ${type.name} registry has adopted rows with fields that the mesh sets itself: ${firstFew(named, MAX_NAMED)}. The table gets the mesh's values for them, at once if the row has a version and at the latest with its next update, so keep your own in metadata (docs/guide/provider.md)`
}

function describeKept(type: EntityType, rows: readonly KeptRow[], table: string | undefined): string {
  const named = rows.map(
    ({ error, id }) => `${JSON.stringify(String(id))} (${error?.message ?? 'unknown to the mesh'})`,
  )
  const ofUnknown =
    table === undefined
      ? 'Pass the option adopt to take them into the mesh, or discardUnknown to remove them'
      : `The mesh has adopted a table named ${JSON.stringify(table)} before, so give each server's table its own name, or register or delete these rows`
  const remedy = rows.some(({ reason }) => reason === 'unknown')
    ? ofUnknown
    : 'Correct or unregister them. Every start tries them again, but a row that gets a new id needs register'
  return `the ${type.name} registry keeps rows that this mesh does not have: ${firstFew(named, MAX_NAMED)}. ${remedy} (docs/guide/provider.md)`
}
