/** Why claims exist beside retirements: these meshes get their items back unattended, although they can commit no strong write. */

import t, { type Test } from 'tap'
import type { MeshNode } from '../../../src/index.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import { until } from '../../until.js'
import { virtualMesh } from '../virtual-mesh.js'

const WITHOUT_DISK: object = { dataDir: undefined, durability: 'memory' }

interface Case {
  /** One letter for each server. The last one survives. */
  readonly names: string
  readonly lost: string
  readonly voters: number
  readonly options?: TestNodeOptions
}

const CASES: Readonly<Record<string, Case>> = {
  'the voter of two returns with only its keys': { names: 'ab', lost: 'a', voters: 1 },
  'the voter of two servers without a disk restarts': {
    names: 'ab',
    lost: 'a',
    voters: 1,
    options: WITHOUT_DISK,
  },
  'two of three voters return with only their keys': { names: 'abc', lost: 'ab', voters: 3 },
  'a server of a mesh without a group returns with only its keys': {
    names: 'ab',
    lost: 'a',
    voters: 0,
    options: { found: false },
  },
}

async function afterLoss(t: Test, { lost, names, options, voters }: Case) {
  const mesh = virtualMesh(t)
  const peers = [...names].map((name) => `ws://${name}:7000`)
  // The servers choose their founder themselves, unless the case forbids it.
  const asEquals: object = { found: undefined, peers }
  const start = (name: string) =>
    mesh.start(name, { listen: { host: name, port: 7000 }, ...asEquals, ...options })
  const nodes: MeshNode[] = []
  for (const name of names) nodes.push(await start(name))
  const survivor = nodes.at(-1)!
  await mesh.passUntil(Promise.all(nodes.map((node) => node.ready)))
  await until(() => survivor.raft.view()?.peers.filter(({ voter }) => voter).length === voters, { mesh })
  for (const node of nodes)
    await mesh.passUntil(node.storage('vault').deposit('diamond', 16).reached('STRONG'))
  for (const name of lost) {
    mesh.crash(name)
    const disk = mesh.diskOf(name)
    disk.restore(new Map([...disk.image()].filter(([path]) => path.endsWith('.key'))))
  }
  for (const name of lost) await start(name)
  await mesh.pass(20_000)
  return { mesh, survivor }
}

for (const [title, each] of Object.entries(CASES))
  t.test(title, async (t) => {
    const { mesh, survivor } = await afterLoss(t, each)
    const { amount } = await mesh.passUntil(survivor.storage('vault').take('diamond', 999))
    t.equal(amount, BigInt(16 * each.names.length))
    const strongWrite = survivor.locks.executeAtomic('any', () => undefined, { timeoutMs: 5_000 })
    await t.rejects(mesh.passUntil(strongWrite), { code: /^(NO_QUORUM|LOCK_TIMEOUT)$/ })
  })
