import assert from 'node:assert/strict'
import test from 'tap'
import { CellKind } from '../../../src/state/model/cell.js'
import { generator } from '../../items/withdrawals/core/model.js'
import { nonEmpty } from '../../non-empty.js'
import { ITEMS, type Node, SERVERS, World } from './folding-mesh.js'

const HISTORIES = Number(process.env.HISTORIES ?? 30)

/** One life of a mesh, from its first write to the end of everything that was cut off. */
function live(seed: number, asks: World['asks']): World {
  const world = new World(generator(seed), asks)
  for (let step = 0; step < 400; step++) world.step()
  world.heal()
  for (const item of ITEMS) {
    const expected = world.expected(item)
    for (const { partition, name } of world.nodes) {
      const entry = partition.table.entry(partition.table.namespace(CellKind.counter, 's'), item)
      assert.equal(BigInt(partition.table.total(entry)), expected, `${item} at ${name}`)
      for (const [replica, held] of nonEmpty(partition.rightsOf(entry)))
        assert.ok(held >= 0, `${replica} holds ${held}`)
      const replicas = partition.replicas().map(({ replica }) => replica)
      assert.ok(replicas.length <= SERVERS, `${name} keeps ${replicas.join(' ')}`)
      for (const row of nonEmpty(partition.table.cellsOf(entry))) {
        const { granted } = partition.table.counterValue(row)
        assert.ok(granted.length < SERVERS, `receivers at ${name}: ${granted.join(' ')}`)
      }
    }
  }
  return world
}

test.test('random lives: everything folds, nothing counts twice or is lost, the past goes', async () => {
  let folds = 0
  let freed = 0
  for (let seed = 1; seed <= HISTORIES; seed++) {
    try {
      const world = live(seed, 'all')
      folds += world.folds
      freed += world.freed
    } catch (error) {
      throw new Error(`seed ${seed}: ${(error as Error).message}`, { cause: error })
    }
  }
  assert.ok(folds > HISTORIES && freed > HISTORIES, `${folds} folds, ${freed} freed`)
})

/**
 * What a simulated mesh did: s1 keeps nothing on disk. While s0 is away, s1 takes a deposit, sends it to s2 and dies.
 * Its knowledge of s2 is lost, and s0 has never met s2. Then s2 is away, and s1 and s0 know of no other server.
 */
function strangerStory(asks: World['asks']): World {
  const world = new World(generator(1), asks)
  const [s0, s1, s2] = world.nodes as [Node, Node, Node]
  const deposit = (item: string, amount: number) => {
    s1.partition.own.deposit(s1.entry(item), amount)
    while (!s1.partition.own.isEmpty) world.flush(s1, false)
  }
  deposit('x', 5)
  world.catchUp(s0, s1)
  deposit('y', 21)
  world.catchUp(s2, s1)
  world.die(s1)
  for (let round = 0; round < 20; round++) {
    for (const [at, from] of [
      [s1, s0],
      [s0, s1],
    ] as const) {
      world.catchUp(at, from)
      world.moveOn(at)
      while (!at.partition.own.isEmpty) world.flush(at, false)
    }
  }
  assert.equal(
    s1.partition.own.rights(s1.entry('x')),
    5,
    'the present replica has the rights of the former one',
  )
  world.heal()
  return world
}

test.test('a fold that asks only the servers it knows of loses what a stranger holds', async (t) => {
  t.throws(() => strangerStory('known'), { message: /loses y of s1@000001/ })
  const { nodes } = strangerStory('all')
  for (const node of nodes) t.equal(node.partition.table.total(node.entry('y')), 21, node.name)
})
