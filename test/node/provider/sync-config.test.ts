import t, { type Test } from 'tap'
import {
  ConfigError,
  createSyncProvider,
  InvalidArgumentError,
  LevelNotReachedError,
  type MeshSyncProvider,
  type SyncConfig,
  UnknownBackendError,
} from '../../../src/index.js'
import type { SYNC_OPTIONS } from '../../../src/node/provider/sync-config.js'
import { draft, heard, VirtualServers } from './virtual-servers.js'

const LOCAL = { clusterId: 'test', serverId: 'a', hostname: '', port: 0 }
const CONFIG: SyncConfig = { clusterId: 'test', localServer: LOCAL, backendType: 'MEMORY' }
/** One test for each option: what it changes. */
const OPTIONS: { readonly [Name in keyof typeof SYNC_OPTIONS]: (t: Test) => Promise<void> } = {
  async clusterId(t) {
    const servers = new VirtualServers(t)
    const a = await servers.start('a')
    const b = await servers.start('b', { clusterId: 'other', node: { peers: [] } })
    const c = await servers.start('c')
    await servers.until(a.setState('motd', Uint8Array.of(1)))
    await servers.time.pass(10_000)
    t.same(await c.getState('motd'), Uint8Array.of(1))
    t.equal(await b.getState('motd'), undefined, 'another cluster')
  },
  async localServer(t) {
    const servers = new VirtualServers(t)
    const a = await servers.start('a')
    t.same(a.node.identity, servers.identity('a'))
    t.equal(a.node.address, 'ws://a:7000', 'it listens where others reach it')
    const b = await servers.start('b', { localServer: { ...servers.identity('b'), hostname: '', port: 0 } })
    t.equal(b.node.address, '', 'it only dials')
  },
  async backendType(t) {
    const [a, b] = await Promise.all(
      ['a', 'b'].map(async (serverId) => {
        const localServer = { ...LOCAL, serverId }
        const provider = createSyncProvider({ ...CONFIG, localServer })
        await provider.connect(localServer)
        await provider.node.ready
        return provider
      }),
    )
    await a!.setState('motd', Uint8Array.of(1), { level: 'STRONG' })
    t.same(await b!.getState('motd'), Uint8Array.of(1), 'MEMORY connects the servers of this process')
    const number = { level: 'STRONG' } as const
    t.equal(await a!.incrementCounter('k', 1, number), 1n)
    await a!.disconnect()
    t.equal(await b!.incrementCounter('k', 1, number), 2n, 'one of them is enough')
    await b!.disconnect()
    await b!.connect({ ...LOCAL, serverId: 'b' })
    t.equal(await b!.incrementCounter('k', 1, number), 3n, 'what they share lives as long as the process')
    await b!.disconnect()
    t.throws(() => createSyncProvider({ ...CONFIG, backendType: 'DATABASE' }), /say which database/)
    for (const backendType of ['ORACLE', 'redis', ''] as const)
      t.throws(
        () => createSyncProvider({ ...CONFIG, backendType: backendType as SyncConfig['backendType'] }),
        UnknownBackendError,
      )
  },
  async defaultConsistency(t) {
    const servers = new VirtualServers(t)
    const patient = await servers.start('a', { defaultConsistency: 'QUORUM' })
    const other = await servers.start('b')
    await servers.start('c')
    await servers.until(patient.publish(draft('1')))
    servers.cutFirst()
    await t.rejects(servers.until(patient.publish(draft('2'), { timeoutMs: 500 })), LevelNotReachedError)
    await t.resolves(servers.until(patient.publish(draft('3'), { level: 'LOCAL' })))
    await t.resolves(servers.until(other.publish(draft('4'))), 'by default it waits for nobody')
  },
  async eventRetentionMs(t) {
    const servers = new VirtualServers(t)
    const config = { eventRetentionMs: 60_000 }
    const a = await servers.start('a', config)
    await servers.until(a.publish(draft('early')))
    await servers.time.pass(30_000)
    let entities: string[] = []
    const listen = (provider: MeshSyncProvider) => {
      entities = []
      provider.subscribe({
        name: 'books',
        types: ['custom:test'],
        onEvent: ({ entityId }) => void entities.push(entityId),
      })
    }
    await servers.start('b', config, listen)
    await servers.time.pass(5_000)
    t.same(entities, ['early'], 'who comes later gets it')
    await servers.time.pass(300_000)
    await servers.start('c', config, listen)
    await servers.time.pass(5_000)
    t.same(entities, [], 'it has expired')
  },
  async maxBatchSize(t) {
    const servers = new VirtualServers(t)
    const a = await servers.start('a', { maxBatchSize: 2 })
    const entities = heard(a)
    const events = ['1', '2', '3'].map(draft)
    await t.rejects(a.publishBatch(events), InvalidArgumentError)
    await servers.until(a.publishBatch(events.slice(1)))
    t.same(entities, ['2', '3'])
  },
  async syncIntervalMs(t) {
    const digests = async (syncIntervalMs: number) => {
      const servers = new VirtualServers(t)
      let count = 0
      const probe = { digestReceived: () => count++ }
      await servers.start('a', {
        syncIntervalMs,
        environment: (environment) => ({ ...environment, probe }) as typeof environment,
      })
      await servers.start('b', { syncIntervalMs })
      await servers.time.pass(60_000)
      return count
    }
    const [often, rarely] = [await digests(1_000), await digests(20_000)]
    t.ok(often > 40 && rarely < 20, `${often} and ${rarely} comparisons in a minute`)
  },
  async enableCompression(t) {
    const compressed = async (enableCompression: boolean) => {
      const servers = new VirtualServers(t)
      let count = 0
      const a = await servers.start('a', {
        enableCompression,
        environment: (environment) => {
          const { compressor } = environment
          const compress = (data: Uint8Array) => {
            count += 1
            return compressor.compress(data)
          }
          const counting = { compress, decompress: compressor.decompress.bind(compressor) }
          return { ...environment, compressor: counting } as typeof environment
        },
      })
      await servers.start('b', { enableCompression })
      await servers.until(a.setState('map', new Uint8Array(60_000), { level: 'STRONG' }))
      return count
    }
    t.ok((await compressed(true)) > 0)
    t.equal(await compressed(false), 0)
  },
  async node(t) {
    const servers = new VirtualServers(t)
    const a = await servers.start('a', { node: { worlds: ['nether'] } })
    a.node.storage('vault', { world: 'nether' }).deposit('stone', 5)
    t.equal(a.node.storage('vault', { world: 'nether' }).quantity('stone'), 5n)
  },
}

