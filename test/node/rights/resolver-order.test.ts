import t from 'tap'
import { type MeshNode, serverPriorityResolver } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing.js'

t.test('the resolver decides a conflict after a split, whichever server borrows first', async (t) => {
  for (let seed = 1; seed <= 6; seed++) {
    await using mesh = new TestMesh({ seed })
    const nodes: MeshNode[] = []
    for (const name of 'abc') nodes.push(await mesh.start(name, { resolver: serverPriorityResolver(['b']) }))
    const [holder, ...takers] = nodes
    holder!.storage('vault').deposit('stone', 10)
    await mesh.pass(4_000)
    for (const pair of ['ab', 'ac', 'bc']) mesh.cut(pair[0]!, pair[1]!)
    const taken = takers.map((node) => node.storage('vault').withdrawNow('stone', 10, { mode: 'optimistic' }))
    await mesh.pass(3_000)
    mesh.heal()
    const outcomes = await mesh.passUntil(Promise.all(taken.map(({ settled }) => settled)))
    t.same(outcomes, ['confirmed', 'compensated'], `seed ${seed}`)
  }
})
