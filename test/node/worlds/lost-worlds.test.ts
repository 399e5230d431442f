import t, { type Test } from 'tap'
import { recoverMesh } from '../../../src/backup/recover-mesh.js'
import { DiskFullError } from '../../../src/base/model/errors.js'
import { DEFAULT_TUNING } from '../../../src/base/model/tuning.js'
import { readTextFile } from '../../../src/base/util/text-file.js'
import { formerDirectory } from '../../../src/durable/commit/set-aside.js'
import { adminAccess } from '../../../src/node/access/admin.js'
import { coreOf } from '../../../src/node/internals.js'
import { worldFiles } from '../../../src/node/lifecycle/lost-worlds.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { TestNodeOptions } from '../../../src/testing/test-mesh.js'
import { ChangingMesh, copyDirectory, DIRT, MEMBER } from '../changing-mesh.js'

const HOST = { ...MEMBER, worlds: ['nether'] }
const BOOK = `minecraft:book{pages:"${'word '.repeat(1_000)}"}`

const chestOf = (node: MeshNode) => node.storage('chest', { world: 'nether' })

const diskOf = (node: MeshNode) => coreOf(node).environment.disk

async function network(t: Test, ofKeeper: TestNodeOptions = {}) {
  const { keeper, mesh } = await ChangingMesh.found(t, ofKeeper)
  /** The first start of a retired server only learns of the retirement. */
  const beRefused = async (options: TestNodeOptions = HOST) => {
    await t.rejects(mesh.passUntil((await mesh.start('host', options)).ready), { code: 'SERVER_RETIRED' })
    await mesh.pass(1_000)
    mesh.crash('host')
  }
  /** `kept` has the kind of each file with the quantities in it. */
  const filesOf = async (node: MeshNode) => {
    const files = await mesh.passUntil(worldFiles(diskOf(node), '/data'))
    const texts = await mesh.passUntil(
      Promise.all(files.map(({ path }) => readTextFile(diskOf(node), path, 1e6))),
    )
    const parsed = texts.map((text) =>
      text!
        .trim()
        .split('\n')
        .map((line) => JSON.parse(line)),
    )
    const kept = files.map(({ kind }, index) => `${kind} ${parsed[index]!.map(({ quantity }) => quantity)}`)
    return { node, kept, rows: parsed.flat() }
  }
  const start = async (options: TestNodeOptions = HOST) => {
    const node = await mesh.ready('host', options)
    await mesh.pass(10_000)
    return filesOf(node)
  }
  const comeBack = async (options: TestNodeOptions = HOST) => {
    await beRefused(options)
    return start(options)
  }
  const namesOn = (node: MeshNode, pattern: RegExp, directory = '/data') =>
    mesh.passUntil(diskOf(node).list(directory)).then((names) => names.filter((name) => pattern.test(name)))
  const remove = async (node: MeshNode, pattern: RegExp, directory = '/data') => {
    for (const name of await namesOn(node, pattern, directory))
      await mesh.passUntil(diskOf(node).remove(`${directory}/${name}`))
  }
  const doctor = async (node: MeshNode) => {
    const access = adminAccess(node)
    const monitor = access.startMonitor()
    await mesh.passUntil(monitor.survey())
    const verdict = await mesh.passUntil(access.judgeMesh(monitor))
    monitor.stop()
    return JSON.stringify(verdict, (_, value) => (typeof value === 'bigint' ? String(value) : value))
  }
  /** Retires the host after it has stocked the world, and returns the directory of its former journal. */
  const loseHost = async () => {
    const host = await mesh.ready('host', HOST)
    chestOf(host).deposit(DIRT, 500)
    await mesh.pass(2_000)
    const { replica } = coreOf(host).durableState.incarnation
    await mesh.lose('host', keeper)
    return formerDirectory('/data', replica)
  }
  return { keeper, mesh, beRefused, comeBack, doctor, filesOf, loseHost, namesOn, remove, start }
}

