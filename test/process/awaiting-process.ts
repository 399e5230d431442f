import { setTimeout as pause } from 'node:timers/promises'
import { MeshNode, type MeshNodeOptions } from '../../src/index.js'
import { SECRET } from '../node/loopback-mesh.js'

/**
 * A program that does nothing but await its node. It never calls `process.exit`: it ends when nothing is left to do,
 * and Node says 13 when that happens in the middle of an await.
 */
const NOBODY = 'ws://127.0.0.1:1'

const start = (serverId: string, options: Partial<MeshNodeOptions>) =>
  MeshNode.start({
    clusterId: 'test',
    serverId,
    secret: SECRET,
    heartbeatIntervalMs: 100,
    ...(options.dataDir === undefined && { durability: 'memory' }),
    ...options,
  })

/** How a promise ended, as one word. */
const outcome = (promise: Promise<unknown>) =>
  promise.then(
    () => 'resolved',
    (error) => error.code ?? String(error),
  )

const programs: Readonly<Record<string, () => Promise<unknown>>> = {
  /** It only dials, and its peer is away. */
  async alone() {
    const options = { peers: [NOBODY], dataDir: process.argv[3]! }
    const before = await start('alone', options)
    before.storage('vault').deposit('minecraft:diamond', 10)
    await before.stop()
    const node = await start('alone', options)
    const vault = node.storage('vault')
    const receipt = vault.deposit('minecraft:emerald', 1)
    const late = await outcome(receipt.reached('QUORUM', { timeoutMs: 50 }))
    // After a restart it cannot be certain of its rights until it has met a peer.
    const provisional = await vault.withdraw('minecraft:diamond', 1, { mode: 'optimistic' })
    const pending = {
      ready: node.ready,
      reached: receipt.reached('STRONG', { timeoutMs: 60_000 }),
      flushed: node.flush('QUORUM', { timeoutMs: 60_000 }),
      read: vault.read('minecraft:diamond', { level: 'QUORUM', timeoutMs: 60_000 }),
      settled: provisional.settled,
      borrowed: vault.withdraw('minecraft:diamond', 5, { mode: 'backed', timeoutMs: 60_000 }),
      locked: node.locks.executeAtomic('key', () => undefined, { timeoutMs: 60_000 }),
      event: node.events.subscribe().next(),
      change: vault.changes().next(),
    }
    const ended = Object.entries(pending).map(async ([name, promise]) => [name, await outcome(promise)])
    await node.stop()
    return { late, ...Object.fromEntries(await Promise.all(ended)) }
  },

  /** Two linked servers that listen, and that the program forgets. */
  async forgotten() {
    const listen = { host: '127.0.0.1', port: 0 }
    const near = await start('near', { listen, keepProcessAlive: false })
    const far = await start('far', { listen, keepProcessAlive: false, peers: [near.address] })
    while (!far.members.list().some(({ linked }) => linked)) await pause(10)
    return 'linked'
  },

  async 'does not start'() {
    return outcome(start('wrong', { listen: { host: '192.0.2.1', port: 1 } }))
  },
}

process.stdout.write(JSON.stringify(await programs[process.argv[2]!]!()))
