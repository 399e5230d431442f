import { ConflictError } from '../../../src/base/model/errors.js'
import type { LentSaves } from '../../../src/desk/lent-saves.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { unwrapState } from '../../../src/saves/core/save-envelope.js'
import { plainInventory } from '../../../src/saves/inventory/plain-inventory.js'
import type { NewSave, SaveWriteContext, StoredSave } from '../../../src/saves/save-options.js'
import type { SaveSession } from '../../../src/saves/session/save-session.js'
import type { EarlierSave } from '../../../src/saves/writing/save-archive.js'
import { STARTING_ITEMS } from '../../run/travellers.js'
import type { Host, Operator } from './operator.js'

const COIN = 'sim:coin'
const TAKE_OVER = { takeOverAfterMs: 300, takeOverSilentAfterMs: 300 } as const
/** With take-over, a session would save its moves at once. */
const NEVER_SAVING = { takeOverAfterMs: undefined, autosaveMs: undefined } as const
/** No fault lasts so long. */
const SPREAD_MS = 30_000

type Coins = Record<string, number>

/**
 * A player who acts only when the operator's story calls for it, and whose store keeps earlier saves. Each has a storage to
 * itself, so that its coins can be counted apart from all other items.
 */
export class Customer {
  /** Newest first. */
  readonly earlier: EarlierSave[] = []
  stored: NewSave<unknown> | undefined
  private session: SaveSession | undefined

  constructor(
    private readonly operator: Operator,
    readonly id: string,
  ) {}

  /** The coins in the stored save. */
  get saved(): number {
    if (!this.stored) return STARTING_ITEMS
    const { debts, state } = unwrapState(this.stored.state, `player:${this.id}`)
    return debts.reduce((sum, { amount }) => sum + Number(amount), (state as Coins)[COIN] ?? 0)
  }

  get isOnline(): boolean {
    return this.session?.signal.aborted === false
  }

  banked(node: MeshNode): number {
    return Number(node.storage(this.id).visible(COIN))
  }

  /** Logs in, banks some coins, loses others outside the storages, and logs out. The members then all have the writes. */
  async visit(server: Host, { banks = 0, loses = 0 } = {}): Promise<void> {
    await this.operator.insist('U2', server, `a visit of ${this.id}`, async (node) => {
      const coins = { [COIN]: STARTING_ITEMS }
      const session = await this.open(node, coins)
      if (banks > 0) session.storage(this.id).insert(COIN, banks)
      coins[COIN] -= loses
      await session.close()
      this.keep(this.stored!, coreOf(node).environment.clock.wallMs(), 'logout')
      if (banks > 0) await node.flush('STRONG', { timeoutMs: SPREAD_MS })
    })
  }

  /** Logs in and stays. The stored save lacks the coins that are banked, although the members all have them. */
  async logIn(server: Host, banks = 0): Promise<void> {
    await this.operator.insist('U2', server, `a login of ${this.id}`, async (node) => {
      this.session = await this.open(node, { [COIN]: STARTING_ITEMS }, banks === 0 ? TAKE_OVER : NEVER_SAVING)
      if (banks === 0) return
      this.session.storage(this.id).insert(COIN, banks)
      await node.flush('STRONG', { timeoutMs: SPREAD_MS })
    })
  }

  /** Forgets the session of a process that has died. */
  lostConnection(): void {
    this.session = undefined
  }

  lentTo(node: MeshNode): LentSaves {
    return {
      open: (_, options) => this.open(node, {}, options),
      store: {
        of: () => ({ read: async () => this.stored }),
        async *readAll() {},
        earlier: async () => [...this.earlier],
        keepBeforeRestore: async (_, save) => this.keep(save, save.timeMs, 'restore'),
      },
    }
  }

  private keep({ mark, state }: NewSave<unknown>, timeMs: number, reason: EarlierSave['reason']): string {
    const id = String(this.earlier.length)
    this.earlier.unshift({ id, mark, state, timeMs, reason })
    return id
  }

  private open(node: MeshNode, coins: Coins, options: object = TAKE_OVER): Promise<SaveSession> {
    return node.saves.open<Coins>(
      { player: this.id },
      {
        ...plainInventory(coins),
        comparesAndSwaps: true,
        read: async <State>() => this.stored as StoredSave<State> | undefined,
        write: async (save: NewSave<unknown>, { replaces }: SaveWriteContext) => {
          if ((this.stored?.mark ?? null) !== replaces) throw new ConflictError('the save has been replaced')
          this.stored = structuredClone(save)
        },
        ...options,
      },
    )
  }
}
