/** Every call that takes a timeout uses its time, takes effect once, and ends by then. All time here is virtual. */
import t, { type Test } from 'tap'
import { RemoteLocks } from '../../src/game-api/remote-locks.js'
import {
  MemoryBackend,
  type MeshNode,
  memorySaves,
  SyncAwareAnchorRegistry,
  SyncAwarePersistence,
} from '../../src/index.js'
import { strongKeysAccess } from '../../src/node/access/strong-keys.js'
import { TestMesh, type TestNodeOptions } from '../../src/testing.js'
import { delayedBackend, type Way } from '../backends/memory/delayed-backend.js'
import { gameOn, storedItems } from '../desk/game.js'

interface Limit {
  readonly timeoutMs: number
}

interface Stage {
  readonly node: MeshNode
  readonly others: readonly MeshNode[]
  readonly mesh: TestMesh
  /** A number that no other call of this mesh has, for its names and places. */
  readonly n: number
}

/** Prepares a call in a whole mesh. The call resolves to false if its effect is missing or doubled. */
type Prepare = (stage: Stage) => Promise<(limit: Limit) => Promise<unknown>>

const PATIENT = { timeoutMs: 60_000 }
const SPLIT_MS = 8_000
/** It ends before the other servers count as dead. */
const BRIEF_SPLIT_MS = 3_000
const BYTES = Uint8Array.of(1)
const EVENT = { type: 'custom:test', entityType: 'test', entityId: 'test' } as const

const place = (n: number, y = 0) => ({ world: 'overworld', position: { x: n, y, z: 0 } })
const anchorOf = async ({ n, node }: Stage, y = 0) =>
  (await node.anchors.create({ storage: `chest-${n}-${y}`, ...place(n, y) }, PATIENT)).id
const transferOf = async (stage: Stage) => ({
  from: await anchorOf(stage),
  to: await anchorOf(stage, 1),
  items: ['*'],
})
const hopperOf = async (stage: Stage) => ({
  anchor: await anchorOf(stage),
  direction: 'input' as const,
  ...place(stage.n, 2),
})

/** The calls of one kind of entity. A second creation or deletion would be refused, and a second update would raise the version. */
function entityCalls(
  api: 'anchors' | 'transfers' | 'containerTransfers' | 'storages',
  describe: (stage: Stage) => Promise<object>,
): Record<string, Prepare> {
  const callsOn = ({ node }: Stage) => node[api] as MeshNode['storages']
  const existing = async (stage: Stage) => callsOn(stage).create((await describe(stage)) as never, PATIENT)
  return {
    async [`${api}.create`](stage) {
      const entity = await describe(stage)
      return (limit) => callsOn(stage).create(entity as never, limit)
    },
    async [`${api}.update`](stage) {
      const { id, version } = await existing(stage)
      return (limit) =>
        callsOn(stage).update(id, { metadata: { a: 1 } }, { ...limit, expectedVersion: version })
    },
    async [`${api}.delete`](stage) {
      const { id } = await existing(stage)
      return (limit) => callsOn(stage).delete(id, limit)
    },
    [`${api}.get`]: async (stage) => {
      const { id } = await existing(stage)
      return async (limit) => (await callsOn(stage).get(id, { ...limit, linearizable: true }))?.id === id
    },
    [`${api}.list`]: async (stage) => (limit) => callsOn(stage).list({ ...limit, linearizable: true }),
  }
}

function levelCalls(level: 'QUORUM' | 'STRONG'): Record<string, Prepare> {
  const calls: Record<string, (stage: Stage, options: Limit & { level: typeof level }) => Promise<unknown>> =
    {
      publish: ({ node }, options) => node.provider.publish(EVENT, options),
      publishBatch: ({ node }, options) => node.provider.publishBatch([EVENT, EVENT], options),
      setState: ({ n, node }, options) => node.provider.setState(`key-${n}`, BYTES, options),
      getState: ({ node }, options) => node.provider.getState('key', options),
      incrementCounter: async ({ n, node }, options) =>
        (await node.provider.incrementCounter(`count-${n}`, 1, options)) === 1n,
      read: ({ node }, options) => node.storage('vault').read('gold', options),
      readItems: ({ node }, options) => node.storage('vault').readItems(options),
      reached: ({ node }, { timeoutMs }) =>
        node.storage('vault').deposit('gold', 1).reached(level, { timeoutMs }),
      flush({ node }, { timeoutMs }) {
        node.storage('vault').deposit('gold', 1)
        return node.flush(level, { timeoutMs })
      },
      async withdraw({ n, node }, options) {
        const storage = node.storage(`purse-${n}`)
        storage.deposit('gold', 10)
        await storage.withdraw('gold', 1, options)
        return storage.quantity('gold') === 9n
      },
    }
  const prepared = Object.entries(calls).map(([name, call]): [string, Prepare] => [
    `${name} at ${level}`,
    async (stage) => (limit) => call(stage, { ...limit, level }),
  ])
  return Object.fromEntries(prepared)
}

