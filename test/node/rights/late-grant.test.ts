import t, { type Test } from 'tap'
import type { StrongTransaction } from '../../../src/consensus/group/strong-keys.js'
import type { RetirementWrites } from '../../../src/mesh/membership/retirement-writes.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { CellKind } from '../../../src/state/model/cell.js'
import { until } from '../../until.js'
import { ChangingMesh, DIRT, MEMBER } from '../changing-mesh.js'

const phaseOf = (node: MeshNode) => coreOf(node).retirements.get('lost')?.phase

/** Keeps the writes of a server from a node, until the returned function is called. */
function lagBehind(node: MeshNode, server: string): () => void {
  const { gone } = coreOf(node).durableState.partitions
  const { takes } = gone
  gone.takes = (partition, replica, to) => !replica.startsWith(`${server}@`) && takes(partition, replica, to)
  return () => {
    gone.takes = takes
  }
}

t.test('a retirement ends although its successor is never level with a busy member', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const busy = await mesh.ready('busy')
  await mesh.match('lost', 10)
  const { environment, gossip } = coreOf(keeper)
  const merge = gossip.replicator.onDelta.bind(gossip.replicator)
  gossip.replicator.onDelta = (...delta) => void environment.scheduler.after(60, () => merge(...delta))
  mesh.crash('lost')
  await mesh.pass(10_000)
  await mesh.passUntil(keeper.members.retire(['lost']))
  for (let step = 0; step < 200 && phaseOf(keeper) !== 'over'; step++) {
    busy.storage('farm').deposit(DIRT, 1)
    await mesh.pass(20)
  }
  t.equal(phaseOf(keeper), 'over')
})

t.test('a retirement that a recovery of the group brings back ends again', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  const at = (host: string) => ({ listen: { host, port: 7000 } })
  for (const voter of ['b', 'c']) await mesh.ready(voter, at(voter))
  await mesh.pass(5_000)
  await mesh.match('lost', 10)
  const { retirements } = coreOf(keeper)
  const ended = t.capture(retirements, 'ended')
  await mesh.lose('lost', keeper)
  mesh.crash('c')
  ended.restore()
  await mesh.pass(8_000)
  t.equal(phaseOf(keeper), 'over')
  mesh.crash('b')
  const endedAgain = t.capture(retirements, 'ended', retirements.ended)
  const recovered = await mesh.start('c', { ...at('c'), recoverRaft: 'accept-data-loss' })
  await mesh.start('b', at('b'))
  await mesh.pass(60_000)
  t.ok(endedAgain().length > 0, 'it has come back')
  t.strictSame([phaseOf(keeper), phaseOf(recovered)], ['over', 'over'])
  t.equal(await mesh.takeAll(recovered), 10n)
})

for (const stops of [false, true])
  t.test(`a retirement awaits the grant of a ${stops ? 'stopped' : 'running'} lender`, async (t) => {
    const mesh = new ChangingMesh(t)
    const heir = await mesh.ready('heir', { keeper: false })
    const options = { ...MEMBER, standingReport: stops }
    const lender = await mesh.ready('lender', options)
    lender.storage('vault').deposit(DIRT, 10)
    await mesh.pass(2_000)
    const catchUp = lagBehind(heir, 'lender')
    // The lender never holds a write of the lost server, so its standing report would let the retirement end.
    if (stops) lagBehind(lender, 'lost')
    const lost = await mesh.ready('lost')
    const { own, table } = coreOf(lender).durableState.partitions.shared
    const entry = [...table.awakeNamespaces()].find(({ name }) => name === 'vault')!.entries.get(DIRT)!
    own.grant(entry, lost.status().replica, 10)
    lender.storage('other').deposit(DIRT, 1)
    await mesh.pass(1_000)
    if (stops) await mesh.passUntil(lender.stop())
    await mesh.lose('lost', heir)
    await mesh.pass(20_000)
    t.equal(phaseOf(heir), 'taken')
    catchUp()
    if (stops) await mesh.ready('lender', options)
    await mesh.pass(30_000)
    t.equal(phaseOf(heir), 'over')
    t.equal(await mesh.takeAll(heir), 10n)
  })

t.test(
  'a retirement frees rights that reached a server as it dropped their world, although the lender has dropped it too',
  async (t) => {
    const { keeper: heir, mesh } = await ChangingMesh.found(t, { keeper: false, worlds: ['nether'] })
    const host = { ...MEMBER, worlds: ['nether'] }
    const [lender, lost] = [await mesh.ready('lender', host), await mesh.ready('lost', host)]
    const chestOf = (node: MeshNode) => node.storage('chest', { world: 'nether' })
    chestOf(lender).deposit(DIRT, 10)
    await mesh.passUntil(lost.worlds.drop('nether'))
    const { own, table } = coreOf(lender).partition('world:nether')!
    const entry = table.findNamespace(CellKind.counter, 'chest')!.entries.get(DIRT)!
    own.grant(entry, lost.status().replica, 4)
    chestOf(lender).deposit(DIRT, 1)
    await mesh.pass(1_000)
    mesh.crash('lost')
    await mesh.passUntil(lender.worlds.drop('nether'))
    await mesh.lose('lost', heir)
    await mesh.pass(20_000)
    t.equal(phaseOf(heir), 'over')
    t.equal((await mesh.passUntil(chestOf(heir).take(DIRT, 100))).amount, 11n)
  },
)

