import t from 'tap'
import { FormerSpellings } from '../../../src/base/model/items/former-notation.js'
import { RenamedIds } from '../../../src/base/model/items/item-names.js'
import { hashOfDefinition } from '../../../src/base/model/items/large-item.js'
import { matchesItem } from '../../../src/consensus/registry/item-patterns.js'
import { itemFromJson, type MeshNode, PreparedItem, type Storage } from '../../../src/index.js'
import { until } from '../../until.js'
import { threeVoters } from '../virtual-mesh.js'

const vaultOf = (node: MeshNode): Storage => node.storage('vault')
const contentOf = (node: MeshNode, items?: string[]) =>
  Object.fromEntries(
    [...vaultOf(node).items(items && { items })].map(({ item, quantity }) => [item, quantity]),
  )

/** Bypasses the parser, to store an item under the key that an earlier version computed for it. */
const asStored = (key: string, text = key) => new PreparedItem(key, text)

t.test('a mesh merges upper-case ids with what is already stored, and can stop', async (t) => {
  const { mesh, a, b, c } = await threeVoters(t)
  vaultOf(a).deposit('DIAMOND_SWORD', 3)
  vaultOf(a).deposit('Anomaly_Core', 1)
  vaultOf(b).deposit('diamond_sword', 4)
  await until(() => Object.keys(contentOf(c)).length, { is: 3, mesh })
  await mesh.passUntil(b.renames.mergeUpperCase())
  await mesh.passUntil(c.renames.mergeUpperCase())
  await until(() => [a, b, c].every((node) => node.renames.mergesUpperCase), { mesh })
  await until(() => vaultOf(c).quantity('DIAMOND_SWORD'), { is: 7n, mesh })
  t.same(contentOf(c), { 'minecraft:diamond_sword': 7n, 'minecraft:"Anomaly_Core"': 1n })
  for (const pattern of ['DIAMOND_*', 'DIAMOND_SWORD', 'diamond_*', '!Anomaly_*'])
    t.same(contentOf(c, [pattern]), { 'minecraft:diamond_sword': 7n }, pattern)
  t.equal((await mesh.passUntil(vaultOf(c).withdraw('DIAMOND_SWORD', 6, { mode: 'backed' }))).kind, 'backed')

  t.match(await mesh.passUntil(a.renames.create('DIAMOND_SWORD', 'BLADE')), { to: 'minecraft:blade' })
  for (const name of ['DIAMOND_SWORD', 'diamond_sword', 'BLADE', 'blade'])
    await until(() => vaultOf(a).quantity(name), { is: 1n, mesh })

  await mesh.pass(5_000)
  await mesh.passUntil(a.renames.separateUpperCase())
  t.equal(vaultOf(a).quantity('BLADE'), 0n)
  t.equal(vaultOf(a).quantity('blade'), 1n)
})

t.test('merged ids and explicit renames never form a chain or a cycle', async (t) => {
  const ids = ['m:a', 'm:"A"', 'm:b', 'm:"B"', 'm:"Ab"', 'other:"A"', 'm:1']
  for (const from of ids) {
    for (const to of ids.filter((id) => id !== from)) {
      const names = new RenamedIds()
      names.replace([{ from, to }], 'm')
      for (const current of new Set(ids.map((id) => names.current(id)))) {
        const others = ids.filter((id) => id !== current && names.current(id) === current)
        t.equal(names.current(current), current)
        t.same([...names.former(current)].sort(), others.sort(), `${from} to ${to}: ${current}`)
      }
    }
  }
})

const RESPELLED = [
  ['minecraft:stick{lore:[{text:"a"},{"":"b"}]}', 'minecraft:stick{lore:[{text:"a"},"b"]}'],
  ['minecraft:stick{custom_data:"{ level: 3 }"}', 'minecraft:stick{custom_data:{level:3}}'],
] as const

t.test('items under a former key merge with those under the current one', async (t) => {
  const { mesh, a, b, c } = await threeVoters(t)
  for (const [former, present] of RESPELLED) {
    vaultOf(a).deposit(asStored(former), 2)
    vaultOf(b).deposit(present, 5)
    t.equal(vaultOf(a).quantity(former), 2n)
    t.ok(matchesItem([former], present), 'a stored transfer still selects it')
  }
  await mesh.pass(5_000)
  for (const node of [a, b, c])
    t.same(contentOf(node), Object.fromEntries(RESPELLED.map(([, present]) => [present, 7n])))
  for (const [former] of RESPELLED)
    t.equal((await mesh.passUntil(vaultOf(c).withdraw(former, 7, { mode: 'backed' }))).kind, 'backed')
})

t.test('the input that produced a former key finds it at once, also for a large item', async (t) => {
  const { a } = await threeVoters(t)
  vaultOf(a).deposit(asStored(RESPELLED[1][0]), 2)
  t.equal(vaultOf(a).quantity(itemFromJson({ id: 'stick', components: { custom_data: '{ level: 3 }' } })), 2n)
  const page = 'x'.repeat(2_000)
  const data = `{lore:[{text:"a"},{"":"${page}"}]}`
  vaultOf(a).deposit(asStored(`minecraft:book#${hashOfDefinition(data)}`, `minecraft:book${data}`), 3)
  for (const item of [`book${data}`, `book[lore=[{text:"a"},"${page}"]]`])
    t.equal(vaultOf(a).tryWithdraw(item, 1)?.kind, 'backed')
})

t.test('the index of former keys forgets those that a scan no longer meets', async (t) => {
  const [former, present] = RESPELLED[0]
  const spellings = new FormerSpellings()
  spellings.see('minecraft:bow{enchantments:{"minecraft:power":1}}')
  t.ok(spellings.isEmpty, 'a current key is not indexed')
  for (let scan = 0; scan < 2; scan++) {
    spellings.see(former)
    spellings.sweep()
    t.same(spellings.former(present), [former])
  }
  spellings.sweep()
  t.ok(spellings.isEmpty)
  t.same(spellings.former(present), [])
})

t.test(
  'both encodings of an accent are one item, and what is stored under either is reachable',
  async (t) => {
    const { mesh, a, b, c } = await threeVoters(t)
    const [composed, decomposed] = ['game:"\u00e9p\u00e9e"', 'game:"e\u0301pe\u0301e"']
    vaultOf(a).deposit(asStored(decomposed), 2)
    t.equal(vaultOf(a).quantity(composed), 2n)
    vaultOf(b).deposit(decomposed, 5)
    await until(() => vaultOf(c).quantity(composed), { is: 7n, mesh })
    await until(() => Object.values(contentOf(c, [decomposed])).join(), { is: '7', mesh })
    t.ok(matchesItem([decomposed], composed), 'a stored transfer still selects it')
    await mesh.pass(10_000)
    t.equal((await mesh.passUntil(vaultOf(c).withdraw(decomposed, 7, { mode: 'backed' }))).kind, 'backed')
    t.not(a.item('game:a{name:"e\u0301"}').key, a.item('game:a{name:"\u00e9"}').key, 'data stays as it is')

    const names = new RenamedIds()
    names.replace([{ from: decomposed, to: 'game:sword' }])
    t.same([names.current(composed), names.current(decomposed)], ['game:sword', 'game:sword'])
  },
)
