import { chmodSync, cpSync, readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { parseHeader } from '../../src/durable/journal/header.js'
import { serveGameApi } from '../../src/game-api.js'
import { ROOT } from '../project.js'
import { until } from '../until.js'
import { converged, LoopbackMesh, RAFT } from './loopback-mesh.js'

/**
 * Written by version 1 of the protocol: b had deposited 10, lost its disk but for the key, and deposited 5 as a new
 * replica; a had borrowed 2 and taken them out.
 */
t.test('data of an older version opens, and its former replicas are folded', async (t) => {
  const mesh = new LoopbackMesh(t)
  copyOldData(mesh.directory)
  const a = await mesh.start('a', { formerGraceMs: 0 })
  const b = await mesh.start('b', { formerGraceMs: 0, peers: [a.address] })
  const vault = b.storage('vault')
  t.equal(vault.quantity('minecraft:dirt'), 13n)
  await b.ready
  const replicas = () => Object.keys(a.status().partitions[0]!.versionVector).length
  t.equal(replicas(), 3)
  await until(() => replicas() === 2 && converged(a, b))
  for (const node of [a, b]) {
    t.equal(node.storage('vault').quantity('minecraft:dirt'), 13n)
    t.equal(node.storage('vault').attainable('minecraft:sand'), 3n)
  }
  t.equal((await vault.withdraw('minecraft:dirt', 13, { mode: 'backed' })).kind, 'backed')
})

/** Written when components that were named in full kept their names in the key. */
t.test('items of an older data directory are found in every notation', async (t) => {
  const mesh = new LoopbackMesh(t)
  copyOldData(mesh.directory)
  const armoury = (await mesh.start('c')).storage('armoury')
  const items = [
    ['minecraft:bow{name:"x",damage:5}', 1n],
    ['bow[damage=7]', 2n],
    ['bow[damage=9,shop:price=2.5]', 3n],
  ] as const
  for (const [item, quantity] of items) t.equal(armoury.quantity(item), quantity, item)
  const old = { id: 'minecraft:bow', components: { 'minecraft:damage': 9, 'shop:price': 2.5 } }
  t.equal(armoury.quantity(old), 3n)
  armoury.batch([
    { item: old, deposit: 1 },
    { item: 'bow[damage=7]', deposit: 1 },
  ])
  armoury.deposit('bow[damage=9,shop:price=2.5]', 5)
  t.equal(armoury.quantity(old), 9n)
  t.equal([...armoury.items()].length, 3, 'no kind became two')
})

t.test("an item that another server holds under today's key becomes one kind again", async (t) => {
  const mesh = new LoopbackMesh(t)
  copyOldData(mesh.directory)
  const d = await mesh.start('d')
  d.storage('armoury').deposit('bow[damage=7]', 5)
  const c = await mesh.start('c', { peers: [d.address] })
  await Promise.all([c.ready, d.ready])
  const nodes = [c, d]
  await until(() => nodes.every((node) => node.storage('armoury').quantity('bow[damage=7]') === 7n))
  await until(() => nodes.every((node) => [...node.storage('armoury').items()].length === 3))
  const key = 'minecraft:bow{"minecraft:damage":7}'
  t.equal(c.storage('armoury').quantity(key), 7n)
  t.equal(d.storage('armoury').tryWithdraw(key, 5)?.kind, 'backed')
  for (const node of nodes) await until(() => node.storage('armoury').quantity(key), { is: 2n })
})

t.test('a segment of format 1 stays as it is, and new records go to one of format 2', async (t) => {
  const mesh = new LoopbackMesh(t)
  copyOldData(mesh.directory)
  const segment = (number: number) =>
    readFileSync(join(mesh.directory, `c/journal-${String(number).padStart(16, '0')}.log`))
  const before = segment(1)
  const c = await mesh.start('c')
  await c.storage('armoury').deposit('bow[damage=7]', 1).durable
  await c.stop()
  t.same(segment(1), before)
  t.match(parseHeader('segment', segment(1)), { version: 1 })
  t.match(parseHeader('segment', segment(2)), { version: 2 })
  t.equal((await mesh.start('c')).storage('armoury').quantity('bow[damage=7]'), 3n)
})

/**
 * Server e has an anchor. It deposited 100 under an operation id and 7 after a player's checkpoint, and a game's first
 * request took 10.
 */
t.test('a journal of format 2 opens whole', async (t) => {
  const mesh = new LoopbackMesh(t)
  copyOldData(mesh.directory)
  const e = await mesh.start('e', { onlyCopy: true, raft: RAFT })
  const vault = e.storage('vault')
  t.equal(vault.quantity('diamond'), 97n)
  vault.deposit('diamond', 100, { operationId: 'gift' })
  t.equal(vault.quantity('diamond'), 97n, 'the operation id is remembered')
  t.match((await e.anchors.list()).entries, { length: 1, 0: { position: { x: 1, y: 64, z: 2 } } })

  const api = await serveGameApi(e, { port: 0 })
  const headers = { authorization: `Bearer ${readFileSync(api.tokenFile, 'utf8').trim()}` }
  t.match(await (await fetch(`${api.url}/v1/client?name=shop`, { headers })).json(), { sequence: 1 })

  const mark = 'mark1:e:3r:bfd3b9ae21f0:player:steve'
  await e.checkpoints.reconcile({ scope: { player: 'steve' }, mark }, 'undo')
  t.equal(vault.quantity('diamond'), 90n)
})

/** Git keeps no modes. */
function copyOldData(to: string): void {
  cpSync(join(ROOT, 'test/node/old-data'), to, { recursive: true })
  for (const name of readdirSync(to, { recursive: true, encoding: 'utf8' }))
    if (name.endsWith('.key')) chmodSync(join(to, name), 0o600)
}