t.test(
  'a retired server keeps a world that it alone had, with what it has inherited and packed',
  async (t) => {
    const { comeBack, keeper, mesh } = await network(t)
    mesh.tuning = { dormancy: { ...DEFAULT_TUNING.dormancy, idleMs: 100, worthPackingCells: 1 } }
    const [first, host] = [await mesh.ready('first', HOST), await mesh.ready('host', HOST)]
    chestOf(first).deposit(DIRT, 400)
    await mesh.depart(first)
    chestOf(host).deposit(DIRT, 100)
    chestOf(host).deposit(BOOK, 1)
    const { text } = host.item(BOOK)
    host.storage('vault').deposit(DIRT, 7)
    await mesh.pass(30_000)
    await mesh.passUntil(host.stop())
    await mesh.pass(1_000)
    await mesh.passUntil(keeper.members.retire(['host']))
    await mesh.pass(5_000)

    const { node, rows } = await comeBack()
    t.strictSame(
      rows.sort((left, right) => left.item.localeCompare(right.item)),
      [
        { storage: 'chest', item: text, quantity: '1', world: 'nether' },
        { storage: 'chest', item: DIRT, quantity: '500', world: 'nether' },
      ],
    )
    t.ok(mesh.hasLogged(/^host: this server was retired with the only copy of some worlds/))
    t.strictSame([chestOf(node).quantity(DIRT), node.storage('vault').quantity(DIRT)], [0n, 7n])
  },
)

t.test('it does so although another server has tried to add the world while it was away', async (t) => {
  const { comeBack, keeper, mesh } = await network(t)
  chestOf(await mesh.ready('host', HOST)).deposit(DIRT, 40)
  await mesh.pass(3_000)
  mesh.crash('host')
  await mesh.pass(10_000)
  await t.rejects(mesh.passUntil(keeper.worlds.add('nether', { timeoutMs: 3_000 })))
  t.ok(adminAccess(keeper).mayLackWrites('keeper', 'nether'), 'a terminal is asked')
  await mesh.passUntil(keeper.members.retire(['host']))
  await mesh.pass(15_000)
  t.strictSame((await comeBack()).kept, ['lost 40'])
})

t.test('it does so although another server has begun the world anew', async (t) => {
  const { comeBack, keeper, mesh } = await network(t)
  chestOf(await mesh.ready('host', HOST)).deposit(DIRT, 500)
  await mesh.pass(1_000)
  await mesh.lose('host', keeper)
  await mesh.passUntil(keeper.worlds.add('nether'))
  chestOf(keeper).deposit(DIRT, 3)
  t.strictSame((await comeBack()).kept, ['lost 500'])
})

for (const writer of ['host', 'other', 'both, but the writes of the host have not left it'])
  t.test(`it keeps nothing of a world that another host still has, written by ${writer}`, async (t) => {
    const { comeBack, keeper, mesh } = await network(t)
    const [host, other] = [await mesh.ready('host', HOST), await mesh.ready('other', HOST)]
    chestOf(writer === 'host' ? host : other).deposit(DIRT, 500)
    await mesh.pass(1_000)
    if (writer.startsWith('both')) {
      for (const server of ['keeper', 'other']) mesh.cut('host', server)
      await mesh.passUntil(chestOf(host).deposit(DIRT, 1).durable)
    }
    await mesh.lose('host', keeper)
    mesh.heal()
    const { kept, node } = await comeBack()
    t.strictSame([kept, chestOf(node).quantity(DIRT)], [[], 500n])
  })

const SECOND_HOSTS = {
  lasting: HOST,
  disposable: { disposable: true, retireAfterMs: 5_000, worlds: ['nether'] },
  'memory-only': { ...HOST, dataDir: undefined as never, durability: 'memory' as const },
} as const

