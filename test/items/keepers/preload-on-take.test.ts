import t, { type Test } from 'tap'
import { type MeshNode, memorySaves, plainInventory } from '../../../src/index.js'
import { Acquisitions } from '../../../src/items/withdrawals/acquisitions.js'
import { WithdrawalDriver } from '../../../src/items/withdrawals/withdrawal-driver.js'
import { virtualMesh } from '../../node/virtual-mesh.js'

const KINDS = 8
const ROUND_TRIP_MS = 100
const SWORD = 'game:sword'
const kind = (number: number) => `game:kind_${number}`
/** Of how many kinds the server has at least that share of the rights. */
const kindsHeld = (node: MeshNode, share: number) => {
  const vault = node.storage('vault')
  return [...vault.items()].filter(
    ({ item, quantity }) => Number(vault.takeable(item)) >= share * Number(quantity),
  ).length
}
const wholeKinds = (node: MeshNode) => kindsHeld(node, 1)
/** A take or two may have used some of the half that a preload has fetched. */
const preloadedKinds = (node: MeshNode) => kindsHeld(node, 0.45)

interface Setting {
  readonly amount?: number
  readonly kinds?: number
  readonly preloadOnTake?: boolean
  readonly roundTripMs?: number
}

async function network(
  t: Test,
  { amount = 64, kinds = KINDS, preloadOnTake = true, roundTripMs }: Setting = {},
) {
  const mesh = virtualMesh(t, roundTripMs === undefined ? {} : { roundTripMs })
  const options = { preloadOnTake }
  const lobby = await mesh.start('lobby', { ...options, keeper: true })
  const mine = await mesh.start('mine', options)
  const farm = await mesh.start('farm', options)
  for (let number = 0; number < kinds; number++) lobby.storage('vault').deposit(kind(number), amount)
  await mesh.pass(5_000)
  const saves = memorySaves()
  const logIn = async (node: MeshNode, player: string) => {
    const session = await mesh.passUntil(
      node.saves.open({ player }, { ...saves.of(player), ...plainInventory({}) }),
    )
    const take = async (number: number) => {
      const { amount } = await mesh.passUntil(session.storage('vault').take(kind(number), 1))
      await mesh.pass(300)
      return amount
    }
    return { session, take }
  }
  return { mesh, lobby, mine, farm, logIn }
}

t.test('one request fetches a vault, which stays while its player moves items', async (t) => {
  const { mesh, lobby, mine, logIn } = await network(t)
  const steve = await logIn(mine, 'steve')
  const requests = t.capture(
    WithdrawalDriver.prototype,
    'receiveAsks',
    WithdrawalDriver.prototype.receiveAsks,
  )
  t.same([await steve.take(0), await steve.take(1)], [1n, 1n])
  await mesh.pass(20_000)
  steve.session.storage('vault').insert(kind(0), 1)
  await mesh.passUntil(steve.session.save())
  await mesh.pass(20_000)
  t.same([preloadedKinds(mine), requests().length], [KINDS, 1])
  await mesh.pass(18_000)
  t.equal(wholeKinds(lobby), KINDS)
})

t.test('a vault follows its player to the next server, and returns at the logout', async (t) => {
  const { mesh, lobby, mine, farm, logIn } = await network(t)
  const before = await logIn(mine, 'steve')
  for (const number of [0, 1, 2, 3]) await before.take(number)
  await mesh.passUntil(before.session.close())
  const after = await logIn(farm, 'steve')
  t.equal(await after.take(4), 1n)
  await mesh.pass(8_000)
  await after.take(5)
  t.equal(preloadedKinds(farm), KINDS)
  await mesh.passUntil(after.session.close())
  await mesh.pass(8_000)
  t.equal(wholeKinds(lobby), KINDS)
})

