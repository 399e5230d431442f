import { log } from 'node:console'
import { MeshNode } from 'silo-mesh'
import { serveAdmin } from 'silo-mesh/admin'

const secret = crypto.getRandomValues(new Uint8Array(32))
await using node = await MeshNode.start({
  clusterId: 'skyblock',
  serverId: 'lobby-1',
  secret,
  durability: 'memory',
})

await using admin = await serveAdmin(node, { http: '127.0.0.1:0' })
log('alive:', await (await fetch(`${admin.url}/livez`)).text())