t.test('an heir on a new disk does not await writes that the retirement has refused', async (t) => {
  const { keeper: voter, mesh } = await ChangingMesh.found(t, { keeper: false })
  const ofHeir = { ...MEMBER, keeper: true, keyFile: '/heir.key', formerGraceMs: 1_000 }
  const heir = await mesh.ready('heir', ofHeir)
  const lost = await mesh.match('lost', 10)
  const [catchUp] = [voter, heir].map((node) => lagBehind(node, 'stranger'))
  for (const node of [voter, heir]) lagBehind(node, 'lost')
  await mesh.ready('stranger')
  lost.storage('other').deposit(DIRT, 1)
  await mesh.pass(500)
  mesh.crash('stranger')
  coreOf(heir).retirements.due = () => []
  await mesh.lose('lost', voter)
  t.equal(phaseOf(voter), 'taken')
  mesh.crash('heir')
  catchUp!()
  await mesh.start('stranger', MEMBER)
  await mesh.pass(10_000)
  const loading = await mesh.start('heir', { ...ofHeir, dataDir: '/new-disk' })
  // The new disk must learn of the retirement before the stranger's copy can arrive.
  const load = lagBehind(loading, 'lost')
  await until(() => phaseOf(loading), { is: 'taken', mesh })
  load()
  await mesh.pass(30_000)
  t.equal(phaseOf(voter), 'over')
  t.equal(await mesh.takeAll(voter), 10n)
})

/** A server of which the heir has never heard lends ten items to `lost`, and goes off. */
async function withUnknownLender(t: Test, worlds: string[] = []) {
  const { keeper: heir, mesh } = await ChangingMesh.found(t, { keeper: false, worlds })
  const lost = await mesh.ready('lost', { ...MEMBER, worlds })
  const catchUp = lagBehind(heir, 'lender')
  const lender = await mesh.ready('lender')
  lender.storage('vault').deposit(DIRT, 10)
  const { own, table } = coreOf(lender).durableState.partitions.shared
  own.grant(table.findNamespace(CellKind.counter, 'vault')!.entries.get(DIRT)!, lost.status().replica, 10)
  await mesh.pass(500)
  for (const server of ['lender', 'lost']) mesh.crash(server)
  await mesh.pass(500)
  catchUp()
  return { heir, mesh }
}

/** Keeps the heir's proposal of the end on its way, until the returned function is called. */
function delayEnd(heir: MeshNode): () => void {
  const writes: RetirementWrites = Reflect.get(coreOf(heir).retirements, 'writes')
  const send = writes.send.bind(writes)
  let proposal: StrongTransaction | undefined
  writes.send = async (server, step, transaction) => {
    if (step !== 'finish') return send(server, step, transaction)
    proposal ??= transaction
    return false
  }
  return () => {
    writes.send = send
    void send('lost', 'finish', proposal!)
  }
}

/** Lets only the shared partition's part of a retirement end, until the returned function is called. */
function delayWorlds(heir: MeshNode): () => void {
  const { retirements } = coreOf(heir)
  const ended = retirements.ended.bind(retirements)
  retirements.ended = (partition, ...rest) => {
    if (partition.name === '') ended(partition, ...rest)
  }
  return () => {
    retirements.ended = ended
  }
}

for (const [when, worlds, delay] of [
  ['the end is proposed', [], delayEnd],
  ['only a world is left', ['nether'], delayWorlds],
] as const)
  t.test(`a loan that surfaces when ${when} is spent once`, async (t) => {
    const { heir, mesh } = await withUnknownLender(t, [...worlds])
    const resume = delay(heir)
    await mesh.lose('lost', heir)
    const lender = await mesh.start('lender', MEMBER)
    const catchUp = lagBehind(lender, 'keeper')
    await mesh.pass(10_000)
    t.equal(await mesh.takeAll(heir), 10n)
    // An heir in debt would otherwise borrow the rights again at once.
    const hearLender = lagBehind(heir, 'lender')
    resume()
    await mesh.pass(10_000)
    t.equal(await mesh.takeAll(lender), 0n)
    catchUp()
    hearLender()
    await mesh.pass(20_000)
    t.equal(phaseOf(heir), 'over')
  })

t.test('a loan to a retired server does not count for a later server of its name', async (t) => {
  const { heir, mesh } = await withUnknownLender(t)
  await mesh.lose('lost', heir)
  const options = { ...MEMBER, keyFile: '/lost.key', formerGraceMs: 1_000 }
  await mesh.ready('lost', { ...options, dataDir: '/second-disk' })
  mesh.crash('lost')
  await mesh.pass(10_000)
  const namesake = await mesh.ready('lost', { ...options, dataDir: '/third-disk' })
  await mesh.pass(5_000)
  const lender = await mesh.start('lender', MEMBER)
  lagBehind(lender, 'lost')
  await until(() => namesake.storage('vault').quantity(DIRT), { is: 10n, mesh })
  lagBehind(namesake, 'lender')
  await mesh.pass(10_000)
  t.strictSame([await mesh.takeAll(lender), await mesh.takeAll(namesake)], [10n, 0n])
})

t.test('an open withdrawal that a retirement has overlooked goes with its server', async (t) => {
  const { keeper, mesh } = await ChangingMesh.found(t)
  keeper.storage('vault').deposit(DIRT, 10)
  const lost = await mesh.ready('lost')
  const catchUp = lagBehind(keeper, 'stranger')
  const stranger = await mesh.ready('stranger')
  const { durableState, settlements } = coreOf(stranger)
  const { shared } = durableState.partitions
  const entry = shared.table.findNamespace(CellKind.counter, 'vault')!.entries.get(DIRT)!
  const open = () => settlements.of(shared).undecided(entry).length
  for (const server of ['lost', 'stranger']) mesh.cut('keeper', server)
  void lost.storage('vault').withdraw(DIRT, 4, { mode: 'optimistic' })
  await until(open, { is: 1, mesh })
  await mesh.lose('lost', keeper)
  catchUp()
  mesh.heal()
  await until(() => phaseOf(stranger), { is: 'over', mesh })
  await mesh.pass(1_000)
  t.equal(open(), 0)
})
