import t from 'tap'
import { Survey } from '../../../src/audit/core/survey.js'
import { readUnsent } from '../../../src/durable/commit/unsent-writes.js'
import { coreOf } from '../../../src/node/internals.js'
import { scanHoldings } from '../../../src/node/status/storage-scan.js'
import type { CounterValue } from '../../../src/state/model/cell.js'
import { storageTotals } from '../../../src/state/partition/dormant/scans.js'
import { BOOK, ORE, packsOf, passUntil, sharedOf, sleepyMesh, untilAsleep, vault } from './vaults.js'

t.test(
  'the total of a dormant storage counts the items that zeroing has passed to an absent server',
  async (t) => {
    const mesh = sleepyMesh(t)
    mesh.tuning = { ...mesh.tuning, cellFreeingMs: 1_000 }
    const a = await mesh.start('a')
    const b = await mesh.start('b')
    a.storage('v').deposit(ORE, 10)
    await mesh.pass(1_000)
    await mesh.passUntil(b.storage('v').take(ORE, 10))
    await mesh.pass(200)
    await mesh.passUntil(b.stop())
    await mesh.pass(10_000)
    a.storage('v').deposit(ORE, 12)
    await mesh.pass(500)
    await untilAsleep(mesh, a)
    t.match([...storageTotals(sharedOf(a))], [{ totalItems: 12, totalKinds: 1 }])
    t.match([...scanHoldings(coreOf(a))], [{ item: ORE, quantity: 12 }])
  },
)

t.test('a retirement ends while cells keep joining dormant storages', async (t) => {
  const mesh = sleepyMesh(t)
  const [a, b, , d] = [
    await mesh.start('a'),
    await mesh.start('b'),
    await mesh.start('c'),
    await mesh.start('d'),
  ]
  d.storage('left').deposit(ORE, 3)
  await mesh.pass(15_000)
  mesh.crash('d')
  await mesh.pass(30_000)
  const retired = a.members.retire(['d'], { timeoutMs: 60_000 })
  let written = 0
  await passUntil(mesh, () => {
    b.storage(vault(written++)).deposit(ORE, 1)
    return sharedOf(a)
      .replicas()
      .every(({ replica }) => !replica.startsWith('d@'))
  })
  await mesh.passUntil(retired)
  t.match(await mesh.passUntil(a.storage('left').take(ORE, 64)), { amount: 3n })
})

t.test('a retirement wakes no storage on a server that neither inherits nor has written it', async (t) => {
  const mesh = sleepyMesh(t)
  const a = await mesh.start('a')
  const bystander = await mesh.start('bystander', { role: 'member' })
  const lost = await mesh.start('lost', { role: 'member' })
  const foreign = Array.from({ length: 200 }, (_, number) => vault(number))
  for (const name of foreign) a.storage(name).deposit(ORE, 10)
  bystander.storage('own').deposit(ORE, 10)
  await mesh.pass(15_000)
  const all = [...foreign, 'own']
  await mesh.passUntil(Promise.all(all.map((name) => lost.storage(name).take(ORE, 1))))
  await mesh.pass(1_000)
  mesh.crash('lost')
  await untilAsleep(mesh, a, bystander)
  await mesh.pass(30_000)

  const { folds, sleepers, table } = sharedOf(bystander)
  const wakes = t.capture(sleepers, 'wake', sleepers.wake)
  await mesh.passUntil(a.members.retire(['lost'], { timeoutMs: 60_000 }))
  await passUntil(mesh, () => folds.gone.retired.has('lost'))
  const woken = new Set(wakes().map(({ args }) => table.storages.nameOf(args[0])))
  t.same([...woken], ['own'], 'it wakes only the storage in which it must redirect a grant')
  for (const name of [vault(0), 'own'])
    t.match(await mesh.passUntil(bystander.storage(name).take(ORE, 64)), { amount: 9n })
})

