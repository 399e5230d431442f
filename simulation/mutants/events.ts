import { StorageChanges } from '../../src/items/events/core/storage-changes.js'
import { Delivery } from '../../src/items/events/delivery.js'
import { HandledUpTo } from '../../src/items/events/published-events.js'
import { Publications } from '../../src/items/shared/publications.js'
import { addQuantities } from '../../src/state/model/quantity.js'
import { type EntryRow, NO_CELL } from '../../src/state/model/rows.js'
import type { Partition, ReplicaState } from '../../src/state/partition/partition.js'
import type { Mutant } from './mutant.js'

const NONE = { deposited: 0, compensated: 0, withdrawn: 0 }

const eventLost: Mutant = {
  name: 'an-event-lost-now-and-then',
  invariant: 'E1',
  withinSeeds: 20,
  apply(run) {
    let arrivals = 0
    run.override(Publications.prototype, 'arrived', (original) => {
      return function (this: Publications, partition, entry) {
        if (++arrivals % 10 !== 0) original.call(this, partition, entry)
      }
    })
  },
}

const eventRepeated: Mutant = {
  name: 'an-event-delivered-twice-now-and-then',
  invariant: 'E2',
  withinSeeds: 20,
  apply(run) {
    let arrivals = 0
    run.override(Publications.prototype, 'arrived', (original) => {
      return function (this: Publications, partition, entry) {
        original.call(this, partition, entry)
        if (++arrivals % 10 === 0) original.call(this, partition, entry)
      }
    })
  },
}

const eventsOutOfOrder: Mutant = {
  name: 'events-wait-now-and-then',
  invariant: 'E4',
  withinSeeds: 20,
  workload: 'events',
  apply(run) {
    let events = 0
    run.override(Delivery.prototype, 'push', (original) => {
      return function (this: Delivery, event) {
        if (++events % 10 !== 0) original.call(this, event)
        else run.cluster.after(2_000, () => original.call(this, event))
      }
    })
  },
}

const foldsAreDeposits: Mutant = {
  name: 'a-fold-shows-as-a-deposit',
  invariant: 'E5',
  withinSeeds: 20,
  workload: 'long-lives',
  apply(run) {
    // Sum each cell alone, ignoring the cells that it has folded.
    run.override(StorageChanges.prototype as unknown as { sumsOf(entry: EntryRow): object }, 'sumsOf', () => {
      return function (this: unknown, entry: EntryRow) {
        const { partition, writer } = this as { partition: Partition; writer: ReplicaState }
        const row = partition.table.findCell(entry, writer.index)
        const { compensated, deposited, withdrawn } =
          row === NO_CELL ? NONE : partition.table.counterValue(row)
        return { compensated, deposited: addQuantities(deposited, compensated), withdrawn }
      }
    })
  },
}

const missedIsLost: Mutant = {
  name: 'what-a-subscriber-has-missed-is-lost',
  invariant: 'E6',
  withinSeeds: 20,
  workload: 'events',
  weather: { crash: 12 },
  apply(run) {
    run.override(HandledUpTo.prototype, 'others', () => () => [])
  },
}

export const eventMutants: readonly Mutant[] = [
  eventLost,
  eventRepeated,
  eventsOutOfOrder,
  foldsAreDeposits,
  missedIsLost,
]