/** These calls do not get in each other's way, so they share a mesh. */
const TOGETHER: Record<string, Prepare> = {
  ...entityCalls('anchors', async ({ n }) => ({ storage: 'vault', ...place(n) })),
  ...entityCalls('transfers', transferOf),
  ...entityCalls('containerTransfers', hopperOf),
  ...entityCalls('storages', async ({ n }) => ({ id: `drive-${n}` })),
  ...levelCalls('QUORUM'),
  ...levelCalls('STRONG'),
  async 'anchors.delete with a cascade'(stage) {
    const anchor = await anchorOf(stage)
    const hopperAt = (y: number) => ({ anchor, direction: 'input' as const, ...place(stage.n, y) })
    for (let y = 1; y <= 45; y++) await stage.node.containerTransfers.create(hopperAt(y), PATIENT)
    return (limit) => stage.node.anchors.delete(anchor, { ...limit, cascade: true })
  },
  async 'register and unregister'({ n, node }) {
    const ids = new Set<string>()
    const table = {
      ids: () => ids,
      register: ({ id }: { id: string }) => void ids.add(id),
      unregister: (id: string) => void ids.delete(id),
    }
    const registry = new SyncAwareAnchorRegistry(node, table)
    const { id } = await registry.register({ storage: 'vault', ...place(n) }, PATIENT)
    return async (limit) => {
      const [added] = await Promise.all([
        registry.register({ storage: 'vault', ...place(n, 1) }, limit),
        registry.unregister(id, limit),
      ])
      return ids.has(added.id) && !ids.has(id)
    }
  },
  checkOperation:
    async ({ node, others }) =>
    async (limit) =>
      !(await node
        .storage('vault')
        .checkOperation('never', { ...limit, triedAt: others[0]!.identity.serverId })),
  'invites.create':
    async ({ node }) =>
    (limit) =>
      node.invites.create(limit),
  async 'invites.revoke'({ node }) {
    const { id } = await node.invites.create(PATIENT)
    return (limit) => node.invites.revoke(id, limit)
  },
  'renames.create':
    async ({ node }) =>
    (limit) =>
      node.renames.create('grass', 'short_grass', limit),
  'renames.mergeUpperCase':
    async ({ node }) =>
    (limit) =>
      node.renames.mergeUpperCase(limit),
  async 'SyncAwarePersistence.load and save'({ n, node }) {
    return async (limit) => {
      const file = new SyncAwarePersistence<string>({
        ...limit,
        provider: node.provider,
        serverId: 'mine',
        key: `file-${n}`,
        local: { load: async () => undefined, save: async () => undefined },
        codec: { encode: (text) => Buffer.from(text), decode: (bytes) => Buffer.from(bytes).toString() },
        resolver: { resolve: (local) => local },
      })
      return (await file.load()).problems.length === 0 && (await file.save('a')).state === 'a'
    }
  },
  async 'worlds.add'({ node, others }) {
    for (const other of others) await other.worlds.add('end', PATIENT)
    return (limit) => node.worlds.add('end', limit)
  },
  async 'worlds.drop'({ node, others }) {
    for (const host of [...others, node]) await host.worlds.add('nether', PATIENT)
    await node.storage('vault', { world: 'nether' }).deposit('gold', 5).reached('STRONG', PATIENT)
    return (limit) => node.worlds.drop('nether', limit)
  },
}

async function lockOnce({ node }: Stage, limit: Limit): Promise<boolean> {
  let runs = 0
  await node.provider.executeAtomic('auction', () => runs++, limit)
  return runs === 1
}

