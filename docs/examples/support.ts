import { log } from 'node:console'
import {
  type CheckpointScope,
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

await using mesh = new TestMesh()
const node = await mesh.start('city', { ledger: {} })
const players = memorySaves({ keepEarlier: {} })
const newHero = (): Hero => ({ level: 3, bag: { 'minecraft:gold_ingot': 100, 'minecraft:sword': 1 } })

function logIn(scope: CheckpointScope, hero: Hero, options: { ifOffline?: true; signal?: AbortSignal } = {}) {
  const bag = plainInventory(hero.bag)
  return node.saves.open<Hero>(scope, {
    ...players.of('player' in scope ? scope.player : scope.world),
    ...PLAYER_OPTIONS,
    ...options,
    inventory: bag.inventory,
    snapshot: () => hero,
    apply: (saved) => {
      hero.level = saved?.level ?? hero.level
      bag.apply(saved?.bag)
    },
  })
}

const saves: LentSaves = {
  store: players,
  open: (scope, options) => logIn(scope, newHero(), options),
  itemsOf: ({ bag }: Hero) => Object.entries(bag).map(([item, amount]) => ({ item, amount })),
}

async function play() {
  await (await logIn({ player: 'steve' }, newHero())).close()
  const hero = newHero()
  const session = await logIn({ player: 'steve' }, hero)
  session.storage('bank:steve').insert('gold_ingot', 70)
  delete hero.bag['minecraft:sword'] // It has fallen into lava.
  hero.level = 2
  await session.close()

  const { holders } = await node.holders('gold_ingot', { prefix: 'bank:', limit: 10, saves })
  for (const { id, kind, quantity } of holders) log(kind, id, quantity)

  const to = (await players.earlier('steve'))[1]!.id
  const { changes, save } = await node.players.restore('steve', { to, saves })
  for (const { amount, item } of changes) log('restored', item, amount)
  log('level then:', (save.state as Hero).level)
}

await mesh.passUntil(play())
