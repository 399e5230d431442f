// Two servers share a value through a Redis. It needs `npm install ioredis`, and leaves a few keys below `silo:`.
import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { createSyncProvider } from 'silo-mesh'

// Each run is a new mesh. A real server has a fixed `clusterId`, a `secretFile` and a `dataDir`.
const clusterId = `demo-${Date.now()}`
const secret = randomBytes(32)
const url = process.env.REDIS_URL ?? 'redis://127.0.0.1:6379'

async function connect(serverId: string) {
  const localServer = { clusterId, serverId, hostname: '', port: 0 }
  const provider = createSyncProvider({
    clusterId,
    localServer,
    backendType: 'REDIS',
    node: { secret, backend: { type: 'redis', url } },
  })
  await provider.connect(localServer)
  return provider
}

const lobby = await connect('lobby')
const mine = await connect('mine')
await lobby.executeAtomic('motd', () => lobby.setState('motd', Buffer.from('welcome')))
const motd = await mine.executeAtomic('motd', () => mine.getState('motd'))
log('mine reads:', new TextDecoder().decode(motd))
await mine.disconnect()
await lobby.disconnect()