async function lostServer({ mesh }: Stage): Promise<string[]> {
  await (await mesh.start('lost', { role: 'member' })).ready
  await mesh.sleep('lost', 10_000)
  mesh.crash('lost')
  await mesh.sleep('lobby', 60_000)
  return ['lost']
}

/** Steve has ten coins, and has last played on another server. */
async function steveOf({ mesh, node, others }: Stage, where: 'online' | 'offline') {
  const store = memorySaves({ keepEarlier: {} })
  const { session } = await gameOn(others[0]!, store).logIn('steve', { 'a:coin': 10 })
  await (where === 'online' ? session.save() : session.close())
  others[0]!.storage('prizes').deposit('a:coin', 5)
  await mesh.sleep('lobby', 2_000)
  return { ...gameOn(node, store), store, coins: async () => (await storedItems(store, 'steve'))['a:coin'] }
}

const OF_PLAYERS: Record<string, Prepare> = {
  async 'saves.open'(stage) {
    const { logIn } = await steveOf(stage, 'online')
    return async (limit) => (await logIn('steve', {}, limit)).items['a:coin'] === 10
  },
  async 'players.planRestore'(stage) {
    const { saves, store } = await steveOf(stage, 'offline')
    const to = (await store.earlier('steve'))[0]!.id
    return async (limit) =>
      !(await stage.node.players.planRestore('steve', { ...limit, saves, to })).needsConsent
  },
  async 'players.restore'(stage) {
    const { coins, saves, store } = await steveOf(stage, 'offline')
    const to = (await store.earlier('steve'))[0]!.id
    return (limit) =>
      stage.node.players.restore('steve', { ...limit, saves, to }).then(async () => (await coins()) === 10)
  },
  async 'players.take'(stage) {
    const { coins, saves } = await steveOf(stage, 'offline')
    const move = { storage: 'prizes', item: 'a:coin', amount: 4, saves }
    return (limit) =>
      stage.node.players.take('steve', { ...limit, ...move }).then(async () => (await coins()) === 6)
  },
  async 'players.give'(stage) {
    const { coins, saves } = await steveOf(stage, 'offline')
    const move = { storage: 'prizes', item: 'a:coin', amount: 4, saves }
    return (limit) =>
      stage.node.players.give('steve', { ...limit, ...move }).then(async () => (await coins()) === 14)
  },
  async 'take of a session'(stage) {
    const { session } = await (await steveOf(stage, 'offline')).logIn('steve')
    return async (limit) => (await session.storage('prizes').take('a:coin', 5, limit)).amount === 5n
  },
  async 'trade of a session'(stage) {
    const { items, session } = await (await steveOf(stage, 'offline')).logIn('steve')
    return (limit) =>
      session
        .storage('prizes')
        .trade([{ item: 'a:coin', take: 5 }], limit)
        .then(() => items['a:coin'] === 15)
  },
  async 'checkpoints.reconcile'({ mesh, node, others }) {
    const scope = { player: 'steve' }
    const { mark } = node.checkpoints.begin(scope, { withholdUnsaved: false })
    await node.storage('vault').deposit('a:coin', 5, { scope }).reached('STRONG', PATIENT)
    // The other server borrows the rights, which the undo needs back.
    await others[0]!.storage('vault').withdraw('a:coin', 5, PATIENT)
    others[0]!.storage('vault').deposit('a:coin', 5)
    await mesh.sleep('lobby', 2_000)
    return async (limit) =>
      (await node.checkpoints.reconcile({ scope, mark }, 'undo', limit)).remaining.length === 0
  },
}

