import t from 'tap'
import { cutLinks } from '../../../src/node/internals.js'
import { LoopbackMesh } from '../loopback-mesh.js'

/** Writes stop after this many commits, so that a flush which waits for a pause fails instead of hanging. */
const MOST_COMMITS = 50

t.test('a flush does not wait for writes that are made after it', async (t) => {
  const node = await new LoopbackMesh(t).start('a')
  await node.ready
  const vault = node.storage('vault')
  let commits = 0
  let isFlushed = false
  const write = async () => {
    while (!isFlushed && commits < MOST_COMMITS) {
      let isDurable = false
      const durable = vault.deposit('minecraft:dirt', 1).durable.then(() => {
        isDurable = true
      })
      // A write in every turn leaves one waiting whenever a commit lands.
      while (!isDurable) {
        await new Promise(setImmediate)
        vault.deposit('minecraft:sand', 1)
      }
      await durable
      commits += 1
    }
  }
  const writing = write()
  await node.flush()
  isFlushed = true
  t.ok(commits <= 2, `the flush took ${commits} commits`)
  await writing
})

t.test('a flush waits for a write at whichever stage of its commit it is', async (t) => {
  const node = await new LoopbackMesh(t).start('a')
  await node.ready
  for (let turns = 0; turns < 5; turns++) {
    const order: string[] = []
    const durable = node
      .storage('vault')
      .deposit('minecraft:dirt', 1)
      .durable.then(() => order.push('write'))
    for (let turn = 0; turn < turns; turn++) await new Promise(setImmediate)
    await Promise.all([durable, node.flush().then(() => order.push('flush'))])
    t.same(order, ['write', 'flush'])
  }
})

t.test('a flush at a level covers writes that are in the journal already', async (t) => {
  const { a, b } = await new LoopbackMesh(t).linked({ a: {}, b: {} })
  cutLinks(a, ['b'])
  await a.storage('vault').deposit('minecraft:dirt', 1).durable
  await t.rejects(a.flush('STRONG', { timeoutMs: 50 }), { code: 'LEVEL_NOT_REACHED' })
  cutLinks(a, [])
  await a.flush('STRONG', { timeoutMs: 60_000 })
  t.equal(b.storage('vault').quantity('minecraft:dirt'), 1n)
})
