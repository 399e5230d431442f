import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { type Doubt, isLeftForLater } from '../../../src/node/rollback/doubts.js'
import { Rollbacks } from '../../../src/node/rollback/rollbacks.js'
import { checkTheftsReversed, THEFT_AMOUNT, type Theft } from '../../checkers/history-whole.js'
import { HONEST_AMOUNT, LOOT } from '../../checkers/reversed-once.js'
import type { Run } from '../../run/run.js'
import { type Absences, CLOCK_SLACK_MS } from './absences.js'
import type { Host, Operator } from './operator.js'

const THIEF = { by: 'player:steve' }
const LIMIT = { timeoutMs: 3_000 }

/** A thief banks loot wherever servers run, and the operator rolls that back into a mailbox (G5 and F14). */
export class RollbackDesk {
  private readonly thefts: Theft[] = []

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
    private readonly absences: Absences,
  ) {}

  /** An honest deposit in the same write shows whether the mesh has the theft. */
  async steal(server: Host): Promise<void> {
    await this.operator.call(server, 'a theft', async (node) => {
      const storage = node.storage(`loot-${this.thefts.length}`)
      storage.deposit(LOOT, THEFT_AMOUNT, THIEF)
      storage.deposit(LOOT, HONEST_AMOUNT, { by: 'player:alex' })
      this.thefts.push({
        storage: storage.id,
        serverId: server.name,
        timeMs: wallMsOf(node),
        mustBeKept: false,
      })
    })
  }

  /** A calm mesh leaves nothing for later, unless a stopped member may have what no other server has. */
  async inCalm(): Promise<void> {
    const { absences, operator, random, run } = this
    const stopsMs = [...absences.standing].flatMap((member) => absences.restOf(member)?.sinceMs ?? [])
    const sinceMs = random.chance(0.5) ? 0 : Math.max(0, ...stopsMs) + CLOCK_SLACK_MS
    const isWarranted = ({ serverId }: Doubt) => {
      const member = [...absences.standing].find(({ name }) => name === serverId)
      return member !== undefined && !absences.isReplaceableSince(member, sinceMs)
    }
    await operator.demand('F14', async () => {
      const later = await operator.call(operator.steady, 'a rollback', (node) => this.rollBack(node, sinceMs))
      if (later instanceof Error) return `a rollback fails: ${later.message}`
      const doubt = later.find((each) => !isWarranted(each))
      if (later.length === 0 && absences.standing.size > 0)
        run.coverage.count('ageing', 'rollback without a member')
      return doubt && `a rollback leaves the operations of ${doubt.serverId} for later (${doubt.cause})`
    })
  }

  /** Returns the doubts for which it leaves operations for later. */
  private async rollBack(node: MeshNode, sinceMs: number): Promise<Doubt[]> {
    const { run, thefts } = this
    const draft = await new Rollbacks(node).draft({ ...THIEF, sinceMs, into: 'mailbox' }, LIMIT)
    const reports = await draft.run(LIMIT)
    const later = draft.doubts.filter(isLeftForLater)
    const named = new Set([
      ...draft.doubts.map(({ serverId }) => serverId),
      ...reports.flatMap(({ rows }) => rows.flatMap(({ obstacle, storage }) => (obstacle ? storage : []))),
    ])
    const isDue = ({ serverId, storage, timeMs }: Theft) =>
      timeMs >= sinceMs &&
      !named.has(serverId) &&
      !named.has(storage) &&
      node.storage(storage).visible(LOOT) > 0n
    const due = later.length > 0 ? [] : thefts.filter(isDue)
    checkTheftsReversed(run, node, thefts, new Set(due.map(({ storage }) => storage)))
    return later
  }
}

function wallMsOf(node: MeshNode): number {
  return Math.floor(coreOf(node).environment.clock.wallMs())
}
