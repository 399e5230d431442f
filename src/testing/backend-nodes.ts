import assert from 'node:assert/strict'
import type { BackendSession, CellPiece } from '../base/ports/backend.js'
import { nextTurn } from '../base/util/next-turn.js'
import type { MeshNode } from '../node/mesh-node.js'
import type { BackendBench } from './backend-bench.js'
import type { CheckBackend } from './backend-conformance.js'
import { FaultyBackend } from './faulty-backend.js'

const ITEM = 'minecraft:diamond'
/** The defaults are too short for a busy machine. */
const PATIENT = { timeoutMs: 60_000 }

/** Whole servers that share nothing but the backend. */
export function checkNodes(check: CheckBackend): void {
  check('servers without links deposit, borrow, settle and audit', async (bench) => {
    const [one, two] = await pair(bench)
    one.storage('vault').deposit(ITEM, 100)
    await sees(bench, two, 100n)
    assert.equal(two.storage('vault').tryWithdraw(ITEM, 1), undefined, 'the rights are elsewhere')
    const taken = await two.storage('vault').withdraw(ITEM, 60, { mode: 'optimistic' })
    assert.equal(await taken.settled, 'confirmed')
    await sees(bench, one, 40n)
    const { outcome, servers } = await one.audit.mesh(PATIENT)
    assert.deepEqual([outcome, servers.length], ['balanced', 2])
  })

  check('a server gets what others wrote before they stopped', async (bench) => {
    const one = await bench.start('one')
    await one.storage('vault').deposit(ITEM, 7).durable
    await one.stop()
    const two = await bench.start('two')
    await sees(bench, two, 7n)
  })

  check('anchors and locks have one order on all servers', async (bench) => {
    const [one, two] = await pair(bench)
    const anchor = { storage: 'vault', world: 'overworld', position: { x: 1, y: 2, z: 3 } }
    const created = await Promise.allSettled([one, two].map((node) => node.anchors.create(anchor, PATIENT)))
    assert.equal(created.filter(({ status }) => status === 'fulfilled').length, 1, 'one place, one anchor')
    let holders = 0
    const hold = (node: MeshNode) =>
      node.locks.executeAtomic(
        'auction',
        async () => {
          assert.equal(++holders, 1, 'a lock has one holder')
          await nextTurn(bench.environment.scheduler)
          holders -= 1
        },
        PATIENT,
      )
    await Promise.all([one, two, one, two].map(hold))
  })

  check(
    'connections that break, and messages that are lost, doubled and late, change no quantity',
    async (bench) => {
      const backends = [new FaultyBackend(await bench.open(), 1), new FaultyBackend(await bench.open(), 2)]
      const nodes = [
        await bench.start('one', { backend: backends[0]! }),
        await bench.start('two', { backend: backends[1]! }),
      ]
      await met(bench, nodes)
      for (const backend of backends) backend.faults = { broken: 0.01, lost: 0.05, doubled: 0.1, late: 0.1 }
      let expected = 0n
      for (let round = 0; round < 20; round++) {
        for (const node of nodes) node.storage('vault').deposit(ITEM, 10)
        expected += 20n
        if (round % 5 !== 4) continue
        const taken = await nodes[round % 2]!.storage('vault').withdraw(ITEM, 15, { mode: 'optimistic' })
        if ((await taken.settled) === 'confirmed') expected -= 15n
      }
      backends[0]!.isAway = true
      nodes[0]!.storage('vault').deposit(ITEM, 1)
      for (const backend of backends) backend.heal()
      for (const node of nodes) await sees(bench, node, expected + 1n)
    },
  )

  check('a store that comes back older than it was gets everything again', async (bench) => {
    const [one, two] = await pair(bench)
    one.storage('vault').deposit(ITEM, 1)
    await sees(bench, two, 1n)
    const operator = await bench.connect('operator')
    const backup = await piecesIn(operator)
    two.storage('vault').deposit(ITEM, 2)
    await sees(bench, one, 3n)
    await two.stop()
    for (const { replica } of await operator.cells.positions('')) await operator.cells.forget('', replica)
    await operator.cells.offer(backup)
    const three = await bench.start('three')
    await sees(bench, three, 3n)
  })
}

async function pair(bench: BackendBench): Promise<[MeshNode, MeshNode]> {
  const nodes: [MeshNode, MeshNode] = [await bench.start('one'), await bench.start('two')]
  await met(bench, nodes)
  return nodes
}

async function met(bench: BackendBench, nodes: readonly MeshNode[]): Promise<void> {
  const isAlive = (node: MeshNode) =>
    node.members.list().filter(({ status }) => status === 'alive').length === nodes.length
  await bench.until('the servers hear each other over the backend', () => nodes.every(isAlive))
}

function sees(bench: BackendBench, node: MeshNode, quantity: bigint): Promise<void> {
  const { serverId } = node.identity
  const seen = () => node.storage('vault').visible(ITEM)
  return bench.until(`${serverId} sees ${quantity} items`, () => seen() === quantity)
}

async function piecesIn({ cells }: BackendSession): Promise<CellPiece[]> {
  const pieces: CellPiece[] = []
  for (const { replica } of await cells.positions(''))
    pieces.push(...(await cells.read({ partition: '', replica, after: 0, maxBytes: 1024 * 1024 })))
  return pieces
}
