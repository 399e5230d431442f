import { readFileSync } from 'node:fs'
import t from 'tap'
import type { MeshNode } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { freePort } from '../../../src/platform/free-port.js'
import { until } from '../../until.js'
import { LoopbackMesh, RAFT } from '../loopback-mesh.js'

const raft = RAFT
const at = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 64, z: 0 } })
const groupOf = (node: MeshNode) => node.raft.view()?.groupId
/** As its group has counted; a member without a disk counts 1. */
const hasTwoDisks = (node: MeshNode) => (coreOf(node).groups.advertisement().members ?? 0) >= 2 * 65_536
const LONG = { timeoutMs: 20_000 }
const founderWithoutDisk = async () => ({
  found: true,
  ephemeral: true,
  raft,
  listen: { host: '127.0.0.1', port: await freePort() },
})

t.test('two founded groups meet: one ends, its entries are kept, its members join the other', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { a, b } = await mesh.linked({ a: { found: 'without-asking', raft }, b: { raft } })
  const kept = await a.anchors.create(at(1), LONG)
  const alone = await mesh.start('c', { found: 'without-asking', raft })
  const lost = await alone.anchors.create(at(1), LONG)
  for (let turn = 0; turn < 20; turn++) await alone.locks.executeAtomic('auction', () => undefined, LONG)
  const tokenBefore = await alone.locks.executeAtomic('auction', ({ fencingToken }) => fencingToken, LONG)
  const [groupId, ended] = [groupOf(a), groupOf(alone)]
  t.not(groupId, ended)
  await until(() => hasTwoDisks(a))
  await alone.stop()

  const errors: string[] = []
  const logger = { debug() {}, info() {}, warn() {}, error: (_: object, text: string) => errors.push(text) }
  const c = await mesh.start('c', { found: true, raft, peers: [a.address], logger })
  await until(() =>
    [a, b, c].every((node) => groupOf(node) === groupId && node.raft.view()?.leader !== undefined),
  )
  t.ok(errors.some((text) => text.includes('two Raft groups')))
  await until(async () => (await c.anchors.get(kept.id)) !== undefined)
  t.equal(await c.anchors.get(lost.id), undefined)
  await t.rejects(c.anchors.create(at(1), LONG), { code: 'CONFLICT' })

  t.match(await c.raft.endedGroups(), [{ groupId: ended, otherGroupId: groupId }])
  const lines = readFileSync(`${mesh.directory}/c/ended-group-${ended}.ndjson`, 'utf8').trim().split('\n')
  const entries = lines.map((line) => JSON.parse(line))
  t.match(entries[0], { type: 'header', group_id: ended, other_group_id: groupId, entries: lines.length - 2 })
  t.match(
    entries.find(({ type }) => type === 'anchor'),
    { id: lost.id, storage: 'vault', position: { x: 1 } },
  )

  await until(() => coreOf(c).strong.revision > Number(tokenBefore))
  const token = await a.locks.executeAtomic('auction', ({ fencingToken }) => fencingToken, LONG)
  t.ok(token > tokenBefore, 'a resource that remembers the highest token takes this one')
  await c.stop()
  const again = await mesh.start('c', { found: true, raft, peers: [a.address] })
  t.equal(groupOf(again) ?? groupId, groupId, 'the ended group does not start again')
})

t.test('a founder without a disk returns where others dial it: its new group gives way', async (t) => {
  const mesh = new LoopbackMesh(t)
  const founder = await founderWithoutDisk()
  const a = await mesh.startInMemory('a', founder)
  const b = await mesh.start('b', { raft, peers: [a.address] })
  const c = await mesh.start('c', { raft, peers: [a.address] })
  await until(() => hasTwoDisks(b) && b.raft.view()?.leader !== 'a')
  const groupId = groupOf(b)
  await b.anchors.create(at(6), LONG)
  await a.stop()
  const again = await mesh.startInMemory('a', founder)
  await again.anchors.create(at(7), LONG)
  t.not(groupOf(again), groupId, 'it has no disk and no peers: it cannot learn of the group')
  const ended = groupOf(again)!
  await until(() => [again, b, c].every((node) => groupOf(node) === groupId))
  t.match(await again.raft.endedGroups(), [{ groupId: ended, otherGroupId: groupId, file: undefined }])
  t.match(again.raft.endedEntries(ended).join(), /"storage":"vault"/)
  await until(
    () => again.raft.view()?.peers.some(({ serverId, voter }) => serverId === 'a' && !voter) === true,
  )
  await again.anchors.create(at(8), LONG)
})

t.test('of two groups without disks the one with more members goes on', async (t) => {
  const mesh = new LoopbackMesh(t)
  const founder = await founderWithoutDisk()
  const a = await mesh.startInMemory('a', founder)
  const b = await mesh.startInMemory('b', { raft, peers: [a.address] })
  const c = await mesh.startInMemory('c', { raft, peers: [a.address] })
  await until(() => coreOf(b).groups.advertisement().members, { is: 3 })
  await until(() => b.raft.view()?.peers.filter(({ voter }) => voter).length, { is: 3 })
  const groupId = groupOf(b)
  const kept = await b.anchors.create(at(1), LONG)
  await a.stop()
  const again = await mesh.startInMemory('a', founder)
  await until(() => [again, b, c].every((node) => groupOf(node) === groupId))
  await until(async () => (await again.anchors.get(kept.id)) !== undefined)
})

