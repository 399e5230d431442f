import t from 'tap'
import { matchesItem, patternsToWire } from '../../../src/consensus/registry/item-patterns.js'
import type { ItemPage, ItemQuery } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const idsOf = ({ entries }: ItemPage) => entries.map(({ item }) => item.replace(/^minecraft:|[{#].*/g, ''))

t.test('search finds ids and custom names in any case', async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a')).storage('vault')
  const book = `minecraft:written_book{pages:["${'secret '.repeat(900)}"],title:"Große Reise"}`
  for (const item of [
    'diamond_sword',
    'crafting_table',
    'hytale:"Anomaly_Core"',
    `stick{display:{Name:'{"text":"Wand of ","extra":[{"text":"Fire","color":"red"}]}'}}`,
    `bow[custom_name='"Ήλιος"']`,
    `axe[custom_name={text:"§6Fire§rstarter"}]`,
    'hoe[custom_name="[Boss] Reaper"]',
    book,
  ])
    vault.deposit(item, 1)
  const expected: Record<string, string[]> = {
    'DIAMOND sw': ['diamond_sword'],
    craft: ['crafting_table'],
    'minecraft:s': ['stick'],
    'anomaly core': ['hytale:"Anomaly_Core"'],
    hytale: ['hytale:"Anomaly_Core"'],
    'of fire': ['stick'],
    fire: ['axe', 'stick'],
    firestarter: ['axe'],
    ΉΛΙΟΣ: ['bow'],
    '[boss]': ['hoe'],
    GROSSE: ['written_book'],
    red: [],
    secret: [],
    '.*': [],
  }
  for (const [search, ids] of Object.entries(expected))
    t.same(idsOf(await mesh.passUntil(vault.list({ search }))), ids, search)
  t.equal((await mesh.passUntil(vault.list({ search: ' ' }))).total, 8)
  t.equal((await mesh.passUntil(vault.list({ search: 'reise' }))).entries[0]!.text, book)
  for (const search of [5, 'x'.repeat(257)])
    await t.rejects(vault.list({ search: search as never }), /search: a text of up to 256/)
})

t.test('patterns have exclusions, capitals and the default namespace', async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a')).storage('vault')
  for (const item of ['diamond_axe', 'diamond_hoe{damage:1}', 'dirt', 'mod:diamond_drill', '"Anomaly_Core"'])
    vault.deposit(item, 1)
  const found = async (...items: string[]) => idsOf(await mesh.passUntil(vault.list({ items })))
  t.same(await found('diamond_*'), ['diamond_axe', 'diamond_hoe'])
  t.same(await found('*diamond_*'), ['diamond_axe', 'diamond_hoe', 'mod:diamond_drill'])
  t.same(await found('*diamond_*', '!*_hoe', '!diamond_axe'), ['mod:diamond_drill'])
  t.same(await found('!d*'), ['"Anomaly_Core"', 'mod:diamond_drill'])
  t.same(await found('Anomaly_*'), ['"Anomaly_Core"'])
  t.same(await found('*_Core'), ['"Anomaly_Core"'])
  for (const bad of ['!', '!!dirt', 'a b*']) await t.rejects(found(bad), { code: 'INVALID_ARGUMENT' })
})

t.test(
  'stored patterns keep their meaning, and an older server matches nothing of a list with exclusions',
  async (t) => {
    t.ok(matchesItem(['mine*'], 'minecraft:dirt'))
    t.notOk(matchesItem(['diamond_*'], 'minecraft:diamond_axe'))
    t.same(patternsToWire(['*', 'minecraft:dirt']), ['*', 'minecraft:dirt'])
    t.same(patternsToWire(['!minecraft:dirt', '*']), ['!minecraft:dirt', '+*'])
  },
)

t.test('pages know their number, and lead forth and back in every order', async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a')).storage('vault')
  for (let kind = 0; kind < 11; kind++) vault.deposit(`ore_${kind}`, 1 + (kind % 3))
  vault.deposit('dirt', 1)
  for (const order of [{}, { sort: 'quantity' }, { sort: 'quantity', reverse: true }] satisfies ItemQuery[]) {
    const list = (more: ItemQuery) =>
      mesh.passUntil(vault.list({ ...order, search: 'ore', limit: 4, ...more }))
    const first = await list({})
    const second = await list({ after: first.next! })
    const third = await list({ after: second.next! })
    t.same(
      [first, second, third].map(({ offset, total }) => [offset, total]),
      [
        [0, 11],
        [4, 11],
        [8, 11],
      ],
    )
    t.same([first.previous, third.next, third.entries.length], [undefined, undefined, 3])
    t.same(await list({ before: third.previous! }), second)
    t.same(await list({ before: second.previous! }), first)
    t.same(
      await list({ before: second.previous!, limit: 6 }),
      await list({ limit: 6 }),
      'the first page is full',
    )
    await t.rejects(list({ before: second.previous!, after: first.next! }), /not both/)
  }
})

t.test('a live view reports once for all changes of a tick, and only when its page differs', async (t) => {
  await using mesh = new TestMesh()
  const node = await mesh.start('a')
  const vault = node.storage('vault')
  const other = (await mesh.start('b')).storage('vault')
  await mesh.pass(3_000)
  const pages: ItemPage[] = []
  const watching = (async () => {
    for await (const page of vault.watch({ search: 'ore', limit: 3 })) pages.push(page)
  })()
  await mesh.pass(1_000)
  for (let kind = 0; kind < 100; kind++) vault.deposit(`ore_${kind}`, 1)
  await mesh.pass(1_000)
  vault.deposit('dirt', 1)
  vault.deposit('ore_99', 1)
  await mesh.pass(1_000)
  for (const kind of [0, 1]) other.deposit(`ore_${kind}`, 5)
  await mesh.pass(1_000)
  t.same(
    pages.map(({ total }) => total),
    [0, 100, 100],
  )
  t.match(pages[2]!.entries, [{ quantity: 6n, available: 1n }, { quantity: 6n }, { quantity: 1n }])
  await mesh.passUntil(node.stop())
  await mesh.passUntil(watching)
})

t.test('a live view ends with its signal or its loop, and refuses bad options at once', async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a')).storage('vault')
  const abort = new AbortController()
  const [aborted, left] = [vault.watch({ signal: abort.signal }), vault.watch()]
  for (const view of [aborted, left]) t.equal((await mesh.passUntil(view.next())).done, false)
  const waiting = Promise.all([aborted.next(), left.next()])
  await mesh.pass(100)
  abort.abort()
  await left.return!()
  t.match(await mesh.passUntil(waiting), [{ done: true }, { done: true }])
  t.equal((await vault.watch({ signal: abort.signal }).next()).done, true)
  for (const options of [{ intervalMs: -1 }, { limit: 0 }, { name: 'x' }])
    t.throws(() => vault.watch(options as never), { code: 'INVALID_ARGUMENT' })
})
