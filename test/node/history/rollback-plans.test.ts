import t from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { type Draft, Rollbacks } from '../../../src/node/rollback/rollbacks.js'
import { DIAMOND, historyMesh, LIMIT, MEMORY_ONLY, STEVE } from '../history-mesh.js'

const diamonds = (node: MeshNode, ...storages: string[]) =>
  storages.map((storage) => Number(node.storage(storage).quantity(DIAMOND)))
const changesOf = ({ plans }: Draft) =>
  plans.flatMap(({ rows }) => rows.map(({ change, storage }) => `${storage} ${change}`))

t.test('a copy is used only once the retirement is over, and no line is reversed twice', async (t) => {
  const { mesh, c, draft, retire, retired, rollBack, zone } = await historyMesh(t)
  const [node, holdsUp] = [await zone(), await zone('holds-up')]
  c.storage('vault').deposit(DIAMOND, 100)
  node.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.pass(1_000)
  await rollBack()
  node.storage('vault').deposit(DIAMOND, 2, STEVE)
  await mesh.pass(2_000)
  mesh.crash('zone')
  await mesh.passUntil(holdsUp.stop())
  await mesh.pass(20_000)
  const zoneDoubts = ({ doubts }: Draft) =>
    doubts.flatMap(({ cause, serverId }) => (serverId === 'zone' ? cause : []))
  const away = await draft()
  t.same([changesOf(away), zoneDoubts(away)], [[], ['unreachable']])
  await retire('zone')
  const fenced = await draft()
  t.same([changesOf(fenced), zoneDoubts(fenced)], [[], ['retiring']])

  await zone('holds-up')
  await retired()
  const over = await draft()
  t.same([changesOf(over), zoneDoubts(over)], [['vault -2'], ['departed']], 'the first line is already taken')
  await rollBack()
  t.same(changesOf(await draft()), [])
  await zone().catch(() => mesh.crash('zone'))
  await mesh.pass(5_000)
  t.same(changesOf(await draft()), [], 'nor when its directory returns with the same lines')
  t.same(diamonds(c, 'vault'), [100])
})

t.test("a plan over a name's new server does not claim the lines of its predecessor", async (t) => {
  const { mesh, a, c, draft, retired, rollBack, start, zone } = await historyMesh(t, ['a'])
  const first = await zone('zone', MEMORY_ONLY)
  first.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.passUntil(first.stop({ depart: true }))
  await retired()
  const second = await zone('zone', MEMORY_ONLY)
  second.storage('chest').deposit(DIAMOND, 2, STEVE)
  await mesh.pass(500)
  await mesh.passUntil(a.stop())
  await mesh.pass(10_000)
  t.same(changesOf(await draft()), ['chest -2'], 'while the keeper is away')
  await rollBack()
  await start('a')
  await mesh.pass(10_000)
  await rollBack()
  t.same(diamonds(c, 'vault', 'chest'), [0, 0])
  t.same(changesOf(await draft()), [])
})

t.test('large items come back after the mesh has freed their texts, also from a copy', async (t) => {
  const { mesh, c, retired, rollBack, search, zone } = await historyMesh(t)
  const node = await zone()
  const noise = (length: number) => Buffer.from(coreOf(c).environment.random.bytes(length)).toString('hex')
  const boxes = [1_000, 120_000].map((length) => `shulker_box[custom_name="${noise(length)}"]`)
  for (const [index, thief] of [c, node].entries()) {
    await mesh.passUntil(thief.storage('guild').deposit(boxes[index]!, 1).durable)
    await mesh.passUntil(thief.storage('guild').take(boxes[index]!, 1, STEVE))
  }
  await mesh.passUntil(node.stop({ depart: true }))
  await retired()
  const { definitions } = coreOf(c).durableState.partitions
  const texts = () => [...definitions.records()].length
  for (let minutes = 0; minutes < 90 && texts() > 0; minutes++) await mesh.pass(60_000)
  t.equal(texts(), 0)
  t.notOk((await search()).entries.some((entry) => 'definition' in entry || 'origin' in entry))
  const held = () => boxes.map((box) => c.storage('guild').quantity(box))
  const [report] = await rollBack()
  t.same(held(), [1n, 1n])
  await rollBack({ undo: report!.id })
  t.same(held(), [0n, 0n])
})

