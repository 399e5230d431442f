import t from 'tap'
import { type Engine, Factory, type World } from '../../docs/examples/factory.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { gameOf } from '../game-api/virtual-game.js'

const KEPT = 3
const ITEMS = ['factory:plate', 'factory:gear'] as const

interface CountedWorld extends World {
  made: number
  used: number
}

/** An engine that makes 10 of one item a second, could use 15 of the other, and keeps three autosaves. */
class StandIn implements Engine {
  world: CountedWorld
  files: { readonly name: string; readonly world: CountedWorld }[] = []
  factory!: Factory
  private written = 0

  constructor(
    private readonly mesh: TestMesh,
    readonly name: string,
    readonly makes: string,
    readonly uses: string,
  ) {
    this.world = {
      account: {},
      importers: { press: { item: uses, stock: 0, capacity: 30 } },
      made: 0,
      used: 0,
    }
  }

  autosaves = async () => this.files.map(({ name, world: { mark, position } }) => ({ name, mark, position }))
  nextTick = () => this.mesh.after(16)

  async save(): Promise<void> {
    const file = { name: `autosave-${++this.written}`, world: structuredClone(this.world) }
    this.files = [...this.files, file].slice(-KEPT)
  }

  async load(name: string): Promise<void> {
    this.world = structuredClone(this.files.find((file) => file.name === name)!.world)
  }

  async setAside(name: string): Promise<void> {
    this.files = this.files.filter((file) => file.name !== name)
  }

  start(node: MeshNode, autosave?: string): Promise<void> {
    const { begin, runner } = gameOf(this.mesh, node)
    this.factory = new Factory(this.name, this, async (operations) => {
      const sequence = (await runner.lastSequence(this.name)) + 1
      return begin(JSON.parse(JSON.stringify({ client: this.name, sequence, operations })))
    })
    return this.mesh.passUntil(this.factory.start(autosave))
  }

  /** One second of the game. An autosave falls between the request and its answer. */
  async step(savesNow: boolean): Promise<void> {
    const { world } = this
    const press = world.importers.press!
    const used = Math.min(15, press.stock)
    world.account[this.makes] = (world.account[this.makes] ?? 0) + 10
    world.made += 10
    press.stock -= used
    world.used += used
    await Promise.all([this.factory.exchange(), savesNow && this.save()])
    if (savesNow) await this.factory.confirmOldest()
  }

  /** How many of an item the world holds, beyond what it has made and not used. */
  surplusOf(item: string): number {
    const { account, importers, made, used } = this.world
    return (account[item] ?? 0) + (item === this.makes ? -made : used + importers.press!.stock)
  }
}

async function twoFactories(mesh: TestMesh, layout: 'a node each' | 'one node') {
  const first = await mesh.start('a')
  const second = layout === 'one node' ? first : await mesh.start('b')
  await mesh.pass(5_000)
  const [north, south] = [
    new StandIn(mesh, 'north', ...ITEMS),
    new StandIn(mesh, 'south', ITEMS[1], ITEMS[0]),
  ]
  await north.start(first)
  await south.start(second)
  async function play(seconds: number): Promise<void> {
    for (let second = 1; second <= seconds; second++) {
      await mesh.passUntil(Promise.all([north, south].map((engine) => engine.step(second % 4 === 0))))
      await mesh.pass(1_000)
    }
  }
  const miscount = () =>
    ITEMS.map(
      (item) => north.surplusOf(item) + south.surplusOf(item) + Number(second.storage('pool').quantity(item)),
    )
  return { first, miscount, north, play }
}

for (let kept = 0; kept < KEPT; kept++)
  t.test(`after a power cut, an admin goes back to autosave ${kept + 1} of ${KEPT}`, async (t) => {
    await using mesh = new TestMesh({ roundTripMs: 20 })
    const { miscount, north, play } = await twoFactories(mesh, 'a node each')
    await play(22)
    const names = north.files.map(({ name }) => name)
    mesh.crash('a', { losePower: true })
    const node = await mesh.start('a')
    await mesh.pass(5_000)
    await north.start(node, names[kept])
    await mesh.pass(1_000)
    t.same(miscount(), [0, 0])
    t.same(
      north.files.map(({ name }) => name),
      names.slice(0, kept + 1),
      'the later autosaves are set aside',
    )
    t.ok(north.world.account[north.makes]! < 10, 'the other factory has used plates that were never made')

    const { used } = north.world
    await play(20)
    t.same(miscount(), [0, 0])
    t.ok(north.world.used > used, 'the factory works again')
    t.equal(north.world.account[north.makes], 0, 'its debt is paid')
  })

t.test('the autosaves of earlier sessions stay valid, also with two engines on one node', async (t) => {
  await using mesh = new TestMesh()
  const { first, miscount, north, play } = await twoFactories(mesh, 'one node')
  for (let starts = 0; starts < KEPT; starts++) {
    await north.start(first)
    await play(6)
  }
  t.equal(new Set(north.files.map(({ world }) => world.mark)).size, KEPT)
  for (const { name } of north.files.toReversed()) {
    await north.start(first, name)
    await play(2)
    t.same(miscount(), [0, 0], name)
  }
})

t.test('the node refuses an autosave that was given up', async (t) => {
  await using mesh = new TestMesh()
  const { first, north, play } = await twoFactories(mesh, 'one node')
  await play(6)
  const [rotatedOut] = north.files
  await play(18)
  const [oldest, , later] = north.files
  await north.start(first, oldest!.name)
  for (const file of [rotatedOut!, later!]) {
    north.files = [file]
    await t.rejects(north.start(first), /save/)
  }
})
