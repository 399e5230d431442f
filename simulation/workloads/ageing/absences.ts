import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { MOVED_FILE } from '../../../src/durable/commit/copied-directory.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Run } from '../../run/run.js'
import type { Disks } from './disks.js'
import type { Host, Operator } from './operator.js'

const RETURNS = ['as it was', 'as it was', 'from a backup', 'as a copy', 'without the option'] as const
/** A mesh has got over a fault this long after its end. */
const AFTERMATH_MS = 5_000
/** It covers the lag of a line, and the differences of the clocks. */
export const CLOCK_SLACK_MS = 2_000

/** A member that had no save or withdrawal left when it stopped, and whose report no fault has met. */
interface Rest {
  /** When it stopped, by the clock of the steady server. */
  readonly sinceMs: number
  /** Whether its ledger had no gap. */
  readonly isLedgerWhole: boolean
}

/** Switches members off for a season, and brings them back. It also judges their standing reports (F10). */
export class Absences {
  /** The members that are off, and that nobody may wait for. */
  readonly standing = new Set<Host>()
  /** Those of them that have been started again where no majority can be reached. */
  private readonly isolated = new Set<Host>()
  private readonly copies = new Set<Host>()
  private readonly rests = new Map<Host, Rest>()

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
    if (this.random.chance(0.2)) this.operator.crash(member)
    else if (await this.stop(member)) this.standing.add(member)
  }

  /** Returns whether the member has left a standing report. */
  async stop(member: Host): Promise<boolean> {
    const { operator, run } = this
    this.rests.delete(member)
    const isLedgerWhole =
      run.options.hasDesk && (await operator.call(member, 'reading a ledger', hasWholeLedger))
    const sinceMs = run.nowUs / 1_000 - AFTERMATH_MS
    const hasLeader = await operator.call(member, 'a barrier', (node) => coreOf(node).home.store.barrier())
    const isAtRest = member.node !== undefined && hasNothingOpen(member.node)
    await operator.stop(member)
    if (!run.standingReports.has(member.number)) return false
    // A fault may keep the report from the majority. Without one, the workload does not ask whether it has arrived.
    const meetsFault = run.options.faults.some(
      (fault) => fault.atMs <= run.nowUs / 1_000 && 'forMs' in fault && fault.atMs + fault.forMs >= sinceMs,
    )
    const isDue = !meetsFault && !(hasLeader instanceof Error)
    const { node } = operator.steady
    if (isDue && isAtRest && node)
      this.rests.set(member, {
        sinceMs: coreOf(node).environment.clock.wallMs(),
        isLedgerWhole: isLedgerWhole === true,
      })
    return isDue || (node !== undefined && coreOf(node).view.standingReportOf(member.name) !== undefined)
  }

  /** Undefined unless the member is standing, and had nothing left to do when it stopped. */
  restOf(member: Host): Rest | undefined {
    return this.standing.has(member) ? this.rests.get(member) : undefined
  }

  /** Whether the other servers are sure to have all that a standing member could tell of the time from `sinceMs` on. */
  isReplaceableSince(member: Host, sinceMs: number): boolean {
    const { ledger, options } = this.run
    const rest = this.restOf(member)
    if (!rest) return false
    if (rest.sinceMs + CLOCK_SLACK_MS <= sinceMs) return true
    // A keeper leaves out the lines of a world that it has dropped, and loses its copies with its disk.
    const hasWorld = options.places.some(({ world }) => world !== undefined)
    const keepers = options.keepers ?? []
    const hasForgotten = [member.number, ...keepers].some((server) => ledger.hasForgotten(server))
    return rest.isLedgerWhole && keepers.length > 0 && !hasWorld && !hasForgotten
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
    // The operator confirms that the original is gone, so that the copy reclaims its rights.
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

async function hasWholeLedger(node: MeshNode): Promise<boolean> {
  for await (const { type } of node.ledger.entries()) if (type === 'gap') return false
  return true
}

function hasNothingOpen(node: MeshNode): boolean {
  return node.saves.unreconciled().length === 0 && coreOf(node).settlements.unfinished().length === 0
}
