import { MAX_PARTED_BYTES } from '../../src/base/codec/wire-value.js'
import { MAX_CHANNEL_MESSAGE_BYTES } from '../../src/base/ports/environment.js'
import { MAX_BULK_QUEUE_BYTES } from '../../src/mesh/link/link.js'
import { inspect } from '../../src/node/inspect.js'
import type { EntryRow } from '../../src/state/model/rows.js'
import type { Generation } from '../../src/state/partition/own-writes.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** The most that one end of a connection may have buffered in its channel, which peaks while a link closes. */
const MAX_CHANNEL_BYTES = 8 * MAX_CHANNEL_MESSAGE_BYTES + MAX_PARTED_BYTES
/** The backlog up to which a link still accepts a message that is larger than the rest of its queue. */
const HALF_OF_BULK_BYTES = MAX_BULK_QUEUE_BYTES / 2
/** Events waiting in the kernel for one server: timers, messages, disk operations. */
const MAX_EVENTS_PER_SERVER = 20_000

/** A slow or dead peer costs bounded memory, and so do peers that a server does not find (Q1). */
export function boundedQueues(run: Run): Checker {
  return {
    invariants: ['Q1'],
    observe() {
      run.checked('Q1')
      for (const channel of run.cluster.network.channels()) {
        if (channel.bufferedBytes > MAX_CHANNEL_BYTES) {
          run.fail(
            'Q1',
            `a channel to ${channel.remoteAddress} holds ${channel.bufferedBytes} bytes`,
            channel.server,
          )
        }
      }
      for (const { generation, name, node, number } of run.cluster.servers) {
        if (node === undefined) continue
        const { links, partitions, unnumberedGenerations } = inspect(node)
        for (const partition of partitions.values()) {
          const changes = mostOfOneEntry(unnumberedGenerations(partition))
          // Each start may hold one unnumbered change per entry, and interrupted numbering may leave a few more.
          if (changes > generation + 2)
            run.fail('Q1', `${changes} changes of one entry wait for a number on ${name}`, number)
        }
        for (const [peer, { bulkBufferedBytes, largestBulkBytes }] of links) {
          if (bulkBufferedBytes <= Math.max(MAX_BULK_QUEUE_BYTES, HALF_OF_BULK_BYTES + largestBulkBytes))
            continue
          run.fail('Q1', `${name} has ${bulkBufferedBytes} bytes of bulk waiting for ${peer}`, number)
        }
      }
      const waiting = run.cluster.kernel.waiting
      if (waiting > run.plannedEvents + MAX_EVENTS_PER_SERVER * run.cluster.servers.length) {
        run.fail('Q1', `${waiting} events wait in the kernel`, undefined)
      }
    },
  }
}

function mostOfOneEntry(generations: readonly Generation[]): number {
  const counts = new Map<EntryRow, number>()
  for (const { entry } of generations.flat()) counts.set(entry, (counts.get(entry) ?? 0) + 1)
  return Math.max(0, ...counts.values())
}