t.test('a plan names a server whose clock shifts the time range', async (t) => {
  const { mesh, draft, retired, zone } = await historyMesh(t)
  const node = await zone()
  t.same((await draft()).doubts, [])
  const { clock } = coreOf(node).environment
  const wallMs = clock.wallMs.bind(clock)
  clock.wallMs = () => wallMs() - 3_600_000
  const [doubt] = (await draft({ ...STEVE, sinceMs: wallMs() - 1_800_000 })).doubts
  t.match(doubt, { serverId: 'zone', cause: 'clock' })
  t.equal(Math.round(doubt!.offsetMs! / 1_000), -3_600)
  node.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.passUntil(node.stop({ depart: true }))
  await retired()
  t.match((await draft()).doubts, [{ serverId: 'zone', cause: 'clock' }], 'also once it has left')
})

t.test('a plan says what it destroys, and can put just that into a storage', async (t) => {
  const { mesh, c, draft, rollBack } = await historyMesh(t)
  c.storage('bank').deposit(DIAMOND, 3)
  await mesh.pass(100)
  await mesh.passUntil(c.storage('bank').take(DIAMOND, 3, STEVE))
  c.storage('mule').deposit(DIAMOND, 10, STEVE)
  await mesh.pass(100)
  t.match((await draft()).plans, [{ destroyed: [{ item: DIAMOND, amount: 7n }], created: [] }])
  const request = { ...STEVE, into: 'mailbox' }
  const planned = await draft(request)
  t.same(changesOf(planned), ['mule -10', 'mailbox 7', 'bank 3'])
  t.match(planned.plans, [{ destroyed: [], created: [] }])

  await mesh.passUntil(c.storage('mule').take(DIAMOND, 4, { by: 'player:mule' }))
  const [report] = await mesh.passUntil(planned.run(LIMIT))
  const places = ['mule', 'mailbox', 'bank']
  t.same(diamonds(c, ...places), [0, 3, 3], 'only what it could take')
  c.storage('mule').deposit(DIAMOND, 4)
  await rollBack({ resume: report!.id })
  t.same(diamonds(c, ...places), [0, 7, 3])
  await rollBack({ undo: report!.id })
  t.same(diamonds(c, ...places), [10, 0, 0])
  await t.rejects(draft({ ...STEVE, into: '' }), { code: 'INVALID_ARGUMENT' })
})

t.test(
  'a salvage first pays for what another take lacks, and an undo gives back only what it retakes',
  async (t) => {
    const { mesh, c, rollBack } = await historyMesh(t)
    const places = ['bank', 'mule-1', 'mule-2', 'mailbox']
    const take = (storage: string, amount: number, by: string) =>
      mesh.passUntil(c.storage(storage).take(DIAMOND, amount, { by }))
    c.storage('bank').deposit(DIAMOND, 3)
    await mesh.pass(100)
    await take('bank', 3, STEVE.by)
    c.storage('mule-1').deposit(DIAMOND, 3, STEVE)
    c.storage('mule-2').deposit(DIAMOND, 7, STEVE)
    await mesh.pass(100)
    await take('mule-1', 3, 'player:mule')
    const [report] = await rollBack({ ...STEVE, into: 'mailbox' })
    t.same(diamonds(c, ...places), [3, 0, 0, 4], 'the mule holds the other three')
    c.storage('mule-1').deposit(DIAMOND, 3)
    await rollBack({ resume: report!.id })
    t.same(diamonds(c, ...places), [3, 0, 0, 7])

    await take('mailbox', 5, 'player:carol')
    await rollBack({ undo: report!.id })
    t.same(diamonds(c, ...places), [0, 3, 2, 0], 'Carol holds the other five')
    c.storage('mailbox').deposit(DIAMOND, 5)
    await rollBack({ undo: report!.id })
    t.same(diamonds(c, ...places), [0, 3, 7, 0])
  },
)

t.test('no item is salvaged that another plan gives back, later or earlier', async (t) => {
  for (const isFirstWithout of [false, true]) {
    const { mesh, c, rollBack, zone } = await historyMesh(t)
    const node = await zone()
    const into = { ...STEVE, into: 'mailbox' }
    node.storage('bank').deposit(DIAMOND, 10)
    await mesh.pass(100)
    await mesh.passUntil(node.storage('bank').take(DIAMOND, 10, STEVE))
    c.storage('mule').deposit(DIAMOND, 12, STEVE)
    await mesh.pass(1_000)
    if (isFirstWithout) await rollBack({ ...STEVE, storage: 'bank' })
    else {
      await mesh.passUntil(node.stop())
      await mesh.pass(5_000)
      await rollBack(into)
      await zone()
    }
    await rollBack(into)
    t.same(diamonds(c, 'bank', 'mule', 'mailbox'), [10, 0, 2])
    t.same(await rollBack(into), [], 'a repeat is not refused for the sake of the first plan')
  }
})

