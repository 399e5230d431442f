/**
 * An entity that the strong keys lack may have been deleted, or may never have been in this mesh. A game's own table must drop
 * the first and keep the second, so every deletion leaves a tombstone, which holds the entity's worlds.
 */

import { encodeMessage } from '../../base/codec/encode.js'
import { expectArray, expectString } from '../../base/codec/expect.js'
import { ifReadable } from '../../base/codec/readable.js'
import { decodeTuple } from '../../base/codec/safe-cbor.js'
import { ConflictError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import { MAX_WORLD_ID_LENGTH } from '../../base/model/names.js'
import type { Environment } from '../../base/ports/environment.js'
import { isStoreFull } from '../group/strong-client.js'
import type { StrongKeys, StrongOptions } from '../group/strong-keys.js'
import type { Comparison, Operation } from '../kv/commands.js'
import { STATE_MACHINE_LIMITS } from '../kv/limits.js'
import { type Committed, change, type Plan } from './attempts.js'
import { type EntityType, pathOf, pathOfKey, readEntity, worldsOf } from './entity-types.js'
import { anchorKey, TOMBSTONE_PREFIX } from './keys.js'
import { put, remove } from './values.js'

/** The deletions that the mesh remembers. A table that has missed more keeps and reports the rows of the oldest. */
export const MAX_TOMBSTONES = 32_768
/** Pruning lists all tombstones, so a server does it at its first deletion and then after this many. */
const PRUNE_EVERY = 256
const FORMAT_VERSION = 1

interface TombstoneParts {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock'>
  readonly logger: Logger
}

export class Tombstones {
  private deletions = 0

  constructor(
    private readonly parts: TombstoneParts,
    private readonly limit = MAX_TOMBSTONES,
  ) {}

  /** The worlds in which a deleted entity stood. Undefined without a tombstone. An entity that was created again keeps it. */
  find(type: EntityType, id: string): readonly string[] | undefined {
    const found = this.parts.store.get(TOMBSTONE_PREFIX + pathOf(type, id))
    return found && ifReadable(() => decodeWorlds(found.value))
  }

  /** Returns the comparison that no entity with this key is deleted until the commit. @throws ConflictError if one was */
  requireNone(entityKey: string): Comparison {
    const key = TOMBSTONE_PREFIX + pathOfKey(entityKey)
    if (this.parts.store.get(key)) throw new ConflictError('the mesh has had this id, and it was deleted')
    return { key, target: 'exists', exists: false }
  }

  /** Commits a deletion as `change` does, together with a tombstone for each entity that it removes. */
  async commit(what: string, options: StrongOptions, prepare: () => Plan): Promise<Committed | undefined> {
    const withTombstones = (): Plan => {
      const { operations, ...plan } = prepare()
      const tombstones = operations.flatMap((operation) => this.tombstoneFor(operation) ?? [])
      return { ...plan, operations: [...operations, ...tombstones] }
    }
    const committed = await change(this.parts, what, options, withTombstones).catch((error: unknown) => {
      // Deleting is the way out of a full store, so it must not need space.
      if (isStoreFull(error)) return change(this.parts, what, options, prepare)
      throw error
    })
    if (this.deletions++ % PRUNE_EVERY === 0)
      this.prune().catch((error: unknown) =>
        this.parts.logger.info({ error }, 'old tombstones stay until a later deletion removes them'),
      )
    return committed
  }

  private tombstoneFor(operation: Operation): Operation | undefined {
    if (operation.kind !== 'delete') return undefined
    const path = pathOfKey(operation.key)
    if (path === undefined) return undefined
    return put(TOMBSTONE_PREFIX + path, encodeMessage([FORMAT_VERSION, this.worldsAt(operation.key)]))
  }

  private worldsAt(key: string): string[] {
    const { store } = this.parts
    const entry = store.get(key)
    const entity = entry && readEntity(store, entry)
    return entity ? worldsOf(entity, (anchor) => this.worldsAt(anchorKey(anchor))) : []
  }

  private async prune(): Promise<void> {
    const { store } = this.parts
    const all = store.list(TOMBSTONE_PREFIX)
    if (all.length <= this.limit) return
    const surplus = all.sort((first, second) => second.modRevision - first.modRevision).slice(this.limit)
    while (surplus.length > 0) {
      const some = surplus.splice(-STATE_MACHINE_LIMITS.maxOperations)
      await store.transact({ success: some.map(({ key }) => remove(key)) })
    }
  }
}

/** @throws FrameError */
function decodeWorlds(value: Uint8Array): string[] | undefined {
  const [format, worlds] = decodeTuple(value)
  if (format !== FORMAT_VERSION) return undefined
  return expectArray(worlds, 2, 'tombstone.worlds').map((world) =>
    expectString(world, MAX_WORLD_ID_LENGTH, 'tombstone.world'),
  )
}
