import { SaveOwnerRetiredError, SaveUnverifiableError } from '../../../src/base/model/errors.js'
import { allOver } from '../../../src/base/util/all-over.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { ArchivingSaveStores, SaveStores } from '../../../src/save-stores/save-stores.js'
import { plainInventory } from '../../../src/saves/inventory/plain-inventory.js'
import { PLAYER_OPTIONS } from '../../../src/saves/save-options.js'
import { stacksOf } from '../../../src/server/live-inventory.js'
import { requireNothingToRestore, watchLedgerStalls } from '../../checkers/deals-recorded.js'
import { whyNotAtRest } from '../../checkers/deals-whole.js'
import { DEALERS_GAME, type DealerState, newPlayer } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { hasCode } from '../counters.js'
import { Database } from '../deals/database.js'
import { Line } from '../deals/line.js'
import { bank, confirm, DEAL_REFUSALS, deal, type Party } from '../deals/moves.js'
import type { Host, Operator } from './operator.js'

const TRADERS = ['trader-0', 'trader-1', 'trader-2']
const LINE = { oneWayMs: 20, failureShare: 0, faultyUntilUs: 0 } as const
const TAKE_OVER = { takeOverAfterMs: 300, takeOverSilentAfterMs: 300, timeoutMs: 3_000 } as const
const MOST_DEALS = 10
const MOST_STEP_MS = 150

/** Players who meet on one server after another, to make deals and to bank. Their game is assembled by hand. */
export class Traders {
  private readonly database: Database
  /** By trader, the mark of a save whose server has left the mesh. */
  private readonly accepted = new Map<string, string>()

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
  ) {
    this.database = new Database(run)
    watchLedgerStalls(run)
  }

  /** Resolves to the error that has cut the meeting short, if any has. */
  meet(server: Host): Promise<Error | undefined> {
    return this.operator.call(server, 'a meeting of traders', (node) =>
      this.trade(server, node).then(
        () => undefined,
        (error: Error) =>
          hasCode(error, DEAL_REFUSALS) || this.isOfFormerServer(error) ? error : Promise.reject(error),
      ),
    )
  }

  /** In a calm a meeting succeeds, which reconciles all saves for the final count. */
  async meetInCalm(): Promise<void> {
    const { operator, run } = this
    await operator.demand('U13', async () => (await this.meet(operator.steady))?.message ?? whyNotAtRest(run))
    if (!run.options.hasDesk) return
    await operator.insist('G6', operator.steady, "a trader's claim of a loss", (node) => {
      const store = this.storesOn(operator.steady, node)
      const itemsOf = (state: DealerState) => stacksOf(DEALERS_GAME.player, state)
      return requireNothingToRestore(run, node, { store, itemsOf }, this.random.pick(TRADERS))
    })
  }

  private storesOn(server: Host, node: MeshNode): ArchivingSaveStores {
    const { database, random, run } = this
    return database
      .over(new Line(run, server, node, LINE, random))
      .open('players', run.options.hasDesk ? { keepEarlier: {} } : {})
  }

  private async trade(server: Host, node: MeshNode): Promise<void> {
    const { random, run } = this
    const stores = this.storesOn(server, node)
    const parties: Party[] = []
    try {
      await allOver(TRADERS.map(async (id) => void parties.push(await this.logIn(node, stores, id))))
      for (let left = random.integer(1, MOST_DEALS); left > 0; left--) {
        await bank(random.pick(parties), random)
        await pauseOf(node, random.uniform() * MOST_STEP_MS)
        const [one, other] = random.shuffle(parties)
        deal(run, node.saves, one!, [other!], random)
        run.coverage.count('ageing', 'deal')
      }
    } finally {
      await allOver(parties.map((party) => confirm(run, party, 'close')))
    }
  }

  private async logIn(node: MeshNode, stores: SaveStores, id: string): Promise<Party> {
    const state = newPlayer()
    const boxes = Object.entries(state.boxes).map(([name, box]) => ({ name, ...plainInventory(box) }))
    try {
      const session = await node.saves.open<DealerState>(
        { player: id },
        {
          ...stores.of(id),
          ...PLAYER_OPTIONS,
          ...TAKE_OVER,
          accept: this.accepted.get(id),
          inventory: new Map(boxes.map(({ inventory, name }) => [name, inventory])),
          snapshot: () => state,
          apply: (saved = newPlayer()) => {
            for (const { apply, name } of boxes) apply(saved.boxes[name])
            Object.assign(state.deals, saved.deals)
          },
        },
      )
      return { id, session, state }
    } catch (error) {
      if (this.isOfFormerServer(error)) this.accepted.set(id, error.mark)
      throw error
    }
  }

  /** A server leaves only if no stored save lacks its moves, so the operator may accept the saves that it has left open. */
  private isOfFormerServer(error: unknown): error is SaveOwnerRetiredError | SaveUnverifiableError {
    const { ledger, options } = this.run
    return (
      error instanceof SaveOwnerRetiredError ||
      (error instanceof SaveUnverifiableError && ledger.hasDeparted(options.names.indexOf(error.serverId)))
    )
  }
}
