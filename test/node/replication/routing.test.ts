import t, { type Test } from 'tap'
import { encodeMessage } from '../../../src/base/codec/encode.js'
import { MessageType } from '../../../src/base/codec/message-type.js'
import { MAX_MESSAGE_BYTES } from '../../../src/base/codec/wire-value.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import type { MeshNode } from '../../../src/index.js'
import { asksToTuple } from '../../../src/items/withdrawals/borrow-messages.js'
import { coreOf } from '../../../src/node/internals.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import { until } from '../../until.js'
import { meshAfter, virtualMesh } from '../virtual-mesh.js'

/** Servers that can each reach only their neighbours. */
async function lineOf(t: Test, names: string, options: (name: string) => TestNodeOptions = () => ({})) {
  const mesh = virtualMesh(t)
  const nodes: MeshNode[] = []
  for (const [index, name] of [...names].entries()) {
    const peers = nodes.slice(-1).map(({ address }) => address)
    nodes.push(await mesh.start(name, { peers, keeper: false, ...options(name) }))
    for (const other of names.slice(0, Math.max(0, index - 1))) mesh.cut(name, other)
  }
  await mesh.pass(15_000)
  return { mesh, nodes, first: nodes[0]!, last: nodes.at(-1)! }
}

t.test('requests cross a line of five servers', async (t) => {
  const { mesh, first, last, nodes } = await lineOf(t, 'abcde')
  t.same(
    nodes.map((node) => node.status().links),
    [1, 2, 2, 2, 1],
  )
  first.storage('vault').deposit('diamond', 10)
  await mesh.pass(1)
  t.equal(await mesh.passUntil(last.storage('vault').read('diamond', { level: 'STRONG' })), 10n)
  const taken = await mesh.passUntil(last.storage('vault').withdraw('diamond', 3, { mode: 'backed' }))
  t.equal(taken.kind, 'backed')
  await mesh.passUntil(taken.reached('STRONG'))
  t.match(await mesh.passUntil(last.audit.mesh()), { outcome: 'balanced' })
  for (const node of [first, last]) t.equal(await mesh.passUntil(node.locks.executeAtomic('lot', () => 7)), 7)
  await mesh.passUntil(first.keys.rotate())
  await mesh.pass(3_000)
  t.match(first.keys.view(), { generation: 1, have: [...'abcde'] })
})

t.test(
  'a server that lost its replica hears from the far end what it had written, and claims it',
  async (t) => {
    const memoryOnly = { dataDir: undefined, durability: 'memory' } as unknown as TestNodeOptions
    const { mesh, nodes } = await lineOf(t, 'abcd', (name) => (name === 'd' ? memoryOnly : {}))
    await mesh.passUntil(nodes[3]!.storage('vault').deposit('diamond', 10).reached('STRONG'))
    mesh.crash('d')
    await mesh.pass(10_000)
    const again = await mesh.start('d', { ...memoryOnly, peers: [nodes[2]!.address] })
    await mesh.pass(20_000)
    t.ok(again.storage('vault').tryWithdraw('diamond', 10))
  },
)

t.test('a relay cannot ask for rights in the name of another server', async (t) => {
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) }
  const { mesh, first, last, nodes } = await lineOf(t, 'abc', (name) => (name === 'a' ? { logger } : {}))
  first.storage('vault').deposit('diamond', 10)
  await mesh.pass(1_000)
  const ends = { partition: '', from: last.status().replica, to: first.status().replica }
  const ask = { storage: 'vault', item: 'minecraft:diamond', target: 10, purpose: 'debt' } as const
  const request = encodeMessage(asksToTuple(ends, [ask]))
  const forged = encodeMessage([MessageType.routed, 'a', 'c', 1, [request], new Uint8Array(64)])
  coreOf(nodes[1]!).gossip.linkTo('a')!.sendControl(forged)
  await mesh.pass(1_000)
  t.ok(warnings.includes('a routed message was dropped'))
  t.equal(first.status().links, 1, 'the link stays')
  t.ok(first.storage('vault').tryWithdraw('diamond', 10), 'and so do the rights')
})

t.test('an answer that is larger than a frame crosses a relay', async (t) => {
  const { mesh, first, last } = await lineOf(t, 'abc', () => ({ ledger: {} }))
  const storage = last.storage('vault'.repeat(24))
  for (let amount = 1; amount <= 1_000; amount++)
    storage.deposit(`${'long_name_'.repeat(12)}${amount}`, amount)
  await mesh.pass(1_000)
  const { entries } = await mesh.passUntil(first.ledger.search({ limit: 1_000 }))
  t.equal(entries.length, 1_000)
})

/** Sends so many requests for rights in one turn that their signed envelope is larger than a frame. */
function askInBulk(asker: MeshNode, lender: MeshNode) {
  const ends = { partition: '', from: asker.status().replica, to: lender.status().replica }
  const ask = { storage: 'vault', item: 'minecraft:diamond', target: 4, purpose: 'debt' } as const
  const request = encodeMessage(asksToTuple(ends, [ask]))
  const link = coreOf(asker).gossip.linkTo(lender.status().serverId)!
  for (let bytes = 0; bytes <= MAX_MESSAGE_BYTES; bytes += request.length) link.sendControl(request)
}

t.test('a signed envelope that is larger than a frame crosses a relay', async (t) => {
  const { mesh, first, last } = await lineOf(t, 'abc')
  first.storage('vault').deposit('diamond', 10)
  await mesh.pass(1_000)
  askInBulk(last, first)
  await mesh.pass(500)
  t.ok(last.storage('vault').tryWithdraw('diamond', 4))
})

const NEEDS_EVERY_SERVER: Record<string, (node: MeshNode) => Promise<unknown>> = {
  'a read': (node) => node.storage('vault').read('diamond', { level: 'STRONG', timeoutMs: 15_000 }),
  'a write': (node) => node.storage('vault').deposit('diamond', 1).reached('STRONG', { timeoutMs: 15_000 }),
}

for (const [name, operation] of Object.entries(NEEDS_EVERY_SERVER))
  t.test(`${name} at STRONG goes around a silent link`, async (t) => {
    const { mesh, nodes } = await meshAfter(t, 5_000, 'abc')
    mesh.cut('b', 'c')
    await t.resolves(mesh.passUntil(operation(nodes[1])), 'if it began before the silence was noticed')
    await until(() => coreOf(nodes[1]).gossip.silence.isSilent('c'), { mesh })
    await t.resolves(mesh.passUntil(operation(nodes[1])), 'and afterwards')
    t.ok(coreOf(nodes[1]).gossip.silence.isSilent('c'), 'the link is still open')
    mesh.heal()
    await mesh.pass(10_000)
    mesh.cut('a', 'c')
    await t.resolves(mesh.passUntil(operation(nodes[1])), 'and is used again once it has recovered')
  })

t.test('a mesh with a silent link can be held for a backup', async (t) => {
  const { mesh, nodes } = await meshAfter(t, 5_000, 'abc')
  const { gossip, meshHold } = coreOf(nodes[1])
  mesh.cut('b', 'c')
  await until(() => gossip.silence.isSilent('c'), { mesh })
  nodes[2].storage('vault').deposit('diamond', 10)
  const id = await mesh.passUntil(meshHold.begin(5_000))
  t.equal(nodes[1].storage('vault').quantity('diamond'), 10n)
  t.same((await mesh.passUntil(meshHold.release(id))).gaps, [])
  t.ok(gossip.silence.isSilent('c'), 'the link is still open')
})
