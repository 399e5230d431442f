import type { SeededRandom } from '../../../base/util/seeded-random.js'
import type { DiskImage } from '../../../virtual/disk/store.js'
import { VOTERS } from '../../run/for-ageing.js'
import type { Run } from '../../run/run.js'
import { cutBetween } from '../cut-between.js'
import type { Games } from './games.js'
import type { Host, Operator } from './operator.js'

const PAUSE_MS = { least: 100, most: 2_000 } as const

/** What happens to the lasting servers, to one voter at a time. Each seed draws which of these chores it has. */
export class Upkeep {
  private readonly chores: readonly ((server: Host) => Promise<void>)[]
  private readonly backups = new Map<Host, { readonly image: DiskImage; readonly atUs: number }>()

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
    private readonly games: Games,
  ) {
    const rarer = [this.restartAll, this.restore, this.replace, this.lose, this.retireAlive]
    this.chores = [this.restart, ...rarer.filter(() => random.chance(0.6))]
  }

  takeBackups(): void {
    for (const server of this.run.members)
      this.backups.set(server, { image: server.machine.disk.image(), atUs: this.run.nowUs })
  }

  async doChore(): Promise<void> {
    const { operator, random, run } = this
    await this.pause()
    const server = random.pick(run.members.filter(({ heldDown }) => !heldDown))
    await operator.workOn([server], () => random.pick(this.chores).call(this, server))
  }

  async switchOff(server: Host): Promise<void> {
    if (this.random.chance(0.7)) await this.operator.stop(server)
    else this.operator.crash(server)
  }

  private async restart(server: Host): Promise<void> {
    await this.switchOff(server)
    await this.pause()
    await this.operator.start(server)
  }

  private async restartAll(): Promise<void> {
    for (const server of this.run.members.filter(({ heldDown }) => !heldDown)) {
      await this.operator.stop(server)
      await this.operator.start(server)
    }
  }

  private async restore(server: Host): Promise<void> {
    if (!this.mayLoseDisk(server)) return this.restart(server)
    const { atUs, image } = this.backups.get(server)!
    server.replaceDisk(image)
    this.run.cluster.diskReplaced(server.number, atUs)
    this.run.coverage.count('ageing', 'restore')
    await this.operator.start(server)
  }

  /** The server leaves, and a new one takes its name. */
  private async replace(server: Host): Promise<void> {
    if (!this.isDispensable(server)) return this.restart(server)
    await this.operator.depart(server)
    await this.startAnew(server)
  }

  private async lose(server: Host): Promise<void> {
    const { operator } = this
    const replica = await operator.awaitKnown(server)
    if (!this.mayLoseDisk(server)) return this.restart(server)
    operator.wipe(server)
    await operator.retire(server, replica, this.votersBut(server))
    await this.startAnew(server)
  }

  /** The server is retired while it is merely cut off, and plays on. It begins anew when it hears of that. */
  private async retireAlive(server: Host): Promise<void> {
    const { games, operator, run } = this
    const replica = await operator.awaitKnown(server)
    if (!this.mayLoseDisk(server)) return this.restart(server)
    const others = run.cluster.servers.filter((other) => other !== server)
    const heal = cutBetween(run, [server], others)
    games.operate(server)
    await operator.retire(server, replica, this.votersBut(server))
    await this.pause()
    const { generation } = server
    heal()
    await operator.until('F8', () =>
      server.generation > generation ? undefined : `${server.name} has not heard of its retirement`,
    )
    await this.startAnew(server)
  }

  private async startAnew(server: Host): Promise<void> {
    this.backups.set(server, { image: new Map(), atUs: 0 })
    await this.operator.start(server)
  }

  private votersBut(server: Host): Host[] {
    return this.run.members.slice(0, VOTERS).filter((voter) => voter !== server)
  }

  private isDispensable(server: Host): boolean {
    return server !== this.operator.steady && !this.games.withSessions.has(server)
  }

  private mayLoseDisk(server: Host): boolean {
    return (
      this.isDispensable(server) && (server.number >= VOTERS || this.run.cluster.mayLoseDisk(server.number))
    )
  }

  private pause(): Promise<void> {
    return this.operator.pass(this.random.integer(PAUSE_MS.least, PAUSE_MS.most))
  }
}