for (const [kind, options] of Object.entries(SECOND_HOSTS))
  t.test(`it keeps a world whose ${kind} heir has lost it since`, async (t) => {
    const { comeBack, keeper, loseHost, mesh } = await network(t)
    await mesh.ready('other', options)
    await loseHost()
    if (kind === 'lasting') await mesh.lose('other', keeper)
    else mesh.crash('other')
    await mesh.pass(30_000)
    if (kind === 'memory-only') await mesh.ready('other', options)
    t.strictSame((await comeBack()).kept, ['lost 500'])
  })

t.test('it keeps nothing of a world that has passed to a third server without its writes', async (t) => {
  const { comeBack, keeper, mesh } = await network(t)
  const [host, other] = [await mesh.ready('host', HOST), await mesh.ready('other', HOST)]
  chestOf(other).deposit(DIRT, 500)
  await mesh.pass(1_000)
  for (const server of ['keeper', 'other']) mesh.cut('host', server)
  await mesh.passUntil(chestOf(host).deposit(DIRT, 1).durable)
  await mesh.lose('host', keeper)
  mesh.heal()
  await mesh.passUntil(keeper.worlds.add('nether'))
  await mesh.depart(other)
  t.strictSame((await comeBack()).kept, [])
})

t.test('it keeps nothing of a world that a restored mesh has', async (t) => {
  const { comeBack, keeper, mesh } = await network(t, { worlds: ['nether'] })
  const host = await mesh.ready('host', HOST)
  chestOf(keeper).deposit(DIRT, 500)
  await mesh.pass(2_000)
  await mesh.passUntil(copyDirectory(diskOf(keeper), '/backup'))
  chestOf(host).deposit(DIRT, 1)
  await mesh.pass(2_000)
  for (const server of ['host', 'keeper']) mesh.crash(server)
  const { environment } = coreOf(await mesh.start('keeper', { dataDir: '/helper', peers: [] }))
  const identity = { cluster_id: 'test', server_id: 'keeper' } as Parameters<typeof recoverMesh>[2]
  await mesh.passUntil(recoverMesh(environment, '/backup', identity, ['host'], true))
  mesh.crash('keeper')
  await mesh.ready('keeper', { keeper: true, dataDir: '/backup', worlds: ['nether'] })
  const { kept, node } = await comeBack()
  t.strictSame([kept, chestOf(node).quantity(DIRT)], [[], 500n])
})

t.test('it says that it cannot tell if only another server hosts the world', async (t) => {
  const { comeBack, doctor, loseHost, mesh } = await network(t, { worlds: ['nether'] })
  await loseHost()
  const { kept, node } = await comeBack(MEMBER)
  t.strictSame(kept, ['uncertain 500'])
  t.ok(mesh.hasLogged(/^host: this server cannot tell whether the mesh still has.*Do not import.*nether/))
  t.notOk(mesh.hasLogged(/only copy/))
  t.match(await doctor(node), /cannot tell whether.*uncertain-worlds-.*Do not import/)
})

t.test('it cannot tell either if later folds hide where the world comes from', async (t) => {
  const { comeBack, keeper, loseHost, mesh } = await network(t)
  const other = await mesh.ready('other', HOST)
  await loseHost()
  await mesh.passUntil(keeper.worlds.add('nether'))
  await mesh.depart(other)
  await mesh.pass(10_000)
  const { kept, node } = await comeBack()
  t.strictSame([kept, chestOf(node).quantity(DIRT)], [['uncertain 500'], 500n])
})

t.test('it cannot tell either if a member that has dropped the world still has its own writes', async (t) => {
  const { comeBack, keeper, mesh } = await network(t)
  await mesh.passUntil(keeper.worlds.add('nether'))
  chestOf(keeper).deposit(DIRT, 300)
  chestOf(await mesh.ready('host', HOST)).deposit(DIRT, 200)
  await mesh.passUntil(keeper.worlds.drop('nether'))
  await mesh.pass(1_000)
  await mesh.lose('host', keeper)
  t.strictSame((await comeBack()).kept, ['uncertain 500'])
})