const ALONE: Record<string, Prepare> = {
  ...OF_PLAYERS,
  async 'a lock of the game API'({ node }) {
    const locks = new RemoteLocks(node, strongKeysAccess(node).environment.scheduler)
    return (limit) => locks.acquire({ ...limit, holder: 'game', key: 'auction', leaseMs: 1_000 })
  },
  'home.move':
    async ({ node }) =>
    async (limit) =>
      (await node.home.move('memory', limit)).place === 'memory',
  executeAtomic: async (stage) => (limit) => lockOnce(stage, limit),
  async 'executeAtomic under the lease of a transfer'(stage) {
    const { mesh, node } = stage
    await node.worlds.add('own', PATIENT)
    const anchorAt = async (x: number) =>
      (
        await node.anchors.create(
          { storage: `chest-${x}`, ...place(x), world: 'own', ownWorld: true },
          PATIENT,
        )
      ).id
    await node.transfers.create({ from: await anchorAt(1), to: await anchorAt(2), items: ['*'] }, PATIENT)
    await mesh.sleep('lobby', 5_000)
    return (limit) => lockOnce(stage, limit)
  },
  async 'renames.delete'({ node }) {
    await node.renames.create('grass', 'short_grass', PATIENT)
    return (limit) => node.renames.delete('grass', limit)
  },
  async 'renames.separateUpperCase'({ node }) {
    await node.renames.mergeUpperCase(PATIENT)
    return (limit) => node.renames.separateUpperCase(limit)
  },
  'keys.rotate':
    async ({ node }) =>
    (limit) =>
      node.keys.rotate(limit),
  async 'members.retire'(stage) {
    const lost = await lostServer(stage)
    return (limit) => stage.node.members.retire(lost, limit)
  },
  async 'members.remove'(stage) {
    const lost = await lostServer(stage)
    return (limit) => stage.node.members.remove(lost, limit)
  },
  'audit.mesh':
    async ({ node }) =>
    (limit) =>
      node.audit.mesh(limit),
  'ledger.search':
    async ({ node }) =>
    (limit) =>
      node.ledger.search(limit),
  'ledger.sums':
    async ({ node }) =>
    (limit) =>
      node.ledger.sums(limit),
}

type Home = 'the mesh' | 'a backend' | 'the mesh, beside a backend'

/** `way` leads from the last server to the backend. */
async function threeServers(t: Test, roundTripMs: number, home: Home = 'the mesh') {
  const mesh = new TestMesh({ roundTripMs })
  t.teardown(() => mesh.stop())
  const memory = new MemoryBackend()
  const way: Way = { roundTripMs }
  const nodes: MeshNode[] = []
  const optionsOf = (id: string): TestNodeOptions => {
    if (home === 'the mesh') return { ledger: {} }
    const backend = id === 'mine' ? delayedBackend(mesh, memory, id, way) : memory
    const peers = nodes.slice(0, 1).map(({ address }) => address)
    return home === 'a backend'
      ? { backend, ledger: {} }
      : { backend, peers, strongKeys: 'mesh', listen: { host: id, port: 7_000 } }
  }
  for (const id of ['lobby', 'arena', 'mine']) nodes.push(await mesh.start(id, optionsOf(id)))
  await mesh.pass(40_000)
  return { mesh, nodes, way }
}

/** Makes the calls on one server, and returns what became of each, and when. */
async function outcomesOf(
  t: Test,
  calls: Record<string, Prepare>,
  obstacle: 'brief split' | 'split' | 'older split' | 'distance',
  timeoutMs: number,
  home: Home,
) {
  const { mesh, nodes, way } = await threeServers(t, obstacle === 'distance' ? 200 : 2, home)
  const [node, others] = [nodes[2]!, nodes.slice(0, 2)]
  const preparing = Object.values(calls).map((prepare, n) => prepare({ mesh, n, node, others }))
  const prepared = await mesh.passUntil(Promise.all(preparing), { timeoutMs: 600_000 })
  await mesh.pass(2_000)
  if (obstacle !== 'distance') for (const { identity } of others) mesh.cut('mine', identity.serverId)
  way.isDown = obstacle !== 'distance'
  // By then the links have closed.
  if (obstacle === 'older split') await mesh.pass(2 * SPLIT_MS)
  const beganMs = mesh.nowMs
  const outcomes = prepared.map(async (call, n) => {
    const outcome = await call({ timeoutMs }).then((result) => (result === false ? 'wrong' : 'done'), String)
    return { name: Object.keys(calls)[n], outcome, tookMs: mesh.nowMs - beganMs }
  })
  await mesh.pass(obstacle === 'brief split' ? BRIEF_SPLIT_MS : SPLIT_MS)
  mesh.heal()
  way.isDown = false
  return mesh.passUntil(Promise.all(outcomes), { timeoutMs: 120_000 })
}

/** These are documented not to wait for a server or a backend that is known to be out of reach. */
const TAKES = ['players.give', 'take of a session', 'trade of a session']
const ENDING_EARLY = new Set([...TAKES, 'home.move'])
/** The timeout of these is documented to cover each wait for rights or ledgers, and not the whole call. */
const WITH_FURTHER_WAITS = /^players\./

