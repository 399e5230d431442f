import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import { VOTERS } from '../../run/for-ageing.js'
import { PODS_A_ROUND, RETIRE_AFTER_MS, ROUNDS } from '../../run/for-disposables.js'
import { guestsOf } from '../../run/guests.js'
import type { Run } from '../../run/run.js'
import { calm } from '../ageing/calm.js'
import { type Host, Operator } from '../ageing/operator.js'
import { cutBetween } from '../cut-between.js'
import { LastingDisks } from './lasting-disks.js'
import { Players } from './players.js'
import { watchRetirements } from './timely-retirements.js'
import type { Market } from './visit.js'

const TROUBLES = [
  'kill',
  'stall',
  'cut',
  'cut with a lasting server',
  'cut from the lasting servers',
] as const
const UPHEAVALS = ['none', 'leader crashes', 'leader is cut off', 'no majority'] as const
/** One trouble ends before its servers can be retired, and the other outlasts that. */
const TROUBLE_MS = [3_000, 2 * RETIRE_AFTER_MS] as const

/** In each round new disposable servers take players, meet a trouble, and in the end vanish with their disks. Nobody retires them. */
export class Rounds {
  hasEnded = false
  private readonly operator: Operator
  private readonly disks: LastingDisks
  private readonly market: Market
  private readonly players: Players
  private readonly voters: readonly Host[]
  private readonly member: Host

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
  ) {
    this.voters = run.members.slice(0, VOTERS)
    this.member = run.members[VOTERS]!
    this.operator = new Operator(run, random.fork('operator'), this.voters[0]!)
    this.disks = new LastingDisks(run)
    this.market = { run, disks: this.disks, visits: [], isStoreAway: false }
    this.players = new Players(this.market, random.fork('players'), this.operator)
  }

  async play(): Promise<void> {
    const { operator, players, run } = this
    // The servers of the last match leave of their own accord.
    watchRetirements(run, () => this.market.isStoreAway)
    await Promise.all(run.members.map((server) => operator.start(server)))
    await operator.until('C2', () =>
      this.voters.every(({ node }) => coreOf(node!).strong.voters.length === VOTERS)
        ? undefined
        : 'the group lacks voters',
    )
    for (let round = 0; round < ROUNDS; round++)
      await this.round(guestsOf(run).slice(round * PODS_A_ROUND, (round + 1) * PODS_A_ROUND))
    await this.endDuringOutage(guestsOf(run).slice(0, PODS_A_ROUND))
    await players.settle(run.members)
    await calm(run, operator, run.members)
    const miscount = players.miscount(operator.steady.node!)
    if (miscount) run.fail('F12', miscount, undefined)
    this.hasEnded = true
  }

  private async round(pods: readonly Host[]): Promise<void> {
    const { member, operator, players, random, run } = this
    await Promise.all(pods.map((pod) => operator.start(pod)))
    if (random.chance(0.5)) await this.stopMember()
    const lasting = run.members.filter(({ node }) => node)
    players.play(pods)
    await operator.pass(random.integer(1_000, 4_000))
    const shuffled = random.shuffle(pods)
    await Promise.all([this.trouble(shuffled, lasting), this.upheaval(shuffled.at(-1)!)])
    await operator.pass(random.integer(0, 3_000))
    for (const pod of pods) operator.wipe(pod)
    await players.rest()
    await this.awaitRetirements(pods, lasting)
    await calm(run, operator, lasting)
    await operator.start(member)
  }

  /** A match ends in good order while its store is away, and its directory goes with it. */
  private async endDuringOutage(pods: readonly Host[]): Promise<void> {
    const { market, operator, players, random, run } = this
    for (const pod of pods) {
      await operator.start(pod)
      await operator.awaitKnown(pod)
    }
    players.play(pods)
    await operator.pass(random.integer(1_000, 3_000))
    market.isStoreAway = true
    await operator.pass(random.integer(500, 3_000))
    const end = async (pod: Host) => {
      pod.heldDown = true
      const report = await operator.call(pod, 'leave', (node) =>
        node.stop({ depart: true, saveTimeoutMs: 200 }),
      )
      if (!(report instanceof Error))
        for (const visit of market.visits) if (visit.server === pod) visit.serverStopped(report)
      operator.wipe(pod)
    }
    await Promise.all([players.rest(), ...pods.map(end)])
    await this.awaitRetirements(pods, run.members)
  }

  private async awaitRetirements(pods: readonly Host[], lasting: readonly Host[]): Promise<void> {
    await this.operator.until('F12', () => {
      const names = lasting.flatMap(({ node }) => [...(node ? coreOf(node).directory.members().keys() : [])])
      const left = pods.find(({ name }) => names.includes(name))
      return left && `the silent ${left.name} is not retired`
    })
  }

  private async stopMember(): Promise<void> {
    this.disks.look()
    await this.operator.stop(this.member)
  }

  private async trouble(pods: readonly Host[], lasting: readonly Host[]): Promise<void> {
    const { operator, random, run } = this
    const kind = random.pick(TROUBLES)
    const forMs = random.pick(TROUBLE_MS)
    const struck = pods.slice(0, random.integer(1, 2))
    const side = kind === 'cut with a lasting server' ? [...struck, random.pick(lasting)] : struck
    const rest = run.cluster.servers.filter((server) => !side.includes(server))
    const heal = kind.startsWith('cut')
      ? cutBetween(run, side, kind === 'cut from the lasting servers' ? run.members : rest)
      : undefined
    for (const pod of struck) {
      if (kind === 'kill') operator.wipe(pod)
      if (kind === 'stall') pod.machine.process?.blockUntil(run.nowUs + forMs * 1_000)
    }
    await operator.pass(forMs)
    // What only these servers hold is then lost before it can spread.
    if (random.chance(0.5)) for (const pod of struck) operator.wipe(pod)
    heal?.()
  }

  /** Takes the leader away while it is counting the silence. Without a majority, a server that no trouble strikes is lost too. */
  private async upheaval(spared: Host): Promise<void> {
    const { disks, operator, random, run, voters } = this
    const kind = random.pick(UPHEAVALS)
    await operator.pass(random.integer(0, RETIRE_AFTER_MS))
    const leader = voters.find(({ name, node }) => node?.raft.view()?.leader === name)
    if (kind === 'none' || !leader) return
    if (kind === 'leader crashes') {
      disks.look()
      operator.crash(leader)
      await operator.pass(random.integer(500, 5_000))
      // It may have to wait for the end of a cut.
      return operator.start(leader)
    }
    if (kind === 'no majority') operator.wipe(spared)
    const heals = (kind === 'no majority' ? voters : [leader]).map((voter) =>
      cutBetween(
        run,
        [voter],
        voters.filter((other) => other !== voter),
      ),
    )
    await operator.pass(random.pick(TROUBLE_MS))
    for (const heal of heals) heal()
  }
}
