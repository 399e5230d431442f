import { log } from 'node:console'
import {
  type Container,
  type ItemCounts,
  type LentSaves,
  memorySaves,
  PLAYER_OPTIONS,
  plainInventory,
} from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'

interface Hero {
  level: number
  bag: ItemCounts
}

interface OpenOptions {
  ifOffline?: true
  signal?: AbortSignal
}

await using mesh = new TestMesh()
const node = await mesh.start('city')
const players = memorySaves({ keepEarlier: {} })
const chunks = memorySaves()
const newHero = (): Hero => ({ level: 3, bag: { 'minecraft:gold_ingot': 100, 'minecraft:sword': 1 } })

function logIn(player: string, hero: Hero, options: OpenOptions = {}) {
  const bag = plainInventory(hero.bag)
  return node.saves.open<Hero>(
    { player },
    {
      ...players.of(player),
      ...PLAYER_OPTIONS,
      ...options,
      inventory: bag.inventory,
      snapshot: () => hero,
      apply: (saved) => {
        hero.level = saved?.level ?? hero.level
        bag.apply(saved?.bag)
      },
    },
  )
}

/** Opens a chunk of the hopper's recipe, without attaching its machines. */
function openChunk(world: string, options: OpenOptions) {
  const slots: Record<string, ItemCounts> = {}
  const inventory = new Map<string, Container>()
  return node.saves.open<typeof slots>(
    { world },
    {
      ...chunks.of(world),
      ...options,
      inventory,
      snapshot: () => slots,
      apply: (saved) => {
        for (const [by, counts] of Object.entries(Object.assign(slots, saved)))
          inventory.set(by, plainInventory(counts).inventory)
      },
    },
  )
}

const stacksOf = (counts: ItemCounts) => Object.entries(counts).map(([item, amount]) => ({ item, amount }))
const saves: LentSaves = {
  store: players,
  open: (scope, options) =>
    'player' in scope ? logIn(scope.player, newHero(), options) : openChunk(scope.world, options),
  itemsOf: ({ bag }: Hero) => stacksOf(bag),
  chunks: {
    store: chunks,
    itemsOf: (slots: Record<string, ItemCounts>) => Object.values(slots).flatMap(stacksOf),
  },
}

async function play() {
  await (await logIn('steve', newHero())).close()
  const hero = newHero()
  const session = await logIn('steve', hero)
  session.storage('bank:steve').insert('gold_ingot', 70)
  session.keepCopy('before a death in lava')
  delete hero.bag['minecraft:sword']
  hero.level = 2
  await session.close()

  const { holders } = await node.holders('gold_ingot', { prefix: 'bank:', limit: 10, saves })
  for (const { id, kind, quantity } of holders) log(kind, id, quantity)

  const to = (await players.earlier('steve')).find(({ keptFor }) => keptFor)!.id
  const { changes, save } = await node.players.restore('steve', { to, saves })
  for (const { amount, item } of changes) log('restored', item, amount)
  log('level then:', (save.state as Hero).level)
}

await mesh.passUntil(play())