t.test('a dormant grant is redirected when one delta brings both a fold and its cells', async (t) => {
  const mesh = sleepyMesh(t)
  let heir = await mesh.start('heir')
  const giver = await mesh.start('giver', { role: 'member' })
  // The giver scans its storages for the first fold only. For the second, it relies on the heir's cells to wake them.
  for (const name of ['first', 'second']) {
    const lost = await mesh.start(name, { role: 'member' })
    giver.storage(name).deposit(ORE, 10)
    await mesh.pass(8_000)
    await mesh.passUntil(lost.storage(name).take(ORE, 1))
    await mesh.pass(1_000)
    mesh.crash(name)
    await untilAsleep(mesh, heir, giver)
    await mesh.pass(20_000)

    // After a restart the heir no longer has the single deltas that it wrote, and sends its cells together.
    const own = sharedOf(heir).own
    const { setObjectAlone } = own
    own.setObjectAlone = (...written) => {
      mesh.cut('heir', 'giver')
      setObjectAlone.apply(own, written)
    }
    await mesh.passUntil(heir.members.retire([name], { timeoutMs: 60_000 }))
    await mesh.pass(3_000)
    mesh.crash('heir', { losePower: true })
    heir = await mesh.start('heir')
    mesh.heal()

    await passUntil(mesh, () => sharedOf(giver).folds.gone.retired.has(name))
    t.match(await mesh.passUntil(giver.storage(name).take(ORE, 64)), { amount: 9n })
  }
})

t.test(
  'a world that is dropped during an audit leaves no pack, and takes no text of a shared item with it',
  async (t) => {
    const mesh = sleepyMesh(t)
    const a = await mesh.start('a', { worlds: ['w'] })
    const b = await mesh.start('b', { worlds: ['w'] })
    a.storage('vault').deposit(BOOK, 1)
    const chest = b.storage('chest', { world: 'w' })
    chest.deposit(BOOK, 1)
    for (let kind = 0; kind < 600; kind++) chest.deposit(`item${kind}`, 1)
    await mesh.pass(3_000)
    t.equal(packsOf(a).length, 2)
    Object.assign(mesh.tuning.dormancy!, { idleMs: 30_000 })
    const audit = a.audit.items()
    await mesh.passUntil(audit.next())
    await mesh.passUntil(a.worlds.drop('w'))
    await mesh.passUntil(b.stop())
    for (let isDone = false; !isDone; ) isDone = (await mesh.passUntil(audit.next())).done === true
    await mesh.pass(1_000)
    t.equal(packsOf(a).length, 1)
    t.equal([...a.storage('vault').items()].length, 1)
  },
)

t.test('an audit judges an overdrawn item again after its storage has slept', async (t) => {
  const mesh = sleepyMesh(t)
  const node = await mesh.start('a')
  const partition = sharedOf(node)
  const replicaOf = (server: string) => `${server}@${'0'.repeat(31)}1`
  const merge = (server: string, change: Partial<CounterValue>) => {
    const value = { deposited: 0, withdrawn: 0, compensated: 0, granted: [], ...change }
    const cells = [{ kind: 0, number: 1, namespace: 'v', key: ORE, value } as const]
    partition.merge({
      partition: '',
      replica: replicaOf(server),
      from: 0,
      to: 1,
      horizon: 1,
      repair: false,
      cells,
    })
  }
  merge('c', { withdrawn: 5 })
  const survey = new Survey({
    partitions: new Map([['', partition]]),
    unnumbered: () => [],
    undecided: () => [],
  })
  while (survey.work(1_000));
  t.equal(survey.verdict().overdrawnCount, 1)
  merge('b', { deposited: 5, granted: [[replicaOf('c'), 5]] })
  await untilAsleep(mesh, node)
  t.equal(survey.verdict().overdrawnCount, 0)
})

t.test(
  'the unsent writes of a retired server include packed ones, and call no stale difference exact',
  async (t) => {
    const mesh = sleepyMesh(t)
    const node = await mesh.start('a')
    const { durableState, environment } = coreOf(node)
    const unsentAfter = (known: number) =>
      mesh.passUntil(
        readUnsent(
          environment.disk,
          environment.scheduler,
          '/data',
          node.status().replica,
          new Map([['', known]]),
        ),
      )
    node.storage('v').deposit(ORE, 10)
    await untilAsleep(mesh, node)
    t.match(await unsentAfter(0), [{ storage: 'v', change: 10n }])

    Object.assign(mesh.tuning.dormancy!, { idleMs: 600_000 })
    await mesh.passUntil(node.storage('v').deposit(ORE, 1_000).durable)
    const { known } = sharedOf(node).ownReplica
    await mesh.passUntil(node.storage('v').deposit(ORE, 1).durable)
    await mesh.passUntil((durableState as unknown as { snapshot(): Promise<void> }).snapshot())
    t.match(await unsentAfter(known), [{ storage: 'v', isExact: false }])
  },
)
