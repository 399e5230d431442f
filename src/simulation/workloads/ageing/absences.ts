import type { SeededRandom } from '../../../base/util/seeded-random.js'
import { MOVED_FILE } from '../../../durable/commit/copied-directory.js'
import { coreOf } from '../../../node/internals.js'
import type { Run } from '../../run/run.js'
import type { Disks } from './disks.js'
import type { Host, Operator } from './operator.js'

const RETURNS = ['as it was', 'as it was', 'from a backup', 'as a copy', 'without the option'] as const
/** A mesh has got over a fault this long after its end. */
const AFTERMATH_MS = 5_000

/** Switches members off for a season, and brings them back. It also judges their standing reports (F10). */
export class Absences {
  /** The members that are off, and that nobody may wait for. */
  readonly standing = new Set<Host>()
  /** Those of them that have been started again where no majority can be reached. */
  private readonly isolated = new Set<Host>()
  private readonly copies = new Set<Host>()

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
    private readonly disks: Disks,
  ) {
    run.probes.on('deltaMerged', ({ replica }, number) => {
      const member = run.cluster.servers[number]!
      if (this.isolated.has(member))
        run.fail('F10', `${member.name} merges writes of ${replica} while its report stands`, number)
    })
  }

  /** Call it in a calm, when the member holds nothing that the others lack. */
  async begin(member: Host): Promise<void> {
    const { operator, random, run } = this
    if (random.chance(0.2)) return operator.crash(member)
    const sinceMs = run.nowUs / 1_000 - AFTERMATH_MS
    const hasLeader = await operator.call(member, 'a barrier', (node) => coreOf(node).home.store.barrier())
    await operator.stop(member)
    if (!run.standingReports.has(member.number)) return
    // A fault may keep the report from the majority. Without one, the workload does not ask whether it has arrived.
    const meetsFault = run.options.faults.some(
      (fault) => fault.atMs <= run.nowUs / 1_000 && 'forMs' in fault && fault.atMs + fault.forMs >= sinceMs,
    )
    const isDue = !meetsFault && !(hasLeader instanceof Error)
    const { node } = operator.steady
    if (isDue || (node && coreOf(node).view.standingReportOf(member.name))) this.standing.add(member)
  }

  /** Starts a standing member on the side of a split that has no majority. Returns what must be called before it heals. */
  returnIsolated(member: Host): () => void {
    this.prepareReturn(member)
    this.isolated.add(member)
    this.run.checked('F10')
    this.operator.switchOn(member)
    return () => this.isolated.delete(member)
  }

  async end(member: Host): Promise<void> {
    const { operator } = this
    if (this.standing.has(member)) this.prepareReturn(member)
    await operator.start(member)
    if (!this.copies.delete(member)) return
    // The operator confirms that the original is gone, so that the copy takes over its rights.
    await operator.stop(member)
    member.machine.disk.openOrCreate(`/data/${MOVED_FILE}`)
    await operator.start(member)
  }

  private prepareReturn(member: Host): void {
    const { disks, random, run } = this
    this.standing.delete(member)
    const way = random.pick(disks.isDispensable(member) ? RETURNS : RETURNS.slice(0, 1))
    run.coverage.count('ageing', `return ${way}`)
    if (way === 'without the option') run.standingReports.delete(member.number)
    if (way === 'from a backup' || way === 'as a copy') disks.restore(member)
    if (way !== 'as a copy') return
    Object.assign(member.machine.disk.place, { born: String(run.nowUs) })
    this.copies.add(member)
  }
}