t.test('a group whose voters kept nothing is left by members that keep nothing', async (t) => {
  const mesh = new LoopbackMesh(t)
  const founder = await founderWithoutDisk()
  const a = await mesh.startInMemory('a', founder)
  const b = await mesh.startInMemory('b', { raft, peers: [a.address] })
  await until(() => b.raft.view()?.leader, { is: 'a' })
  await a.stop()
  const again = await mesh.startInMemory('a', founder)
  await until(() => b.raft.view()?.leader === 'a' && groupOf(b) === groupOf(again))
  await b.anchors.create(at(1), LONG)
})

t.test('a group without its majority is reported, and ends nothing; its members stay', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { a, b } = await mesh.linked({ a: { found: 'without-asking', raft }, b: { raft } })
  await until(() => b.raft.view()?.leader === 'a' && hasTwoDisks(a))
  await a.stop()
  const c = await mesh.start('c', { found: 'without-asking', raft, peers: [b.address] })
  await until(() => [b, c].every((node) => node.status().strongProblem !== undefined))
  t.match(b.status().strongProblem, /two Raft groups/)
  const { otherGroups, outcome } = await c.audit.mesh({ timeoutMs: 5_000 })
  t.equal(outcome, 'mismatch')
  t.same(otherGroups, [{ serverId: 'b', groupId: groupOf(b) }])
  await c.anchors.create(at(1), LONG)
  const back = await mesh.start('a', { found: true, raft, peers: [b.address] })
  await until(() => groupOf(c) === groupOf(back))
  await until(() => [back, b, c].every((node) => node.status().strongProblem === undefined))
})

t.test('members of the former group join the recovered one, and keep what only they had', async (t) => {
  const mesh = new LoopbackMesh(t)
  const [a, b, c] = await mesh.voters()
  const former = groupOf(a)!
  await a.stop()
  const late = await b.anchors.create(at(1), LONG)
  await until(() => coreOf(c).strong.revision === coreOf(b).strong.revision)
  await Promise.all([b.stop(), c.stop()])
  const recovered = await mesh.start('a', { raft, recoverRaft: 'accept-data-loss' })
  await recovered.anchors.create(at(2), LONG)
  t.not(groupOf(recovered), former)
  const peers = [recovered.address]
  const others = [await mesh.start('b', { raft, peers }), await mesh.start('c', { raft, peers })]
  await until(() => recovered.raft.view()?.peers.filter(({ voter }) => voter).length, { is: 3 })
  await others[1]!.anchors.create(at(3), LONG)
  t.same(await recovered.raft.endedGroups(), [])
  for (const node of others) {
    t.equal(groupOf(node), groupOf(recovered))
    t.match(await node.raft.endedGroups(), [{ groupId: former, otherGroupId: groupOf(recovered) }])
    const file = `${mesh.directory}/${node.identity.serverId}/ended-group-${former}.ndjson`
    t.ok(readFileSync(file, 'utf8').includes(late.id))
  }
})

t.test('two members of one group that are both recovered are two groups, of which one ends', async (t) => {
  const mesh = new LoopbackMesh(t)
  const nodes = await mesh.voters()
  await Promise.all(nodes.map((node) => node.stop()))
  const recovered = { raft, recoverRaft: 'accept-data-loss' } as const
  const a = await mesh.start('a', recovered)
  await a.anchors.create(at(1), LONG)
  const b = await mesh.start('b', recovered)
  const other = await b.anchors.create(at(1), LONG)
  const ids = [groupOf(a), groupOf(b)]
  t.not(ids[0], ids[1])
  const c = await mesh.start('c', { raft, peers: [a.address, b.address] })
  await until(() => groupOf(a) === groupOf(b) && groupOf(a) === groupOf(c))
  const ended = [...(await a.raft.endedGroups()), ...(await b.raft.endedGroups())]
  t.match(ended, [{ groupId: ids.find((id) => id !== groupOf(c)), otherGroupId: groupOf(c) }])
  const isKept = (await c.anchors.get(other.id, { linearizable: true })) !== undefined
  t.equal(isKept, groupOf(c) === ids[1], 'one of the two anchors at that position')
})

t.test('a founder whose group is lost founds the next one', async (t) => {
  const mesh = new LoopbackMesh(t)
  const peers = [`ws://127.0.0.1:${await freePort()}`]
  const options = {
    ephemeral: true,
    raft,
    listen: { host: '127.0.0.1', port: Number(peers[0]!.split(':')[2]) },
  }
  const a = await mesh.startInMemory('a', { ...options, found: true })
  const b = await mesh.startInMemory('b', { raft, peers, found: true, ephemeral: true })
  await until(() => b.raft.view()?.leader, { is: 'a' })
  const groupId = groupOf(a)
  await a.stop()
  // It comes back without wanting to found anything.
  const { ephemeral: _, ...rest } = options
  const again = await mesh.startInMemory('a', rest)
  await until(() => groupOf(again) !== '' && groupOf(again) === groupOf(b))
  t.not(groupOf(b), groupId)
  await again.anchors.create(at(1), LONG)
})

t.test('a leader that learns of the end of its group acknowledges nothing that its file lacks', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { a, b } = await mesh.linked({ a: { found: true, raft }, b: { raft } })
  await a.anchors.create(at(1), LONG)
  await until(() => hasTwoDisks(b))
  await b.stop()
  const { exports } = coreOf(a).groups
  const { add } = exports
  let late: Promise<unknown> | undefined
  // A slow disk: the file is written only when the call has ended.
  exports.add = async (...file) => {
    late = a.anchors.create(at(2), { timeoutMs: 1_000 }).catch((error: unknown) => error)
    await late
    return add.apply(exports, file)
  }
  await mesh.start('b', { raft, peers: [a.address], recoverRaft: 'accept-data-loss' })
  await until(() => late !== undefined)
  t.match(await late, { code: 'NO_QUORUM' })
})
