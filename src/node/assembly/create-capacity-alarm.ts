import { partitionOfWorld, SHARED_PARTITION } from '../../durable/commit/partitions.js'
import { CapacityAlarm } from '../../items/storage/capacity-alarm.js'
import { Room } from '../../items/storage/room.js'
import type { NodeCore } from '../node-core.js'

type AlarmHost = Pick<
  NodeCore,
  'config' | 'emitter' | 'environment' | 'partition' | 'registry' | 'settlements'
>

/** Reports storages that exceed their capacity, in the log and as the event `overCapacity`. */
export function createCapacityAlarm(node: AlarmHost): CapacityAlarm {
  const alarm = new CapacityAlarm({
    scheduler: node.environment.scheduler,
    roomIn(place) {
      const partition = node.partition(
        place.world === undefined ? SHARED_PARTITION : partitionOfWorld(place.world),
      )
      if (!partition) return undefined
      const { entries } = node.settlements.of(partition)
      return new Room(node.registry.storages.capacityOf(place), { partition, entries }, place.storage)
    },
    report(excess) {
      node.config.logger.warn(
        { ...excess, excess: String(excess.excess) },
        'a storage exceeds its capacity, and takes no insertions until items are removed',
      )
      node.emitter.emit('overCapacity', excess)
    },
  })
  node.emitter.on('stopped', () => alarm.stop())
  return alarm
}
