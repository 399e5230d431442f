import { placeText, type StoragePlace } from '../../base/model/storage-place.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { Coalesced } from '../../base/util/coalesced.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { Room } from './room.js'

/** A storage holds more than its capacity allows. Nothing is destroyed: it takes no insertions until it has space again. */
export interface CapacityExcess {
  /** The id of the storage. */
  readonly storage: string
  /** Its world, or undefined when all servers share it. */
  readonly world: string | undefined
  /** The limit that is exceeded. */
  readonly limit: 'items' | 'kinds' | 'perKind'
  /** By how many items or kinds. */
  readonly excess: bigint
  /** For `perKind`, the key of the item. */
  readonly item: string | undefined
}

/** Changed items of one storage that are remembered until the next look. A further one is noticed when it changes again. */
const MAX_ITEMS_PER_LOOK = 1_024
/** Excesses that are remembered as reported. Beyond it the memory is cleared, so some are reported a second time. */
export const MAX_REPORTED_EXCESSES = 65_536

interface CapacityAlarmPorts {
  readonly scheduler: Scheduler
  /** Undefined when the storage's world has left this server. */
  readonly roomIn: (place: StoragePlace) => Room | undefined
  readonly report: (excess: CapacityExcess) => void
}

/**
 * Reports once when a storage comes to exceed a limit, and again only after it has been within that limit. It looks a
 * turn after the change, because a merge passes through states that never existed on the writer.
 */
export class CapacityAlarm {
  /** The storages with a capacity that have changed in this turn. The next turn empties it. */
  private readonly changed = new Map<string, { place: StoragePlace; items: Set<string> }>()
  /** At most `MAX_REPORTED_EXCESSES`, each removed when its storage is within the limit again. */
  private readonly reported = new Set<string>()
  private readonly look: Coalesced

  constructor(private readonly ports: CapacityAlarmPorts) {
    this.look = new Coalesced(ports.scheduler, () => this.lookAtChanged())
  }

  /** An item has changed in a storage that has a capacity. */
  itemChanged(place: StoragePlace, item: string): void {
    const change = this.changed.get(placeText(place)) ?? { place, items: new Set<string>() }
    this.changed.set(placeText(place), change)
    if (change.items.size < MAX_ITEMS_PER_LOOK) change.items.add(item)
    this.look.ask()
  }

  stop(): void {
    this.look.stop()
  }

  private lookAtChanged(): void {
    const changes = [...this.changed.values()]
    this.changed.clear()
    for (const { items, place } of changes) {
      const room = this.ports.roomIn(place)
      if (!room) continue
      const { excess } = room.totals()
      this.judge({ ...place, limit: 'items', excess: excess.items, item: undefined })
      this.judge({ ...place, limit: 'kinds', excess: BigInt(excess.kinds), item: undefined })
      for (const item of items) this.judge({ ...place, limit: 'perKind', excess: room.excessOf(item), item })
    }
  }

  private judge(found: CapacityExcess): void {
    const key = `${found.limit}\n${found.item ?? ''}\n${placeText(found)}`
    if (found.excess === 0n) this.reported.delete(key)
    if (found.excess === 0n || this.reported.has(key)) return
    if (this.reported.size >= MAX_REPORTED_EXCESSES) this.reported.clear()
    this.reported.add(key)
    this.ports.report(jsonSafe(found))
  }
}