for (const [name, run] of Object.entries(OPTIONS)) t.test(`${name} does what it says`, run)

t.test('a wrong configuration is refused by its field', async (t) => {
  const wrong: [object, RegExp][] = [
    [{ clusterId: 'other' }, /^localServer\.clusterId/],
    [{ eventRetentionMs: 1_000, syncIntervalMs: 5_000 }, /^eventRetentionMs: at least syncIntervalMs/],
    [{ eventRetentionMs: -1 }, /^eventRetentionMs/],
    [{ maxBatchSize: 0 }, /^maxBatchSize/],
    [{ syncIntervalMs: 0.5 }, /^syncIntervalMs/],
    [{ defaultConsistency: 'ALL' }, /^defaultConsistency/],
    [{ enableCompression: 'yes' }, /^enableCompression/],
    [{ localServer: { serverId: 'a' } }, /^localServer\./],
    [{ localServer: { ...LOCAL, port: 70_000 } }, /^localServer\.port/],
    [{ localServer: { ...LOCAL, serverId: 'two words' } }, /two words/],
    [{ retention: 5 }, /retention/],
    [{ node: { clusterId: 'test' } }, /^node\.clusterId/],
    [{ node: { compression: false } }, /^node\.compression/],
    [{ node: { dataDir: './data' } }, /^node\.dataDir: the MEMORY backend/],
    [{ node: { wrold: [] } }, /wrold/],
    [{ backendType: 'MESH' }, /secret/],
    [
      { backendType: 'MESH', node: { secretFile: 'k', listen: { host: 'a', port: 1 } } },
      /^node\.listen: .*hostname/,
    ],
  ]
  for (const [change, message] of wrong) {
    const create = () => createSyncProvider({ ...CONFIG, ...change } as SyncConfig)
    t.throws(create, ConfigError, String(message))
    t.throws(create, { message }, String(message))
  }
})
