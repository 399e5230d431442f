import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { Run } from '../../run/run.js'
import type { Absences } from './absences.js'
import { BackupDesk } from './backup-desk.js'
import { Customer } from './customer.js'
import type { Disks } from './disks.js'
import type { Host, Operator } from './operator.js'
import { RestoreDesk } from './restore-desk.js'
import { RollbackDesk } from './rollback-desk.js'

const STRANDED_SHARE = 0.5
const MOST_BACKUP_DELAY_MS = 4_000

/** The operator's tools in a mesh that keeps ledgers, and the players who give them something to do. */
export class Desk {
  private readonly backups: BackupDesk
  private readonly rollbacks: RollbackDesk
  private readonly restores: RestoreDesk
  /** The customers whose saves a crash has left open, with the member that has to reconcile each. */
  private readonly stranded = new Map<Customer, { readonly member: Host; readonly hasMoves: boolean }>()

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
    private readonly disks: Disks,
    absences: Absences,
  ) {
    this.backups = new BackupDesk(run, random.fork('backups'), operator, disks, absences)
    this.rollbacks = new RollbackDesk(run, random.fork('rollbacks'), operator, absences)
    this.restores = new RestoreDesk(run, random.fork('restores'), operator, absences)
  }

  /** Call it while all members run. Those that are about to be switched off get most of the players. */
  async beforeAbsences(leaving: readonly Host[]): Promise<void> {
    const { random, run } = this
    await this.restores.openCase(random.pick(leaving.length > 0 ? leaving : run.members))
    for (const member of leaving) await this.rollbacks.steal(member)
    if (leaving.length > 0 && random.chance(STRANDED_SHARE)) await this.strand(random.pick(leaving))
  }

  /** The member crashes under a player, and is running again when it is switched off. */
  private async strand(member: Host): Promise<void> {
    const { backups, disks, operator, random } = this
    const customer = new Customer(operator, `stranded-${backups.customers.length}`)
    // A member that may lose its disk could not undo any.
    const hasMoves = !disks.isDispensable(member)
    backups.customers.push(customer)
    await customer.logIn(member, hasMoves ? random.integer(1, 20) : 0)
    operator.crash(member)
    customer.lostConnection()
    await operator.start(member)
    this.stranded.set(customer, { member, hasMoves })
  }

  async duringMatches(): Promise<void> {
    await this.operator.pass(this.random.integer(0, MOST_BACKUP_DELAY_MS))
    await Promise.all([this.backups.underPlay(), this.rollbacks.steal(this.operator.steady)])
  }

  /** A memory-only server has no ledger that could tell what it has lost. */
  async visitMatch(server: Host): Promise<void> {
    const hasDisk = this.run.options.durability[server.number] !== 'memory'
    if (hasDisk && this.random.chance(0.3)) await this.rollbacks.steal(server)
  }

  /** Uses every tool. A stranded player without moves is online meanwhile, with a save that carries the member's mark. */
  async inCalm(): Promise<void> {
    const { backups, operator, restores, rollbacks, stranded } = this
    const takenOver = [...stranded].filter(([, { hasMoves, member }]) => !hasMoves && member.heldDown)
    for (const [customer] of takenOver) await customer.logIn(operator.steady)
    await backups.inCalm()
    for (const [customer] of takenOver) await customer.visit(operator.steady)
    await rollbacks.inCalm()
    await restores.inCalm()
  }

  /** Call it once all members run again. */
  async afterAbsences(): Promise<void> {
    for (const [customer, { member }] of this.stranded) await customer.visit(member)
    this.stranded.clear()
  }
}