for (const other of ['farm', 'lobby'] as const)
  t.test(`a chest that is shared with the ${other} is fetched once, and not kept`, async (t) => {
    const { mesh, logIn, ...nodes } = await network(t)
    const players = [await logIn(nodes.mine, 'steve'), await logIn(nodes[other], 'alex')]
    const calls = t.capture(Acquisitions.prototype, 'acquire', Acquisitions.prototype.acquire)
    for (const number of [0, 1]) {
      for (const { take } of players) t.equal(await take(number), 1n)
      await mesh.pass(6_000)
    }
    t.equal(calls().filter(({ args }) => args[0].items.length > 1).length, 1)
    t.equal(wholeKinds(nodes.lobby), KINDS - 2)
  })

for (const options of [{ kinds: 257 }, { preloadOnTake: false }])
  t.test(`nothing is preloaded with ${JSON.stringify(options)}`, async (t) => {
    const { mine, logIn } = await network(t, options)
    const steve = await logIn(mine, 'steve')
    t.same([await steve.take(0), preloadedKinds(mine)], [1n, 0])
  })

t.test('a take that finds the keeper away leaves the preload to a later one', async (t) => {
  const { mesh, mine, logIn } = await network(t)
  const steve = await logIn(mine, 'steve')
  for (const server of ['mine', 'farm']) mesh.cut('lobby', server)
  await mesh.pass(15_000)
  t.equal(await steve.take(0), 0n)
  mesh.heal()
  await mesh.pass(15_000)
  t.same([await steve.take(0), preloadedKinds(mine)], [1n, KINDS])
})

t.test('a server that is lost locks half of the other kinds, and no unique item', async (t) => {
  const { mesh, lobby, mine, farm, logIn } = await network(t)
  lobby.storage('vault').deposit(SWORD, 1)
  await mesh.pass(5_000)
  await (await logIn(mine, 'steve')).take(0)
  for (const server of ['lobby', 'farm']) mesh.cut('mine', server)
  await mesh.pass(15_000)
  const vault = (await logIn(farm, 'alex')).session.storage('vault')
  const taken = []
  for (const item of [kind(0), kind(1), SWORD])
    taken.push((await mesh.passUntil(vault.take(item, 64))).amount)
  t.strictSame(taken, [0n, 32n, 1n])
})

for (const amount of [1, 16])
  t.test(`collecting a mailbox with ${amount} of each of 27 kinds takes two round trips`, async (t) => {
    const { mesh, mine, logIn } = await network(t, { amount, kinds: 27, roundTripMs: ROUND_TRIP_MS })
    const mailbox = (await logIn(mine, 'steve')).session.storage('vault')
    const collect = async () => {
      const taken = []
      for (const { item } of [...mailbox.items()]) taken.push((await mailbox.take(item, Infinity)).amount)
      return taken
    }
    const sinceMs = mesh.nowMs
    t.strictSame(await mesh.passUntil(collect()), Array(27).fill(BigInt(amount)))
    t.equal(Math.round((mesh.nowMs - sinceMs) / ROUND_TRIP_MS), 2)
  })

for (const asked of [1, 16])
  t.test(
    `two quick takes of ${asked} of a unique item leave half of every stock with the keeper`,
    async (t) => {
      const { lobby, logIn, mesh, mine } = await network(t)
      for (const item of [SWORD, 'game:bow', 'game:crown']) lobby.storage('vault').deposit(item, 1)
      await mesh.pass(5_000)
      const vault = (await logIn(mine, 'steve')).session.storage('vault')
      for (const item of [SWORD, 'game:bow']) await mesh.passUntil(vault.take(item, asked))
      await mesh.pass(2_000)
      t.same([mine.storage('vault').takeable(kind(0)), wholeKinds(mine)], [32n, asked === 1 ? 0 : 1])
    },
  )

t.test('a player who takes whole kinds at leisure leaves half of the others with the keeper', async (t) => {
  const { mesh, mine, logIn } = await network(t)
  const vault = (await logIn(mine, 'steve')).session.storage('vault')
  for (const number of [0, 1, 2]) {
    t.equal((await mesh.passUntil(vault.take(kind(number), Infinity))).amount, 64n)
    await mesh.pass(2_000)
  }
  t.equal(mine.storage('vault').takeable(kind(3)), 32n)
})
