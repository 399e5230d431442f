import t from 'tap'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { gameOf, type Json, move } from './virtual-game.js'

const ORE = 'game:ore'
const COAL = 'game:coal'

/** Returns the operation with which a machine asks for up to 40 items. */
type Way = (game: Game, name: string, item: string) => Promise<object>
type Game = Awaited<ReturnType<typeof gameAt>>

async function gameAt(mesh: TestMesh, node: MeshNode, world: string) {
  const { begin, call, runner } = gameOf(mesh, node)
  const { mark: session, position } = await call({ op: 'saves.open', scope: { world } })
  await call({ op: 'saves.confirm', session, position })
  const request = async (operations: object[]): Promise<Json[]> =>
    begin({ client: 'game', sequence: (await runner.lastSequence('game')) + 1, operations })
  return { call, mesh, node, request, session }
}

async function network(mesh: TestMesh) {
  const nodes: MeshNode[] = []
  for (const id of ['mine', 'near', 'far']) nodes.push(await mesh.start(id))
  await mesh.pass(5_000)
  const games: Game[] = []
  for (const [number, node] of nodes.entries()) games.push(await gameAt(mesh, node, `world_${number}`))
  return games as [Game, Game, Game]
}

let blocks = 0
async function hopper({ mesh, node, session }: Game, items: string[]): Promise<object> {
  const placeAt = (y: number) => ({ world: 'w', position: { x: ++blocks, y, z: 0 } })
  const anchor = await mesh.passUntil(node.anchors.create({ storage: 'vault', ...placeAt(0) }))
  const transfer = { anchor: anchor.id, ...placeAt(1), direction: 'output', rate: 40, items } as const
  const { id } = await mesh.passUntil(node.containerTransfers.create(transfer))
  return { op: 'containerTransfers.fetch', id, amount: 40, session }
}

const WAYS: Record<string, Way> = {
  take: async ({ session }, machine, item) => move('take', item, 40, { machine, session, timeoutMs: 500 }),
  tryWithdraw: async ({ session }, machine, item) => move('tryWithdraw', item, 20, { machine, session }),
  'containerTransfers.fetch': (game, _, item) => hopper(game, [item]),
}

/** Each game sends its operations once a second, the first one behind its deposits. Returns what each has got after a warm-up. */
async function play(mesh: TestMesh, games: Game[], operations: object[][], deposits: object[], seconds = 40) {
  const gains = operations.map((list) => list.map(() => 0))
  const loops = games.map(async (game, at) => {
    const before = at === 0 ? deposits : []
    await mesh.after(at * 300)
    for (let second = -10; second < seconds; second++) {
      const [results] = await Promise.all([game.request([...before, ...operations[at]!]), mesh.after(1_000)])
      for (const [index, { amount, error }] of results.slice(before.length).entries()) {
        if (error) throw new Error(error.message)
        if (second >= 0) gains[at]![index]! += Number(amount)
      }
    }
  })
  await mesh.passUntil(Promise.all(loops), { timeoutMs: 600_000 })
  return gains.flat()
}

/** Whether each machine has got its even share of what was produced, give or take a sixth. */
const areEven = (gains: number[], produced: number) =>
  gains.every((gain) => Math.abs((gain * gains.length) / produced - 1) < 1 / 6)

for (const [name, way] of Object.entries(WAYS))
  t.test(`machines on three servers share a scarce item evenly through ${name}`, async (t) => {
    await using mesh = new TestMesh({ roundTripMs: 40 })
    const games = await network(mesh)
    const [mine, near, far] = games
    const operations = [
      [await way(mine, 'press', ORE)],
      [await way(near, 'press', ORE), await way(near, 'mill', ORE)],
      [await way(far, 'press', ORE)],
    ]
    const gains = await play(mesh, games, operations, [move('deposit', ORE, 40)])
    t.ok(areEven(gains, 1_600), `${gains} of 1,600`)
  })

t.test('hoppers that accept two scarce kinds share them too', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 40 })
  const games = await network(mesh)
  const operations: object[][] = []
  for (const game of games) operations.push([await hopper(game, [ORE, COAL])])
  const gains = await play(mesh, games, operations, [move('deposit', ORE, 15), move('deposit', COAL, 15)])
  t.ok(areEven(gains, 1_200), `${gains} of 1,200`)
})

/** Lets a machine on each server go hungry, and then deposits 30 that none of them has collected yet. */
async function shortage(mesh: TestMesh) {
  const games = await network(mesh)
  const press = move('take', ORE, 40, { machine: 'press' })
  await play(mesh, games, [[press], [press], [press]], [move('deposit', ORE, 30)], 5)
  await games[0].call(move('deposit', ORE, 30))
  await mesh.pass(200)
  return { games, press }
}

t.test('a take without a name is a player, who goes before the machines', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 40 })
  const [, , far] = (await shortage(mesh)).games
  t.equal((await far.call(move('take', ORE, 30))).amount, '30')
})

t.test('a machine behind a waiting take borrows nothing of the shares of others', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 40 })
  const { games, press } = await shortage(mesh)
  const [mine, near, far] = games
  // Servers get their shares in lumps, so a single deposit may go to any one of them.
  await mesh.passUntil(mine.request([move('deposit', ORE, 30), move('deposit', COAL, 5)]))
  await mesh.pass(200)
  const heldBy = async ({ call }: Game) =>
    Number((await call({ op: 'list', storage: 'vault', items: [ORE] })).entries[0].available)
  const heldByOthers = async () => (await heldBy(mine)) + (await heldBy(near))
  const [own, ofOthers] = [await heldBy(far), await heldByOthers()]
  t.ok(own < 40 && ofOthers >= 20, `it holds ${own}, and the others ${ofOthers}`)
  const [coal, ore] = await mesh.passUntil(far.request([move('take', COAL, 5), press]))
  t.equal(coal.amount, '5')
  t.match(ore, { amount: String(own), shortfall: { reason: 'storage-lacks', rationed: true } })
  await mesh.pass(100)
  t.equal(await heldByOthers(), ofOthers, 'the others keep their shares')
  t.match((await far.call({ ...press, machine: '' })).error, {
    code: 'INVALID_ARGUMENT',
    message: /^machine: /,
  })
})

t.test('the machines of a request share a round trip', async (t) => {
  await using mesh = new TestMesh({ roundTripMs: 100 })
  const [mine, , { request, session }] = await network(mesh)
  const kinds = Array.from({ length: 30 }, (_, number) => `part_${number}`)
  for (const item of kinds) mine.node.storage('vault').deposit(item, 1_000)
  await mesh.pass(2_000)
  const takes = [...kinds, ...kinds].map((item, number) =>
    move('take', item, 20, { machine: `press ${number}`, session, timeoutMs: 300 }),
  )
  const results = await mesh.passUntil(request(takes))
  t.same(
    results.map(({ amount }) => amount),
    Array(60).fill('20'),
  )
})
