import t, { type Test } from 'tap'
import { MessageType } from '../../../src/base/codec/message-type.js'
import { messageTypeOf } from '../../../src/base/codec/safe-cbor.js'
import type { MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { TestMesh } from '../../../src/testing.js'
import { virtualMesh } from '../virtual-mesh.js'

const nameOf = (node: MeshNode) => node.status().serverId
const peersOf = (node: MeshNode) => [...coreOf(node).gossip.replicator.peers.values()]
const anchorAt = (x: number) => ({ storage: 'vault', world: 'w', position: { x, y: 0, z: 0 } })

/** A mesh with tiers, and an edge whose hubs do not lead. */
async function meshWithEdge(t: Test) {
  const mesh = virtualMesh(t)
  const nodes: MeshNode[] = []
  for (let number = 0; number < 10; number++)
    nodes.push(await mesh.start(`s${number}`, { tiersAbove: 5, raft: { maxVoters: 3 } }))
  await mesh.pass(12_000)
  const leader = nodes.find((node) => node.raft.view()?.role === 'leader')!
  const core = nodes.filter((node) => node.status().tier === 'core')
  const edge = nodes.find(
    (node) => !core.includes(node) && peersOf(node).every(({ server }) => server !== nameOf(leader)),
  )!
  return { core, edge, leader, mesh }
}

/** From now on, `hold` decides when the control messages of this type leave `node`. */
function intercept(node: MeshNode, type: number, hold: (send: () => void, server: string) => void) {
  for (const { link, server } of peersOf(node)) {
    const send = link.sendControl.bind(link)
    link.sendControl = (message) =>
      messageTypeOf(message) === type ? hold(() => send(message), server) : send(message)
  }
}

function delay(mesh: TestMesh, node: MeshNode, type: number, delayMs: number) {
  intercept(node, type, (send) => void mesh.after(delayMs).then(send))
}

for (const delayMs of [1_500, 3_000])
  t.test(`an edge follows the log although every feeder takes ${delayMs} ms to answer`, async (t) => {
    const { core, edge, leader, mesh } = await meshWithEdge(t)
    for (const node of core) {
      delay(mesh, node, MessageType.feed, delayMs)
      delay(mesh, node, MessageType.routed, delayMs)
    }
    await mesh.pass(20_000)
    for (let x = 0; x < 5; x++) {
      const { id } = await mesh.passUntil(leader.anchors.create(anchorAt(x)))
      await mesh.pass(delayMs + 1_000)
      t.ok(edge.anchors.get(id), `anchor ${x} arrives with the next answer`)
      t.equal(edge.raft.view()?.leader, nameOf(leader), 'and the leader stays known')
    }
  })

t.test('an edge stays with a hub that answers in bursts, until it is silent', async (t) => {
  const { core, edge, mesh } = await meshWithEdge(t)
  const hub = core.find((node) => nameOf(node) === coreOf(edge).gossip.place.feeder)!
  let burst = Promise.resolve()
  intercept(hub, MessageType.feed, (send) => void burst.then(send))
  let askedOthers = 0
  intercept(edge, MessageType.follow, (send, server) => {
    if (server === nameOf(hub)) send()
    else askedOthers += 1
  })
  delay(mesh, edge, MessageType.routed, 60_000)
  const passBursts = async (count: number) => {
    for (let number = 0; number < count; number++) {
      burst = mesh.after(3_000)
      await mesh.pass(3_000)
    }
  }
  await passBursts(3)
  t.not(askedOthers, 0, 'at first it takes the hub for silent')
  askedOthers = 0
  await passBursts(10)
  t.equal(askedOthers, 0)

  burst = new Promise(() => {})
  await mesh.pass(8_000)
  t.not(askedOthers, 0)
})

t.test('one slow hub does not call its edge back from a hub that answers at once', async (t) => {
  const { core, edge, mesh } = await meshWithEdge(t)
  const hub = core.find((node) => nameOf(node) === coreOf(edge).gossip.place.feeder)!
  delay(mesh, hub, MessageType.feed, 3_000)
  await mesh.pass(6_000)
  for (let x = 0; x < 5; x++)
    await t.resolves(mesh.passUntil(edge.anchors.create(anchorAt(x), { timeoutMs: 1_000 })))
})

t.test("an edge's burst of large proposals closes no link", async (t) => {
  const { edge, mesh } = await meshWithEdge(t)
  const before = peersOf(edge)
  const put = (key: string) =>
    coreOf(edge).strong.transact({ success: [{ kind: 'put', key, value: new Uint8Array(60_000), lease: 0 }] })
  await mesh.passUntil(put('first'))
  await mesh.passUntil(Promise.all(Array.from({ length: 100 }, (_, number) => put(`key ${number}`))))
  t.ok(before.every((peer) => peersOf(edge).includes(peer)))
})

t.test("an edge's locks do not wait with routed messages behind a hub's backlog", async (t) => {
  const { core, edge, mesh } = await meshWithEdge(t)
  for (const node of [edge, ...core]) delay(mesh, node, MessageType.routed, 60_000)
  t.equal(await mesh.passUntil(edge.locks.executeAtomic('guild', () => 'done')), 'done')
})
