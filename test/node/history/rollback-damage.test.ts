import t, { type Test } from 'tap'
import { serverOfRun } from '../../../src/durable/ledger/core/spans.js'
import type { MeshNode } from '../../../src/index.js'
import { PlanRecords } from '../../../src/node/rollback/plan-records.js'
import type { TestMesh } from '../../../src/testing.js'
import { DIAMOND, historyMesh, STEVE } from '../history-mesh.js'

const THEFTS = ['first', 'second', 'third', 'fourth']
const leftOn = (node: MeshNode) => THEFTS.map((storage) => Number(node.storage(storage).quantity(DIAMOND)))

/** Writes zeros between two texts in the zone's ledger. */
function damageLastFile(mesh: TestMesh, from: string, until: string) {
  const disk = mesh.diskOf('zone')
  const name = disk
    .list('/data')
    .sort()
    .findLast((each) => /^ledger-\d+\.ndjson$/.test(each))
  const file = disk.get(`/data/${name}`)
  const bytes = Buffer.from(file.contents())
  bytes.fill(0, bytes.indexOf(from), bytes.indexOf(until))
  file.truncate(0)
  file.append(bytes)
  file.sync()
}

/** A zone on which 7 of 107 diamonds in each storage were stolen, and whose ledger was then damaged. */
async function damagedZone(t: Test, from: string, until: string) {
  const history = await historyMesh(t)
  const { mesh, c, zone } = history
  const node = await zone()
  for (const storage of THEFTS) {
    c.storage(storage).deposit(DIAMOND, 100)
    node.storage(storage).deposit(DIAMOND, 7, STEVE)
    await mesh.pass(5_000)
  }
  await mesh.passUntil(node.stop())
  damageLastFile(mesh, from, until)
  await zone()
  return history
}

const NONE_LEFT = [100, 100, 100, 100]
/** What the first rollback leaves, and what a second one leaves that reads a copy. */
const CASES = [
  { what: 'only the header', from: '{', until: '"header"', left: NONE_LEFT, atLast: NONE_LEFT },
  {
    what: 'the header and two lines',
    from: '{',
    until: '"second"',
    left: [107, 107, 100, 100],
    atLast: NONE_LEFT,
  },
  // The first plan stands for the whole run, including the lines that it could not read.
  {
    what: 'two later lines',
    from: '"second"',
    until: '"third"',
    left: [100, 107, 107, 100],
    atLast: [100, 107, 107, 100],
  },
]

for (const { atLast, from, left, until, what } of CASES)
  t.test(`after damage to ${what}, a rollback names it, and none is repeated from a copy`, async (t) => {
    const { mesh, c, draft, retire, retired, rollBack } = await damagedZone(t, from, until)
    t.ok((await draft()).doubts.some(({ cause }) => cause === 'damage'))
    await rollBack()
    t.same(leftOn(c), left)
    mesh.crash('zone')
    await retire('zone')
    await retired()
    await rollBack()
    t.same(leftOn(c), atLast)
  })

t.test('a rollback is not repeated once a damaged header has hidden the run of its lines', async (t) => {
  const { mesh, c, rollBack, zone } = await historyMesh(t)
  const first = await zone()
  first.storage('other').deposit(DIAMOND, 1, { by: 'player:alex' })
  await mesh.pass(1_000)
  await mesh.passUntil(first.stop())
  const second = await zone()
  c.storage('first').deposit(DIAMOND, 100)
  second.storage('first').deposit(DIAMOND, 7, STEVE)
  await mesh.pass(1_000)
  await rollBack()
  await mesh.passUntil(second.stop())
  damageLastFile(mesh, '{', '"header"')
  await zone()
  await rollBack()
  t.equal(leftOn(c)[0], 100)
})

t.test(
  "a machine's line behind the last other line of a run does not pass for one of a damaged file",
  async (t) => {
    const { mesh, c, rollBack, zone } = await historyMesh(t)
    const hopper = { by: 'hopper:1,2,3' }
    const node = await zone()
    node.storage('other').deposit(DIAMOND, 1, STEVE)
    node.storage('first').deposit(DIAMOND, 7, hopper)
    await mesh.pass(1_000)
    await mesh.passUntil(node.stop())
    await zone()
    const [report] = await rollBack(hopper)
    const { runs } = new PlanRecords(c, report!.id)
      .plan()!
      .covers.find(({ serverId }) => serverId === 'zone')!
    t.same(
      runs?.map(([run]) => serverOfRun(run)),
      ['zone'],
    )
    t.equal(leftOn(c)[0], 0)
  },
)

t.test('a plan that begins within a damage names it, and one that begins behind it does not', async (t) => {
  const { draft, search } = await damagedZone(t, '"second"', '"third"')
  const lines = (await search()).entries.filter(({ type }) => type !== 'gap')
  const [before, behind] = lines.map(({ timeMs }) => timeMs) as [number, number]
  const causesSince = async (sinceMs: number) =>
    (await draft({ ...STEVE, sinceMs })).doubts.map(({ cause }) => cause)
  t.same(await causesSince(before + 3_000), ['damage'])
  t.same(await causesSince(behind + 3_000), [])
})
