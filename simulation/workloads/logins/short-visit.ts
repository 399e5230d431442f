import { SaveOwnerRetiredError, SaveUnverifiableError } from '../../../src/base/model/errors.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { claimOf } from '../../../src/save-stores/save-stores.js'
import type { SaveSession } from '../../../src/saves/session/save-session.js'
import { type Run, textOf } from '../../run/run.js'
import { STARTING_ITEMS, TRAVELLERS_ITEM, TRAVELLERS_STORAGES } from '../../run/travellers.js'
import { attempt, pauseOf } from '../attempt.js'
import type { Line } from '../deals/line.js'
import { gameFailure, TravellersInventory } from '../travellers-inventory.js'
import { SESSION_REFUSALS } from '../visit.js'
import type { Commuter } from './commuter.js'

const REFUSALS = new Set([...SESSION_REFUSALS, 'CONFLICT', 'SAVE_TOO_NEW'])
const MOST_MOVES = 3
const MOST_PAUSE_MS = 100
const ABORT_WITHIN_MS = 60
/**
 * The shares of logins that the game refuses, that the player aborts, at which the game changes the state, and that a crash follows. An
 * upgraded game writes the next version, which an outdated one refuses.
 */
const SHARES = {
  refused: 0.1,
  aborted: 0.1,
  changed: 0.2,
  crashed: 0.03,
  upgraded: 0.15,
  outdated: 0.15,
} as const
const CRASH = { withinMs: 80, forMs: 300 } as const

/** The revision counts the logins at which the game has changed the state. */
interface Belongings {
  readonly items: number
  readonly revision: number
}

/** One login with a few moves, and its logout. Until `faultyUntilUs`, the game and the player may spoil it. */
export class ShortVisit {
  /** Whether the last save is stored. */
  hasLeft = false
  private isOver = false
  private revision = 0
  private readonly inventory: TravellersInventory

  constructor(
    private readonly run: Run,
    private readonly commuter: Commuter,
    private readonly line: Line,
    private readonly random: SeededRandom,
    private readonly faultyUntilUs: number,
  ) {
    this.inventory = new TravellersInventory(random.fork('inventory'), 0)
    const end = () => {
      this.isOver = true
    }
    attempt(run, line.server, 'log in and out', (node) => this.stay(node).finally(end), REFUSALS)
  }

  get isActive(): boolean {
    return !this.isOver && this.line.isAlive
  }

  private async stay(node: MeshNode): Promise<void> {
    const { commuter, line, random, run } = this
    const { player } = commuter.scope
    if (this.suffers('crashed')) this.crashSoon()
    const session = await this.open(node).catch((error: unknown) => {
      if (error instanceof SaveUnverifiableError || error instanceof SaveOwnerRetiredError)
        run.fail('U21', `the newest save of ${player} is refused: ${textOf(error)}`, line.server.number)
      throw error
    })
    run.checked('U21')
    if ((commuter.storedState as Belongings).revision < this.revision)
      run.fail('U21', `${player} plays with a state that no save has`, line.server.number)

    for (let moves = random.integer(0, MOST_MOVES); moves > 0; moves--) {
      attempt(run, line.server, 'move items', () => this.move(session), REFUSALS)
      await pauseOf(node, random.uniform() * MOST_PAUSE_MS)
    }
    await session.close()
    this.hasLeft = true
  }

  private open(node: MeshNode): Promise<SaveSession> {
    const { commuter, inventory, random } = this
    const version = Number(this.suffers('upgraded'))
    const acceptUpToVersion = this.suffers('outdated') ? version : 1
    const store = commuter.storeOver(this.line, acceptUpToVersion)
    const abort = new AbortController()
    if (this.suffers('aborted'))
      void pauseOf(node, random.uniform() * ABORT_WITHIN_MS).then(() => abort.abort())
    return node.saves.open<Belongings>(commuter.scope, {
      ...store,
      claim: claimOf(store),
      version,
      acceptUpToVersion,
      inventory,
      snapshot: () => ({ items: inventory.items, revision: this.revision }),
      apply: ({ items, revision } = { items: STARTING_ITEMS, revision: 0 }) => {
        if (this.suffers('refused')) throw gameFailure('the game refuses the player')
        inventory.items = items
        this.revision = revision + Number(this.suffers('changed'))
      },
      takeOverAfterMs: commuter.takeOverAfterMs,
      timeoutMs: 3_000,
      callbackTimeoutMs: 1_000,
      signal: abort.signal,
    })
  }

  private async move(session: SaveSession): Promise<void> {
    const { random } = this
    const storage = session.storage(random.pick([...TRAVELLERS_STORAGES]))
    const amount = random.integer(1, 30)
    if (random.chance(0.5)) storage.insert(TRAVELLERS_ITEM, amount)
    else await storage.take(TRAVELLERS_ITEM, amount, { timeoutMs: 200 })
  }

  private crashSoon(): void {
    const { line, random, run } = this
    if (run.nowUs + (CRASH.withinMs + CRASH.forMs) * 1_000 >= this.faultyUntilUs) return
    run.cluster.after(random.uniform() * CRASH.withinMs, () => {
      if (!line.isAlive) return
      if (random.chance(0.5)) line.server.kill()
      else line.server.losePower()
      run.cluster.after(CRASH.forMs, () => line.server.start())
    })
  }

  private suffers(fate: keyof typeof SHARES): boolean {
    return this.run.nowUs < this.faultyUntilUs && this.random.chance(SHARES[fate])
  }
}
