import t from 'tap'
import type { SyncEvent } from '../../../src/base/model/event.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import { NodeEmitter } from '../../../src/node/node-events.js'
import { ServerEvents } from '../../../src/node/server-events.js'

const environment = {
  clock: { wallMs: () => 1_700_000_000_000.5, monotonicMs: () => 0 },
  random: { uniform: () => 0.5, bytes: (length: number) => new Uint8Array(length).fill(7) },
}

t.test('a node emits what it alone has seen, each as a named event and as a SyncEvent', async (t) => {
  const emitter = new NodeEmitter(silentLogger)
  const heard: unknown[] = []
  const events: SyncEvent[] = []
  emitter.on('event', (event) => events.push(event))
  for (const name of ['serverJoin', 'serverLeave', 'mismatch'] as const)
    emitter.on(name, (event) => heard.push([name, event]))
  const serverEvents = new ServerEvents(emitter, environment, 'a')
  serverEvents.statusChanged({ server: 'b', before: 'dead', after: 'alive', lastedMs: 1 })
  serverEvents.statusChanged({ server: 'b', before: 'alive', after: 'suspect', lastedMs: 1 })
  serverEvents.statusChanged({ server: 'b', before: 'suspect', after: 'dead', lastedMs: 1 })
  serverEvents.fullSync({ server: 'b', partition: '', replica: 'c@1' })
  t.same(heard, [
    ['serverJoin', { serverId: 'b' }],
    ['serverLeave', { serverId: 'b', reason: 'dead' }],
    ['mismatch', { serverId: 'b', partition: '', replica: 'c@1' }],
  ])
  t.same(
    events.map(({ type, entityType, entityId }) => [type, entityType, entityId]),
    [
      ['SERVER_JOIN', 'server', 'b'],
      ['SERVER_LEAVE', 'server', 'b'],
      ['STORAGE_SYNC_FULL', 'replica', 'c@1'],
    ],
  )
  t.match(events[2], { origin: 'a', timestampMs: 1_700_000_000_000, vectorClock: {} })
})
