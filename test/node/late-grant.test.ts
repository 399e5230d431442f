import t from 'tap'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { ChangingMesh, DIRT, MEMBER } from './changing-mesh.js'

const phaseOf = (node: MeshNode) => coreOf(node).retirements.get('lost')?.phase

/** Keeps the writes of a server from a node, until the returned function is called. */
function lagBehind(node: MeshNode, server: string): () => void {
  const { gone } = coreOf(node).durableState.partitions
  const { takes } = gone
  gone.takes = (partition, replica, to) => !replica.startsWith(`${server}@`) && takes(partition, replica, to)
  return () => {
    gone.takes = takes
  }
}

for (const stops of [false, true])
  t.test(`a retirement awaits the grant of a ${stops ? 'stopped' : 'running'} lender`, async (t) => {
    const mesh = new ChangingMesh(t)
    const heir = await mesh.ready('heir', {})
    const options = { ...MEMBER, standingReport: stops }
    const lender = await mesh.ready('lender', options)
    lender.storage('vault').deposit(DIRT, 10)
    await mesh.pass(2_000)
    const catchUp = lagBehind(heir, 'lender')
    // The lender never holds a write of the lost server, so its standing report would let the retirement end.
    if (stops) lagBehind(lender, 'lost')
    const lost = await mesh.ready('lost')
    const { own, table } = coreOf(lender).durableState.partitions.shared
    const entry = [...table.awakeNamespaces()].find(({ name }) => name === 'vault')!.entries.get(DIRT)!
    own.grant(entry, lost.status().replica, 10)
    lender.storage('other').deposit(DIRT, 1)
    await mesh.pass(1_000)
    if (stops) await mesh.passUntil(lender.stop())
    await mesh.lose('lost', heir)
    await mesh.pass(20_000)
    t.equal(phaseOf(heir), 'taken')
    catchUp()
    if (stops) await mesh.ready('lender', options)
    await mesh.pass(30_000)
    t.equal(phaseOf(heir), 'over')
    t.equal(await mesh.takeAll(heir), 10n)
  })
