import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { SaveEnvelope } from '../../../src/saves/core/save-envelope.js'
import type { Run } from '../../run/run.js'
import { STARTING_ITEMS } from '../../run/travellers.js'
import type { Absences } from './absences.js'
import { Customer } from './customer.js'
import type { Host, Operator } from './operator.js'

/** What a plan says of a server whose lines it could not get. */
const AWAY = /^server (\S+) (?:did not answer|has been stopped)/

/** A player who has lost coins, and the save from before that. */
interface Case {
  readonly customer: Customer
  readonly save: { readonly id: string; readonly timeMs: number }
  /** The server on which the player has banked coins since. */
  readonly bank: Host
}

/** Players lose coins outside the storages, and the operator restores their earlier saves (G6 and F14). */
export class RestoreDesk {
  private readonly cases: Case[] = []
  private customers = 0

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
    private readonly absences: Absences,
  ) {}

  /** Call it while all members run. */
  async openCase(bank: Host): Promise<void> {
    const { operator, random } = this
    const customer = new Customer(operator, `claimant-${this.customers++}`)
    await customer.visit(random.chance(0.7) ? bank : operator.steady, { banks: random.integer(1, 20) })
    const save = customer.earlier[0]!
    // Version 0.6.0 lists no openings in a save, so that every server's ledger counts.
    const { openedBy: _, ...older } = save.state as SaveEnvelope<unknown>
    if (random.chance(0.5)) customer.earlier[0] = { ...save, state: older }
    await customer.visit(bank, { banks: random.integer(1, 20), loses: random.integer(1, 20) })
    // The present save is then of another server, and only its list of openings leads to the bank.
    if (random.chance(0.5)) await customer.visit(operator.steady, { banks: 0 })
    this.cases.push({ customer, save, bank })
  }

  /** A case stays open while its plan doubts the server on which the coins were banked. */
  async inCalm(): Promise<void> {
    const { operator } = this
    for (const each of [...this.cases])
      await operator.demand('F14', async () => {
        const answer = await operator.call(operator.steady, 'a restore', (node) => this.restore(node, each))
        return answer instanceof Error ? `a restore fails: ${answer.message}` : answer
      })
  }

  /** Returns a complaint about a stopped member that is not warranted. */
  private async restore(node: MeshNode, each: Case): Promise<string | undefined> {
    const { absences, run } = this
    const { bank, customer, save } = each
    const options = { to: save.id, saves: customer.lentTo(node), timeoutMs: 3_000 }
    const { uncovered, withheld } = await node.players.planRestore(customer.id, options)
    const needless = uncovered.find((doubt) =>
      [...absences.standing].some(
        (member) =>
          AWAY.exec(doubt)?.includes(member.name) && absences.isReplaceableSince(member, save.timeMs),
      ),
    )
    if (needless) return `the restore of ${customer.id} needs consent, because ${needless}`
    const doubts = [...uncovered, ...withheld.map(({ reason }) => reason)]
    if (doubts.some((doubt) => doubt.includes(`server ${bank.name} `))) return undefined
    const result = await node.players.restore(customer.id, {
      ...options,
      acceptDoubling: doubts.length > 0,
    })
    this.cases.splice(this.cases.indexOf(each), 1)
    if (result.uncovered.some((doubt) => doubt.includes(`server ${bank.name} `))) return undefined
    run.checked('G6')
    if (absences.standing.has(bank)) run.coverage.count('ageing', 'restore of a player without a member')
    const coins = customer.saved + customer.banked(node)
    if (coins !== STARTING_ITEMS)
      run.fail('G6', `a restore leaves ${customer.id} with ${coins} of ${STARTING_ITEMS} coins`, undefined)
    return undefined
  }
}
