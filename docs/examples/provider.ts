import { log } from 'node:console'
import { createSyncProvider, type SyncProvider } from 'silo-mesh'

/** This function depends only on `SyncProvider`, so it runs on every backend. */
async function sell(provider: SyncProvider, lot: string): Promise<void> {
  const number = await provider.incrementCounter('sales', 1)
  await provider.executeAtomic(`auction:${lot}`, async ({ mayLackWrites }) => {
    if (mayLackWrites) throw new Error(`a server that is away may have sold ${lot}`)
    // Otherwise a lock's holder has what the earlier holders wrote, whichever server they were on.
    if (await provider.getState(`sold:${lot}`)) return
    await provider.setState(`sold:${lot}`, Buffer.from(String(number)), { timeToLiveMs: 3_600_000 })
    await provider.publish({ type: 'custom:sold', entityType: 'lot', entityId: lot })
  })
}

const localServer = { clusterId: 'skyblock', serverId: 'lobby-1', hostname: '', port: 0 }
const provider = createSyncProvider({ clusterId: 'skyblock', localServer, backendType: 'MEMORY' })
await provider.connect(localServer)
provider.subscribe({ types: ['custom:sold'], onEvent: (event) => log('sold:', event.entityId) })
await Promise.all([sell(provider, 'sword'), sell(provider, 'sword'), sell(provider, 'shield')])
log('sales:', await provider.incrementCounter('sales', 0))

// Storages belong to the node behind the provider.
provider.node.storage('vault').deposit('minecraft:diamond', 100)
log('diamonds:', provider.node.storage('vault').quantity('minecraft:diamond'))
await provider.disconnect()