t.test('a repeat cannot add a storage for the items that its plan destroys', async (t) => {
  const { mesh, c, draft, rollBack } = await historyMesh(t)
  const into = { ...STEVE, into: 'mailbox' }
  c.storage('mule').deposit(DIAMOND, 10, STEVE)
  await mesh.pass(100)
  await mesh.passUntil(c.storage('mule').take(DIAMOND, 4, { by: 'player:mule' }))
  const [report] = await rollBack()
  const refusal = { code: 'INVALID_ARGUMENT', message: new RegExp(`--undo ${report!.id}`) }
  await t.rejects(draft(into), refusal, 'while it is short')
  c.storage('mule').deposit(DIAMOND, 4)
  await rollBack()
  await t.rejects(draft(into), refusal, 'and once it is done')
  await rollBack({ undo: report!.id })
  await rollBack(into)
  await rollBack(into)
  t.same(diamonds(c, 'mule', 'mailbox'), [0, 10])
})

t.test('a plan names a server that is gone, although its clock hides all of its lines', async (t) => {
  const { mesh, draft, retired, zone } = await historyMesh(t)
  const node = await zone()
  const { clock } = coreOf(node).environment
  const wallMs = clock.wallMs.bind(clock)
  const sinceMs = wallMs()
  clock.wallMs = () => wallMs() - 3_600_000
  await mesh.pass(5_000)
  node.storage('vault').deposit(DIAMOND, 1, STEVE)
  await mesh.passUntil(node.stop({ depart: true }))
  await retired()
  t.match((await draft({ ...STEVE, sinceMs })).doubts, [{ serverId: 'zone', cause: 'clock' }])
  const later = { ...STEVE, sinceMs: sinceMs + 7_200_000 }
  t.same((await draft(later)).doubts, [], 'but not for a time after it')
})

t.test(
  "a plan over a name's former server does not claim the lines of a successor whose clock is behind",
  async (t) => {
    const { mesh, c, retired, rollBack, zone } = await historyMesh(t)
    const first = await zone('zone', MEMORY_ONLY)
    first.storage('vault').deposit(DIAMOND, 1, STEVE)
    await rollBack()
    await mesh.passUntil(first.stop({ depart: true }))
    await retired()
    const second = await zone('zone', MEMORY_ONLY)
    const { clock } = coreOf(second).environment
    const wallMs = clock.wallMs.bind(clock)
    clock.wallMs = () => wallMs() - 3_600_000
    second.storage('chest').deposit(DIAMOND, 2, STEVE)
    await mesh.pass(1_000)
    await rollBack()
    t.same(diamonds(c, 'vault', 'chest'), [0, 0])
  },
)

t.test(
  'another server finishes the salvage of one that has died, beside a plan without a salvage',
  async (t) => {
    for (const batch of [1, 2]) {
      const { mesh, c, retire, retired, rollBack, zone } = await historyMesh(t)
      const node = await zone()
      const into = { ...STEVE, into: 'mailbox' }
      const mules = Array.from({ length: 100 }, (_, index) => `mule-${100 + index}`)
      c.storage('bank').deposit(DIAMOND, 30)
      for (const mule of mules) c.storage(mule).deposit(DIAMOND, 10, STEVE)
      await mesh.pass(100)
      await mesh.passUntil(c.storage('bank').take(DIAMOND, 30, STEVE))
      for (const mule of ['mule-100', 'mule-101', 'mule-170'])
        await mesh.passUntil(c.storage(mule).take(DIAMOND, 8, { by: 'player:mule' }))
      await rollBack({ ...STEVE, storage: 'bank' })
      const made = await mesh.passUntil(new Rollbacks(node).draft(into, LIMIT))
      await mesh.passUntil(
        new Promise<void>((resolve, reject) => {
          made.run(LIMIT, (done) => done === batch && resolve()).catch(reject)
        }),
      )
      mesh.crash('zone')
      await retire('zone')
      await retired()
      t.match(await rollBack(into), [{ action: 'resume' }])
      const left = diamonds(c, ...mules).filter((count) => count > 0)
      t.same([diamonds(c, 'bank', 'mailbox'), left], [[30, 946], []], 'the mule holds the other 24 of 1,000')
    }
  },
)
