import '../without-async-hooks.js'

import t from 'tap'
import { Agreement } from '../../simulation/run/agreement.js'
import type { Run } from '../../simulation/run/run.js'
import { registerCore } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { NodeCore } from '../../src/node/node-core.js'

type Vector = Record<string, number>

interface FakeServer {
  readonly name: string
  readonly node: { status(): object } | undefined
}

/** A run at time 0 with these servers. */
function runOf(servers: readonly FakeServer[]): Run & { nowUs: number } {
  const statuses = () =>
    servers.flatMap((server) => (server.node ? [{ server, status: server.node.status() }] : []))
  return { nowUs: 0, cluster: { servers }, statuses } as unknown as Run & { nowUs: number }
}

/** Servers that show these vectors of the shared partition. The replica `retired` has been reported up to 5, and s2 alone votes. */
function mesh(vectors: (Vector | undefined)[]) {
  const gone = {
    isFenced: (replica: string) => replica === 'retired',
    takes: (_partition: string, _replica: string, to: number) => to <= 5,
  }
  const partitions = { byName: new Map([['', { folds: { gone } }]]) }
  const core = { durableState: { incarnation: {}, partitions }, links: {} }
  const raft = { view: () => ({ peers: [{ serverId: 's2', voter: true }] }) }
  const servers = vectors.map((_, number) => ({
    name: `s${number}`,
    state: 'down',
    get node() {
      const versionVector = vectors[number]
      if (versionVector === undefined) return undefined
      const partition = { partition: '', complete: true, checksum: 7, versionVector }
      const node = { raft, status: () => ({ journal: 'ok', numberingHeld: false, partitions: [partition] }) }
      registerCore(node as unknown as MeshNode, core as unknown as NodeCore)
      return node
    },
  }))
  return { run: runOf(servers), vectors }
}

t.test('those that rest agree when they are equal', async (t) => {
  const { run, vectors } = mesh([{ a: 3, b: 0 }, { a: 3 }])
  const agreement = new Agreement(run, false)
  t.equal(agreement.whyNot([0, 1]), undefined)
  vectors[1] = { a: 2 }
  t.match(agreement.whyNot([0, 1]), /^s0 and s1 differ/)
  t.equal(agreement.whyNot([1]), undefined)
  vectors[1] = undefined
  t.equal(agreement.whyNot([0, 1]), 's1 is down')
})

t.test('those that never rest agree when each has what any of them had a second ago', async (t) => {
  const { run, vectors } = mesh([
    { a: 0, b: 0 },
    { a: 0, b: 0 },
  ])
  const agreement = new Agreement(run, true)
  const found: boolean[] = []
  for (let step = 0; step < 20; step++) {
    run.nowUs = step * 250_000
    // Each is always a few writes behind the other.
    vectors[0] = { a: 10 * step, b: 10 * step - 4 }
    vectors[1] = { a: 10 * step - 5, b: 10 * step }
    // From here on s1 receives nothing.
    if (step >= 12) vectors[1] = { a: 115, b: 95 }
    found.push(agreement.whyNot([0, 1]) === undefined)
  }
  t.same(found.slice(0, 4), [false, false, false, false], 'not before there is a past')
  t.same(found.slice(4, 14), new Array(10).fill(true))
  t.same(found.slice(14), new Array(6).fill(false), 's1 is behind')
  t.match(agreement.whyNot([0, 1]), /^s1 has \|a up to 115/)
})

t.test('only the unreported writes of a retired server wait for a majority of the voters', async (t) => {
  const whyNot = (has: number, servers: number[]) => {
    const { run } = mesh([{ retired: 8 }, { retired: has }, { retired: 8 }])
    const agreement = new Agreement(run, true)
    agreement.whyNot(servers)
    run.nowUs = 2_000_000
    return agreement.whyNot(servers)
  }
  t.equal(whyNot(5, [0, 1]), undefined)
  t.match(whyNot(4, [0, 1]), /^s1 has \|retired up to 4/, 'a reported write is due')
  t.match(whyNot(5, [0, 1, 2]), /^s1 has \|retired up to 5/, 'and so are all once the voter is there')
})

t.test('unnumbered writes of a former incarnation wait for the servers outside of the core', async (t) => {
  const shared = { name: '' }
  const node = {
    status: () => ({ journal: 'ok', numberingHeld: true, partitions: [] }),
  }
  const committer = { held: { formerPartitions: () => new Set([shared]) } }
  const core = {
    durableState: { committer, incarnation: {}, partitions: {} },
    links: {},
    view: { knownServers: () => ['s0', 's1', 's2'] },
  }
  registerCore(node as unknown as MeshNode, core as unknown as NodeCore)
  const still = { status: () => ({ journal: 'ok', numberingHeld: false, partitions: [] }) }
  const servers = [node, still, still].map((each, number) => ({ name: `s${number}`, node: each }))
  const agreement = new Agreement(runOf(servers), false)
  t.equal(agreement.whyNot([0, 1]), undefined, 's2 may know them numbered')
  t.match(agreement.whyNot([0, 1, 2]), /^s0 still waits/, 'nobody is left to wait for')
  committer.held.formerPartitions = () => new Set()
  t.match(agreement.whyNot([0, 1]), /^s0 still waits/, 'its own writes nobody else can have numbered')
})
