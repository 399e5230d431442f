import t from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { inspect } from '../../../src/node/inspect.js'
import { CellKind, type ObjectCell } from '../../../src/state/model/cell.js'
import { LoopbackMesh } from '../loopback-mesh.js'

t.test('an event fits its cell when thousands of servers have been there', async (t) => {
  const mesh = new LoopbackMesh(t)
  const node = await mesh.startInMemory('first')
  const shared = inspect(node).partitions.get('')!
  for (let number = 0; number < 5_000; number++) {
    const incarnation = number.toString(16).padStart(32, '0')
    const replica = `${'minigame'.repeat(7)}-${number}@${incarnation}`
    shared.merge({ partition: '', replica, from: 0, to: 1, horizon: 1, repair: false, cells: [] })
  }
  const payload = new Uint8Array(32 * 1024)
  const round = { type: 'custom:test', entityType: 'round', entityId: '1', payload } as const
  const { event, receipt } = node.events.publish(round)
  await receipt.durable
  const named = Object.keys(event.vectorClock)
  t.ok(named.length > 100 && named.length < 1_000, `${named.length} replicas are named`)
  t.ok(named.includes(node.status().replica), 'the one that wrote it among them')
})

t.test(
  'an event of an unknown type, or without the payload of its type, harms nobody, and is passed on',
  async (t) => {
    const mesh = new LoopbackMesh(t)
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (_: object, message: string) => void warnings.push(message) }
    const node = await mesh.startInMemory('first', { logger })
    const shared = inspect(node).partitions.get('')!
    const heard: string[] = []
    node.on('event', ({ entityId }) => heard.push(entityId))
    const replica = `later@${'0'.repeat(32)}`
    const types = ['MOON_ECLIPSE', 'custom:known', 'STORAGE_DEPOSIT']
    const cells = types.map((type, position): ObjectCell => {
      const value = [1e15, type, 'moon', String(position), 'later', Date.now(), new Uint8Array(), []] as const
      return { kind: CellKind.event, number: position + 1, namespace: '', key: `event-${position}`, value }
    })
    shared.merge({ partition: '', replica, from: 0, to: 3, horizon: 3, repair: false, cells })
    t.same(heard, ['1'])
    t.equal(warnings.filter((message) => message.includes('cannot be read')).length, 1)
    t.same(shared.deltaSince(replica, 0, 10_000)?.cells, cells)
  },
)
