import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import { VOTERS } from '../../run/for-ageing.js'
import { guestsOf, isDisposable } from '../../run/guests.js'
import type { Run } from '../../run/run.js'
import { Absences } from './absences.js'
import { calm } from './calm.js'
import { Desk } from './desk.js'
import { Disks } from './disks.js'
import { endEventWorld, playEventWorld } from './event-world.js'
import { Games } from './games.js'
import { Growth } from './growth.js'
import { playLostWorld } from './lost-world.js'
import { type Host, Operator } from './operator.js'
import { Upkeep } from './upkeep.js'

const SEASONS = 2
/** So many matches run side by side. */
const LANES = 2
const MATCHES_IN_A_LANE = 3
const CHORES_IN_A_SEASON = 2
/** Servers drop what they no longer need in rounds of a few seconds. */
const TIDY = { withinMs: 15_000, lookEveryMs: 1_000 } as const
const NIGHT_SHARE = 0.4
const EVENT_SHARE = 0.6
const LOST_WORLD_SHARE = 0.5
const NIGHT_MS = 8_000
const AUCTION_MS = 300
/** A server removes its empty cells only if they are at least as many as its others. */
const AUCTION_LOTS = 12
const MATCH_MS = { least: 100, most: 1_200 } as const

/**
 * In each season matches come and go, members may be off, and the operator works on the lasting servers. A calm follows,
 * in which the mesh must finish all that the season has begun.
 */
