import { log } from 'node:console'
import { randomBytes } from 'node:crypto'
import { MemoryBackend, MeshNode } from 'silo-mesh'

// A MemoryBackend connects the servers of one process, which then need no links.
const backend = new MemoryBackend()
const secret = randomBytes(32)
await using lobby = await MeshNode.start({ clusterId: 'skyblock', serverId: 'lobby-1', secret, backend })
await using mine = await MeshNode.start({ clusterId: 'skyblock', serverId: 'mine-1', secret, backend })
await Promise.all([lobby.ready, mine.ready])

lobby.storage('vault').deposit('minecraft:diamond', 100)
for await (const { quantity } of mine.storage('vault').changes()) if (quantity === 100n) break
const taken = await mine.storage('vault').withdraw('minecraft:diamond', 30)
log('mine-1 takes', taken.amount, taken.kind)
