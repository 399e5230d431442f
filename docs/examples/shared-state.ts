import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { MeshNode } from 'silo-mesh'

const common = { clusterId: 'skyblock', secret: randomBytes(32), listen: { host: '127.0.0.1', port: 0 } }
await using first = await MeshNode.start({ ...common, serverId: 'first', found: true, ephemeral: true })
await using second = await MeshNode.start({
  ...common,
  serverId: 'second',
  peers: [first.address],
  durability: 'memory',
})
await second.ready

// A published event reaches every server that connects within the retention time.
const events = second.events.subscribe()
first.events.publish({ type: 'STORAGE_SYNC_FULL', entityType: 'storage', entityId: 'vault' })
for await (const event of events) {
  if (event.origin !== 'first' || event.entityType !== 'storage') continue
  log('second hears', event.type, event.entityId)
  break
}

// Shared values are last-writer-wins registers. Use them for settings, never for quantities.
await first.state.set('motd', Buffer.from('welcome'), { timeToLiveMs: 60_000 }).reached('STRONG')
log('motd:', Buffer.from(second.state.get('motd') ?? []).toString())
