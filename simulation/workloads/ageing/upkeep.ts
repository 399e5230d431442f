import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { VOTERS } from '../../run/for-ageing.js'
import type { Run } from '../../run/run.js'
import { cutBetween } from '../cut-between.js'
import type { Absences } from './absences.js'
import type { Disks } from './disks.js'
import type { Games } from './games.js'
import type { Host, Operator } from './operator.js'

const PAUSE_MS = { least: 100, most: 2_000 } as const

/** What happens to the lasting servers, to one voter at a time. Each seed draws which of these chores it has. */
export class Upkeep {
  private readonly chores: readonly ((server: Host) => Promise<void>)[]

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
    private readonly games: Games,
    private readonly disks: Disks,
    private readonly absences: Absences,
  ) {
    const rarer = [this.restartAll, this.restore, this.replace, this.lose, this.retireAlive]
    this.chores = [this.restart, ...rarer.filter(() => random.chance(0.6))]
  }

  async doChore(): Promise<void> {
    const { operator, random, run } = this
    await this.pause()
    const running = run.members.filter(({ heldDown }) => !heldDown)
    const dispensable = running.filter((server) => this.disks.isDispensable(server))
    const server = random.pick(dispensable.length > 0 && random.chance(0.6) ? dispensable : running)
    const triesReport = this.absences.standing.size > 0 && dispensable.includes(server) && random.chance(0.5)
    const chore = triesReport ? this.retireAlive : random.pick(this.chores)
    await operator.workOn([server], () => chore.call(this, server))
  }

  private async restart(server: Host): Promise<void> {
    if (this.random.chance(0.7)) await this.operator.stop(server)
    else this.operator.crash(server)
    await this.pause()
    await this.operator.start(server)
  }

  async restartAll(): Promise<void> {
    for (const server of this.run.members.filter(({ heldDown }) => !heldDown)) {
      await this.operator.stop(server)
      await this.operator.start(server)
    }
  }

  private async restore(server: Host): Promise<void> {
    if (!this.disks.hasBackup(server) || !this.disks.mayLose(server)) return this.restart(server)
    this.disks.restore(server)
    await this.operator.start(server)
  }

  /** The server leaves, and a new one takes its name. */
  private async replace(server: Host): Promise<void> {
    if (!this.disks.isDispensable(server)) return this.restart(server)
    await this.operator.depart(server)
    await this.startAnew(server)
  }

  private async lose(server: Host): Promise<void> {
    const { operator } = this
    const replica = await operator.awaitKnown(server)
    if (!this.disks.mayLose(server)) return this.restart(server)
    operator.wipe(server)
    await operator.retire(server, replica, this.votersBut(server))
    await this.startAnew(server)
  }

  /**
   * The server is retired while it is merely cut off, and plays on. A member whose report stands returns on its side. The server begins
   * anew when it hears of its retirement.
   */
  private async retireAlive(server: Host): Promise<void> {
    const { games, operator, run } = this
    const replica = await operator.awaitKnown(server)
    if (!this.disks.mayLose(server)) return this.restart(server)
    const [member] = this.absences.standing
    const side = member ? [server, member] : [server]
    const others = run.cluster.servers.filter((other) => !side.includes(other))
    const heal = cutBetween(run, side, others)
    games.operate(server)
    await operator.retire(server, replica, this.votersBut(server))
    await this.pause()
    const endIsolation = member && this.absences.returnIsolated(member)
    games.operate(server)
    await this.pause()
    const { generation } = server
    endIsolation?.()
    heal()
    if (member) await this.absences.end(member)
    await operator.until('F8', () =>
      server.generation > generation ? undefined : `${server.name} has not heard of its retirement`,
    )
    await this.startAnew(server)
  }

  private async startAnew(server: Host): Promise<void> {
    this.disks.dropBackup(server)
    await this.operator.start(server)
  }

  private votersBut(server: Host): Host[] {
    return this.run.members.slice(0, VOTERS).filter((voter) => voter !== server)
  }

  private pause(): Promise<void> {
    return this.operator.pass(this.random.integer(PAUSE_MS.least, PAUSE_MS.most))
  }
}
