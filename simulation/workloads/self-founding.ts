import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { SMALLER_MESH } from '../run/for-self-founding.js'
import type { Run } from '../run/run.js'
import { strongOf } from '../strong/access.js'
import { type Host, Operator } from './ageing/operator.js'
import { tell } from './come-about.js'
import { cutBetween } from './cut-between.js'
import { Group } from './everything/group.js'
import { writeThroughout } from './founders.js'
import { Hunt } from './hunt.js'
import type { Workload } from './workload.js'

const ROUND_MS = { least: 300, most: 4_000 } as const
/** Servers that can agree on a founder have a group within this time. */
const FOUNDED_WITHIN_MS = 5_000
/** Each step has a limit of its own, which it meets long before this. */
const LONGEST_CALM_MS = 300_000

const operators = new WeakMap<Run, Operator>()
const haveMet = new WeakSet<Run>()

/**
 * Servers without `found` choose their founder, from lists that are shared, overlap, omit the server itself or spell an address in two
 * ways. They start apart, crash while they choose, and the founder loses its disk. None of that may give a second group (RAFT-18).
 * In every fourth seed the lists are disjoint, and the two groups meet once the smaller one is in use and has to prevail.
 */
export const selfFounding: Workload = {
  name: 'self-founding',
  finishMs: LONGEST_CALM_MS,
  begin(run) {
    const random = run.cluster.kernel.random.fork('workload-self-founding')
    const operator = new Operator(run, random.fork('operator'), run.members[0]!)
    operators.set(run, operator)
    if (run.options.selfFounding === 'disjoint') void meetInUse(run, operator, random)
    else {
      writeThroughout(run, random)
      new ChoiceHunt(run, 'self-founding').begin()
    }
  },
  hasEnded: (run) => haveMet.has(run),
  finish: (run) => tell(run, 'use the group', useGroup(run, operators.get(run)!)),
}

function groupOf({ node }: Host): string {
  return node ? inspect(node).groupId : ''
}

async function useGroup(run: Run, operator: Operator): Promise<void> {
  if (run.options.selfFounding === 'overlapping') await nameFounderIfNeeded(run, operator)
  const group = new Group(run, operator)
  await group.requireWhole()
  await group.requireService(run.members)
}

/** The operator does what `doctor` advises for a mesh that cannot choose. */
async function nameFounderIfNeeded(run: Run, operator: Operator): Promise<void> {
  await operator.pass(FOUNDED_WITHIN_MS)
  const isFounded = run.members.some(groupOf)
  run.coverage.count('self-founding', isFounded ? 'chosen from overlapping lists' : 'founder named')
  if (isFounded) return
  run.groupWrites.namedFounder = operator.steady.number
  await operator.stop(operator.steady)
  await operator.start(operator.steady)
}

/** The larger mesh holds nothing, and has to yield. */
async function meetInUse(run: Run, operator: Operator, random: SeededRandom): Promise<void> {
  const smaller = run.members.filter(({ number }) => SMALLER_MESH.includes(number))
  const larger = run.members.filter((server) => !smaller.includes(server))
  const heal = cutBetween(run, smaller, larger)
  await operator.until('RAFT-18', () =>
    run.members.find((server) => !groupOf(server))?.name.concat(' has no group'),
  )
  await operator.pass(random.integer(0, ROUND_MS.most))
  const use = random.pick([
    ({ anchors }: MeshNode) =>
      anchors.create({ storage: 'vault', world: 'home', position: { x: 0, y: 0, z: 0 } }),
    ({ storages }: MeshNode) => storages.create({ id: 'vault' }),
  ])
  const user = random.pick(smaller)
  await operator.require('C3', user, 'use its group', use)
  const used = groupOf(user)
  await operator.pass(random.pick([0, ROUND_MS.least, ROUND_MS.most]))
  heal()
  await new Group(run, operator).requireWhole()
  run.checked('RAFT-18')
  if (groupOf(user) !== used)
    run.fail('RAFT-18', `group ${used} was in use, and has ended for an unused one`, user.number)
  haveMet.add(run)
}

class ChoiceHunt extends Hunt {
  private founder: Host | undefined

  constructor(run: Run, name: string) {
    super(run, name)
    run.probes.on('memberStarted', ({ entry }, server) => {
      if (entry === 'found') this.founder = run.members[server]
    })
  }

  protected play(draw: SeededRandom): void {
    const servers = draw.shuffle([...this.run.members])
    if (this.founder && draw.chance(0.6) && this.mayLoseDisk(this.founder)) this.wipe(this.founder, draw)
    else if (draw.chance(0.7)) this.cutOff(...servers.slice(0, draw.integer(1, 2)))
    else this.after(draw.integer(0, ROUND_MS.least), () => this.fell(servers[0]!))
    this.after(draw.integer(ROUND_MS.least, ROUND_MS.most), () => this.endRound())
  }

  /** The group must outlive the disk. A founder's listed peers must have joined it, because only they can tell the founder of it. */
  private mayLoseDisk({ node, number }: Host): boolean {
    const { cluster, options } = this.run
    const witnesses = options.peers[number]!.filter((peer) => peer !== number)
    const isTold = witnesses.length === 0 || witnesses.some((peer) => groupOf(cluster.servers[peer]!))
    return (
      node !== undefined && strongOf(node).status() !== undefined && isTold && cluster.mayLoseDisk(number)
    )
  }

  /** The founder starts again with nothing but its key, often where it reaches few of the others or none. */
  private wipe(founder: Host, draw: SeededRandom): void {
    const { run } = this
    run.coverage.count('self-founding', 'founder wiped')
    run.destroyDisk(founder)
    const others = run.members.filter((server) => server !== founder)
    const share = draw.pick([0, 0.5, 1])
    for (const other of others) if (draw.chance(share)) this.cutApart(founder, other)
    founder.start()
  }
}