const ON_BACKEND = Object.entries(TOGETHER).filter(([name]) => !name.startsWith('invites.'))

const CASES: readonly (readonly [string, Record<string, Prepare>, Home])[] = [
  ['calls on entities, values, items and worlds', TOGETHER, 'the mesh'],
  ['those calls on a backend', Object.fromEntries(ON_BACKEND), 'a backend'],
  ['executeAtomic on a backend', { executeAtomic: ALONE.executeAtomic! }, 'a backend'],
  ...Object.entries(ALONE).map(
    ([name, prepare]) =>
      [name, { [name]: prepare }, name === 'home.move' ? 'the mesh, beside a backend' : 'the mesh'] as const,
  ),
]

for (const [name, calls, home] of CASES)
  t.test(name, async (t) => {
    for (const obstacle of [TAKES.includes(name) ? 'brief split' : 'split', 'older split'] as const) {
      const outcomes = await outcomesOf(t, calls, obstacle, PATIENT.timeoutMs, home)
      if (obstacle === 'older split' && ENDING_EARLY.has(name)) {
        t.match(
          outcomes,
          [{ outcome: /^wrong|TradeRefusedError|ConflictError/ }],
          'it gives up, as documented',
        )
        continue
      }
      t.same(
        outcomes.filter(({ outcome }) => outcome !== 'done'),
        [],
        `the ${obstacle} is outlasted`,
      )
    }
    if (WITH_FURTHER_WAITS.test(name)) return
    // Far from the others, a call of several steps has the time for each of them, but not for all.
    for (const [obstacle, timeoutMs] of [
      ['split', 1_000],
      ['distance', 450],
    ] as const) {
      const outcomes = await outcomesOf(t, calls, obstacle, timeoutMs, home)
      const allowedMs = timeoutMs + (name.startsWith('executeAtomic') && obstacle === 'distance' ? 500 : 100)
      t.same(
        outcomes.filter(({ tookMs }) => tookMs > allowedMs),
        [],
        `the ${obstacle} causes no overrun`,
      )
    }
  })

for (const home of ['the mesh', 'a backend'] as const)
  t.test(`contended calls succeed once the others pause, with the strong keys in ${home}`, async (t) => {
    const { mesh, nodes } = await threeServers(t, 20, home)
    const { id } = await mesh.passUntil(nodes[0]!.anchors.create({ storage: 'vault', ...place(0) }))
    await mesh.pass(1_000)
    const endMs = mesh.nowMs + 3_000
    let [tickets, holders, locks] = [0n, 0, 0]
    const calls: ((node: MeshNode) => Promise<unknown>)[] = [
      (node) =>
        node.provider.incrementCounter('tickets', 1, { ...PATIENT, level: 'STRONG' }).then(() => tickets++),
      (node) => node.anchors.update(id, { metadata: { at: mesh.nowMs } }, PATIENT),
      (node) =>
        node.provider.executeAtomic(
          'auction',
          async () => {
            locks = Math.max(locks, ++holders)
            await mesh.after(50)
            holders--
          },
          PATIENT,
        ),
    ]
    const repeat = async (call: (typeof calls)[number], node: MeshNode) => {
      while (mesh.nowMs < endMs) await Promise.all([call(node), mesh.after(15)])
    }
    await mesh.passUntil(Promise.all(calls.flatMap((call) => nodes.map((node) => repeat(call, node)))))
    t.equal(
      await mesh.passUntil(nodes[0]!.provider.incrementCounter('tickets', 0, { level: 'STRONG' })),
      tickets,
    )
    t.equal(locks, 1)
  })

t.test('a timeout of null counts as none in a call of several steps', async (t) => {
  const { mesh, nodes } = await threeServers(t, 20)
  const { anchors, renames } = nodes[2]!
  const { id } = await mesh.passUntil(anchors.create({ storage: 'vault', ...place(0) }))
  await t.resolves(mesh.passUntil(anchors.delete(id, { timeoutMs: null as never })))
  await mesh.passUntil(renames.create('grass', 'short_grass'))
  await t.resolves(mesh.passUntil(renames.delete('grass', { timeoutMs: null as never })))
})