for (const ending of ['returns', 'is retired'])
  t.test(`it lists its writes at once, but waits with a world until a silent host ${ending}`, async (t) => {
    const { comeBack, doctor, filesOf, keeper, loseHost, mesh, namesOn } = await network(t)
    await mesh.ready('other', HOST)
    await loseHost()
    mesh.crash('other')
    await mesh.pass(10_000)
    const { kept, node } = await comeBack()
    t.strictSame([kept, (await namesOn(node, /^unsent-/)).length], [[], 1])
    t.match(await doctor(node), /cannot tell yet.*\(nether\)/)
    t.equal(mesh.lines.filter((line) => line.includes('cannot tell yet')).length, 1)
    if (ending === 'returns') await mesh.ready('other', HOST)
    else await mesh.passUntil(keeper.members.retire(['other']))
    await mesh.pass(20_000)
    t.strictSame((await filesOf(node)).kept, ending === 'returns' ? [] : ['lost 500'])
    t.notMatch(await doctor(node), /cannot tell/)
  })

t.test('files that the operator has deleted do not return, even after a second retirement', async (t) => {
  const { comeBack, keeper, loseHost, mesh, namesOn, remove, start } = await network(t)
  await loseHost()
  const { node } = await comeBack()
  chestOf(node).deposit(DIRT, 501)
  await remove(node, /^(lost|unsent)-/)
  await mesh.passUntil(node.stop())
  t.strictSame(await namesOn((await start()).node, /^(lost|uncertain|unsent)-/), [])
  await mesh.lose('host', keeper)
  t.strictSame((await comeBack()).kept, ['lost 501'])
})

t.test(
  'the list of an earlier version shows that a journal is finished, also once it is deleted',
  async (t) => {
    const { comeBack, loseHost, mesh, namesOn, remove, start } = await network(t)
    const former = await loseHost()
    let { node } = await comeBack()
    await remove(node, /^(listed|judged|worlds)$/, former)
    for (const deleted of [/^lost-/, /^unsent-/]) {
      await remove(node, deleted)
      await mesh.passUntil(node.stop())
      node = (await start()).node
    }
    t.strictSame(await namesOn(node, /^(lost|uncertain|unsent)-/), [])
  },
)

const FAILURES = [
  ['openAppend', /\/listed/],
  ['openAppend', /\/copy\//],
  ['openAppend', /lost-worlds/],
  ['openAppend', /\/judged\.tmp/],
  ['rename', /lost-worlds.*jsonl$/],
] as const

for (const [method, paths] of FAILURES)
  t.test(`a failure of ${method} on ${paths.source} names the world, and is retried`, async (t) => {
    const { beRefused, doctor, filesOf, loseHost, mesh } = await network(t)
    await loseHost()
    await beRefused()
    const node = await mesh.start('host', HOST)
    const disk = diskOf(node)
    const original: (path: string, to: string) => Promise<unknown> = disk[method].bind(disk)
    const failing = (path: string, to: string) =>
      paths.test(path) ? Promise.reject(new DiskFullError('no room')) : original(path, to)
    Object.assign(disk, { [method]: failing })
    await mesh.pass(20_000)
    t.strictSame((await filesOf(node)).kept, [])
    t.equal(mesh.lines.filter((line) => /could not finish.*\(nether\).*no room/.test(line)).length, 1)
    t.match(await doctor(node), /could not finish.*\(nether\).*Keep \/data\/retired-/)
    Object.assign(disk, { [method]: original })
    await mesh.pass(40_000)
    t.strictSame((await filesOf(node)).kept, ['lost 500'])
    t.ok(mesh.hasLogged(/^host: .*"file":"\/data\/lost-worlds-/))
    t.notMatch(await doctor(node), /could not finish/)
  })