export class Seasons {
  hasEnded = false
  private readonly operator: Operator
  private readonly games: Games
  private readonly disks: Disks
  private readonly absences: Absences
  private readonly upkeep: Upkeep
  private readonly desk: Desk | undefined
  private readonly unusedNames: Host[]
  private readonly usedNames: Host[] = []
  /** The shares of matches that reuse a name and that die with their disks, and of seasons in which a member is off. */
  private readonly shares: { readonly reuse: number; readonly loss: number; readonly absence: number }

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
  ) {
    this.operator = new Operator(run, random.fork('operator'), run.members[random.integer(0, VOTERS - 1)]!)
    this.games = new Games(run, random.fork('games'), this.operator)
    this.disks = new Disks(run, this.games)
    this.absences = new Absences(run, random.fork('absences'), this.operator, this.disks)
    this.upkeep = new Upkeep(run, random.fork('upkeep'), this.operator, this.games, this.disks, this.absences)
    if (run.options.hasDesk)
      this.desk = new Desk(run, random.fork('desk'), this.operator, this.disks, this.absences)
    this.unusedNames = [...guestsOf(run)]
    this.shares = {
      reuse: random.pick([0, 0.3, 0.8]),
      loss: random.pick([0, 0.15, 0.3]),
      absence: random.pick([0.4, 1]),
    }
    for (const server of run.members)
      if (server === this.operator.steady || random.chance(0.4)) this.games.withSessions.add(server)
  }

  async play(): Promise<void> {
    const { absences, desk, disks, games, operator, random, run, upkeep } = this
    const growth = new Growth(run)
    games.begin()
    await this.calmDown(run.members)
    if (desk) await this.mayHoldEvent(random.fork('event'))
    for (let season = 0; season < SEASONS; season++) {
      disks.takeBackups()
      const leaving = run.members.slice(VOTERS).filter(() => random.chance(this.shares.absence))
      await desk?.beforeAbsences(leaving)
      for (const member of leaving) await absences.begin(member)
      games.isPaused = false
      const lanes = Array.from({ length: LANES }, () => this.playMatches())
      if (desk) lanes.push(desk.duringMatches())
      for (let chore = 0; chore < CHORES_IN_A_SEASON; chore++) await upkeep.doChore()
      await Promise.all(lanes)
      games.isPaused = true
      if (absences.standing.size > 0) {
        run.coverage.count('ageing', 'calm without a member')
        await this.calmDown(run.members.filter((server) => !absences.standing.has(server)))
        await desk?.inCalm()
      }
      await this.calmDown(run.members)
      await desk?.afterAbsences()
      if (season === SEASONS - 1) await desk?.inCalm()
      if (season > 0) continue
      if (random.chance(NIGHT_SHARE)) await this.passNight()
      growth.measureYoung()
    }
    await games.end()
    await operator.poll('M1', async () => growth.whatHasGrown(), TIDY.withinMs, TIDY.lookEveryMs)
    await this.mayLoseWorld(random.fork('lost world'))
    this.hasEnded = true
  }

  private async mayLoseWorld(random: SeededRandom): Promise<void> {
    const { operator, run, usedNames } = this
    const { durability, nonVoters } = run.options
    const host = usedNames.find(
      ({ number }) =>
        nonVoters!.includes(number) && durability[number] !== 'memory' && !isDisposable(run, number),
    )
    if (!host || !random.chance(LOST_WORLD_SHARE)) return
    await playLostWorld(run, random, operator, host)
    await this.calmDown(run.members)
  }

  private async mayHoldEvent(random: SeededRandom): Promise<void> {
    const { absences, operator, run } = this
    const member = run.members.find(({ number }) => run.standingReports.has(number))
    if (!member || !random.chance(EVENT_SHARE)) return
    await playEventWorld(
      run,
      random,
      { absences, operator },
      { member, match: random.pick(this.unusedNames) },
    )
    await this.calmDown(run.members)
    await endEventWorld(operator, member)
  }

  /** An auction is emptied and the servers restart, with enough time afterwards for its cells to be collected. */
  private async passNight(): Promise<void> {
    const { games, operator, random, run, upkeep } = this
    const [seller, buyer] = random.shuffle([...run.members])
    for (let count = 0; count < AUCTION_LOTS; count++) games.offer(seller!)
    await operator.pass(AUCTION_MS)
    games.buyAll(buyer!)
    await operator.pass(AUCTION_MS)
    await upkeep.restartAll()
    await operator.pass(NIGHT_MS)
    await this.calmDown(run.members)
  }

  private async calmDown(present: readonly Host[]): Promise<void> {
    await Promise.all(present.map((server) => this.absences.end(server)))
    await calm(this.run, this.operator, present)
  }

  private async playMatches(): Promise<void> {
    const { random, run, unusedNames, usedNames } = this
    for (let count = 0; count < MATCHES_IN_A_LANE; count++) {
      const reuses = usedNames.length > 0 && random.chance(this.shares.reuse)
      if (reuses) run.coverage.count('ageing', 'name reused')
      const server = (reuses ? usedNames.pop() : unusedNames.shift())!
      await this.playMatch(server)
      usedNames.push(server)
    }
  }

  private async playMatch(server: Host): Promise<void> {
    const { games, operator, random, run } = this
    const { durability, nonVoters } = run.options
    const isLost = nonVoters!.includes(server.number) && random.chance(this.shares.loss)
    if (!isLost && durability[server.number] !== 'memory') games.withSessions.add(server)
    await operator.start(server)
    for (let count = random.integer(0, 3); count > 0; count--) games.operate(server)
    await this.desk?.visitMatch(server)
    await operator.pass(random.integer(MATCH_MS.least, MATCH_MS.most))
    games.withSessions.delete(server)
    await operator.workOn([server], async () => {
      if (!isLost) return operator.depart(server)
      const replica = await operator.awaitKnown(server)
      games.operate(server)
      await operator.pass(random.delay(5, 100))
      operator.crash(server)
      operator.wipe(server)
      if (isDisposable(run, server.number) && random.chance(0.5)) await this.awaitRetirement(replica)
      else await operator.retire(server, replica, run.members)
    })
  }

  /** The mesh retires a disposable server by itself. */
  private async awaitRetirement(replica: string): Promise<void> {
    const { operator, run } = this
    await operator.until('F12', () => {
      const { node } = operator.steady
      return node && coreOf(node).durableState.partitions.gone.has(replica)
        ? undefined
        : `${replica} is not retired`
    })
    run.coverage.count('ageing', 'disposable server lost')
  }
}
