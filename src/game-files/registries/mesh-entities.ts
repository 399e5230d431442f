import type { StrongKeys } from '../../consensus/group/strong-keys.js'
import type { KeyValue } from '../../consensus/kv/key-value-store.js'
import {
  ANCHOR,
  type EntityType,
  type Placed,
  pathOf,
  readEntity,
  worldsOf,
} from '../../consensus/registry/entity-types.js'
import type { StorePast } from '../../consensus/registry/store-past.js'
import type { Tombstones } from '../../consensus/registry/tombstones.js'

export interface MeshEntitiesParts {
  readonly store: StrongKeys
  readonly tombstones: Pick<Tombstones, 'find'>
  readonly past: Pick<StorePast, 'entries' | 'history'>
  readonly type: EntityType
  /** Undefined for all worlds. */
  readonly worlds: ReadonlySet<string> | undefined
}

/** Says where an entity stands, whether it concerns a registry, and whether it was deleted. Each comparison takes a new one. */
export class MeshEntities {
  private earlier: ReadonlyMap<string, KeyValue> | undefined

  constructor(private readonly parts: MeshEntitiesParts) {}

  has(id: string): boolean {
    return this.parts.type.find(this.parts.store, id) !== undefined
  }

  /** Whether the entity or row stands in one of the registry's worlds. */
  isChosen(entity: Placed): boolean {
    return this.parts.worlds === undefined || this.areChosen(this.worldsOf(entity))
  }

  areChosen(worlds: readonly string[]): boolean {
    const chosen = this.parts.worlds
    return chosen === undefined || worlds.length === 0 || worlds.some((world) => chosen.has(world))
  }

  worldsOf(entity: Placed): string[] {
    const { store } = this.parts
    return worldsOf(entity, (id) => {
      const entry = ANCHOR.find(store, id)
      const anchor = entry && readEntity(store, entry)
      return anchor ? this.worldsOf(anchor) : (this.deletedFrom(id, ANCHOR) ?? [])
    })
  }

  /** The last worlds of an entity that the strong keys lack. Undefined unless it is known to have been deleted in this mesh. */
  deletedFrom(id: string, type = this.parts.type): readonly string[] | undefined {
    return this.parts.tombstones.find(type, String(id)) ?? this.earlierWorlds(id, type)
  }

  /** Whether a deleted entity has never been seen in the world of this row. It then only shares its id, as after copying a server's folder. */
  isNamesakeOfDeleted(row: Placed): boolean {
    const worlds = [this.deletedFrom(row.id) ?? [], this.earlierWorlds(row.id) ?? []].flat()
    return row.world !== undefined && !worlds.includes(row.world)
  }

  /** The worlds in which this server's copy has had the entity before, if it knows. */
  earlierWorlds(id: string, type = this.parts.type): readonly string[] | undefined {
    this.earlier ??= this.parts.past.entries()
    const entry = this.earlier.get(pathOf(type, String(id)))
    const entity = entry && readEntity(this.parts.store, entry)
    if (entity === undefined) return undefined
    return worldsOf(entity, (anchor) => this.earlierWorlds(anchor, ANCHOR) ?? this.worldsOf({ id, anchor }))
  }
}
