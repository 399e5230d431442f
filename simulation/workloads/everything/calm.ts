import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { majority } from '../../../src/consensus/raft/quorum.js'
import { acknowledgeCompensations } from '../../run/application.js'
import { MOVING_WORLD } from '../../run/for-worlds.js'
import type { Run } from '../../run/run.js'
import { calm as untilRetired } from '../ageing/calm.js'
import type { Host, Operator } from '../ageing/operator.js'
import { closeAll, playCalm, settle } from '../deals/calm.js'
import type { Town } from '../deals/town.js'
import { hasHandedOver } from '../hand-overs.js'
import { returnAfterCrash, returnAfterSilence } from './empty-return.js'
import { Group } from './group.js'
import { Visitor } from './visitor.js'

const PLAY_MS = 1_500
const RETIREMENT_SHARE = 0.5
/** The share of the other seeds in which a server returns empty, and of those in which its end was heard. */
const EMPTY_RETURNS = { share: 0.6, heardShare: 0.6 } as const

/**
 * What a healed mesh must get done. It has one Raft group, admits its players, hosts a world anywhere and makes a consistent backup.
 * One server is then stopped under play, and in half of the seeds another one is lost and retired. In some others, one returns empty. None of this may cost the others anything.
 */
export class Calm {
  private readonly group: Group
  private readonly visitor: Visitor

  constructor(
    private readonly run: Run,
    private readonly town: Town,
    private readonly operator: Operator,
    private readonly random: SeededRandom,
  ) {
    this.group = new Group(run, operator)
    this.visitor = new Visitor(run, town, operator)
  }

  private get running(): Host[] {
    return this.run.members.filter(({ heldDown }) => !heldDown)
  }

  async play(): Promise<void> {
    const { group, operator, random, run, town } = this
    await this.startAll()
    for (const server of run.members) acknowledgeCompensations(run, server)
    await group.requireService(run.members)
    await this.hostWorld(operator.steady)
    await settle(run, town)
    await playCalm(run, town, { node: operator.steady.node!, forMs: PLAY_MS }, random)
    await this.stopUnderPlay()
    if (random.chance(RETIREMENT_SHARE)) await this.loseServer()
    else if (random.chance(EMPTY_RETURNS.share)) await this.loseDirectory()
    await this.startAll()
    town.populate()
    await settle(run, town)
    await closeAll(run, town)
  }

  private async startAll(): Promise<void> {
    await Promise.all(this.run.members.map((server) => this.operator.start(server)))
    await this.group.requireWhole()
  }

  private hostWorld(server: Host): Promise<void> {
    return this.operator.require('H2', server, 'add the world', ({ worlds }) => worlds.add(MOVING_WORLD))
  }

  /** The players of the stopped server go on elsewhere, and whatever was banked on it can be taken (P8). */
  private async stopUnderPlay(): Promise<void> {
    const { group, operator, random, run, town, visitor } = this
    const dispensable = run.members.filter((each) => this.canDoWithout([each]))
    // Of two servers, one may be the only voter and the other the only keeper that has not handed over.
    if (dispensable.length === 0 && run.members.length <= 2) return
    if (dispensable.length === 0) run.fail('P8', 'the mesh needs each of its servers', undefined)
    const server = random.pick(dispensable)
    town.phase = 'calm'
    await visitor.bank(server)
    await operator.pass(random.uniform() * PLAY_MS)
    town.evacuate(server.number)
    await operator.stop(server)
    await group.requireService(this.running)
    await operator.pass(PLAY_MS)
    town.phase = 'rest'
    await settle(run, town)
    await closeAll(run, town)
    await visitor.takeAll(random.pick(this.running), 'P8', `after the clean stop of ${server.name}`)
  }

  /** A server vanishes with its disk and is retired, mostly while another one is stopped. Its items come back (F9). */
  private async loseServer(): Promise<void> {
    const { operator, random, run, visitor } = this
    await this.startAll()
    const others = random.shuffle(run.members.filter((server) => server !== operator.steady))
    const lost = others.find((server) => this.canDoWithout([server]))
    if (!lost) return
    const spare = others.find((server) => server !== lost && this.canDoWithout([server, lost]))
    const stopped = random.chance(0.7) ? spare : undefined
    const replica = await operator.awaitKnown(lost)
    await visitor.bank(lost)
    await untilRetired(run, operator, run.members)
    if (stopped) await operator.stop(stopped)
    if (stopped) await untilRetired(run, operator, this.running)
    operator.wipe(lost)
    await operator.retire(lost, replica, this.running)
    await untilRetired(run, operator, this.running)
    await visitor.takeAll(random.pick(this.running), 'F9', `after the retirement of ${lost.name}`)
    run.coverage.count('everything', stopped ? 'retirement beside a stopped server' : 'retirement')
  }

  /** A supervisor starts a server again that has lost its data directory. Its items come back (F16). */
  private async loseDirectory(): Promise<void> {
    const { operator, random, run, visitor } = this
    await this.startAll()
    const others = random.shuffle(run.members.filter((server) => server !== operator.steady))
    const lost = others.find((server) => this.canDoWithout([server]))
    if (!lost) return
    await visitor.bank(lost)
    await untilRetired(run, operator, run.members)
    const comeBack = random.chance(EMPTY_RETURNS.heardShare) ? returnAfterCrash : returnAfterSilence
    await comeBack(run, operator, lost)
    await untilRetired(run, operator, run.members)
    await visitor.takeAll(random.pick(run.members), 'F16', `after ${lost.name} has returned empty`)
  }

  /** The promises hold only while a keeper and a majority of the voters remain. */
  private canDoWithout(away: readonly Host[]): boolean {
    const { keepers } = this.run.options
    const left = this.run.members.filter((server) => !away.includes(server))
    const voters = this.group.voters()
    return (
      left.some(({ node, number }) => keepers!.includes(number) && !hasHandedOver(node!)) &&
      left.filter(({ name }) => voters.includes(name)).length >= majority(voters.length)
    )
  }
}
