import { InvalidArgumentError } from '../../base/model/errors.js'
import { requireKnownOptions } from '../../base/model/options.js'
import { stillHolds } from '../../desk/core/revision.js'
import type { DeskHost } from '../../desk/desk-host.js'
import { checkLentSaves, type LentSaves } from '../../desk/lent-saves.js'
import { type MoveRequest, moveItems, type PlayerMove } from '../../desk/move-items.js'
import { type PlayerPage, playerPage } from '../../desk/player-page.js'
import {
  applyRestore,
  consentError,
  outdatedPlanError,
  type RestoreResult,
  settleDraft,
} from '../../desk/restore.js'
import { type Draft, draftRestore, type PlanRequest, type RestorePlan } from '../../desk/restore-plan.js'
import { checkActor } from '../../durable/ledger/entry.js'
import type { LedgerView } from './ledger-view.js'

/** The largest time that a `Date` holds. */
const MAX_TIME_MS = 8.64e15
const PLAN_OPTIONS = {
  to: true,
  saves: true,
  pattern: true,
  acceptItems: true,
  acceptDoubling: true,
  reverseDeals: true,
  timeoutMs: true,
  signal: true,
} as const
const MOVE_OPTIONS = {
  storage: true,
  world: true,
  item: true,
  amount: true,
  saves: true,
  by: true,
  timeoutMs: true,
  signal: true,
} as const
const OPERATOR = 'operator'

/** Options of `node.players.planRestore()`. */
export interface RestorePlanOptions {
  /** The id of an earlier save, or a time in milliseconds since the Unix epoch, which chooses the last one until then. */
  readonly to: string | number
  /** The same as for `serveAdmin`. A plan needs its `store`, and restoring a player also its `open`. */
  readonly saves: LentSaves
  /** Returns only the items that match this pattern, as that of `node.holders()`, and takes nothing away. */
  readonly pattern?: string | undefined
  /** The keys of the `withheld` items that the owner wants all the same. A unique item then exists twice. */
  readonly acceptItems?: readonly string[] | undefined
  /** The owner's consent to a plan with `needsConsent`, which may double items, and to the plan's `excess`. It covers no unique item that exists already. */
  readonly acceptDoubling?: boolean | undefined
  /**
   * The owner's consent to reversing the player's side of all deals since, as after a theft or a drop that has burnt. The partners
   * keep what they have got.
   */
  readonly reverseDeals?: boolean | undefined
  /** How long to wait for the ledgers of the other servers, in milliseconds. The default is 5,000. */
  readonly timeoutMs?: number | undefined
  /** Aborts the call, unless the inventory has been changed by then. */
  readonly signal?: AbortSignal | undefined
}

/** Options of `node.players.restore()`. */
export interface RestoreOptions extends RestorePlanOptions {
  /** The `revision` of a plan that the owner has seen. Restoring is refused if the player has been saved since, or other items need consent. */
  readonly revision?: string | undefined
  /** Who the ledger names for the player's restore. The default is 'operator'. */
  readonly by?: string | undefined
}

/** Options of `node.players.take()` and `give()`. */
export interface PlayerMoveOptions {
  /** The id of the storage. */
  readonly storage: string
  /** The world whose partition holds the storage. By default all servers share it. */
  readonly world?: string | undefined
  /** The item in any notation, or its key. */
  readonly item: string
  /** How many to move at most, in the item's smallest unit. The default is all. */
  readonly amount?: number | bigint | undefined
  /** The same as for `serveAdmin`. A move needs its `open`. */
  readonly saves: LentSaves
  /** The `operator` of the move's line in the ledger. The default is 'operator'. */
  readonly by?: string | undefined
  /** How long `give` waits for the rights that other servers hold, in milliseconds. The default is 5,000. */
  readonly timeoutMs?: number | undefined
  /** Aborts the call, unless the save is open by then. */
  readonly signal?: AbortSignal | undefined
}

/** `node.players`: gives a player back what was lost outside storages, and moves an offline player's items. See docs/operations/support.md. */
export class Players {
  readonly #host: DeskHost
  readonly #ledger: LedgerView

  /** @internal */
  constructor(host: DeskHost, ledger: LedgerView) {
    this.#host = host
    this.#ledger = ledger
  }

  /** @internal */
  page(id: string, saves: LentSaves, timeoutMs: number): Promise<PlayerPage> {
    return playerPage(this.#host, this.#ledger, { id, saves, timeoutMs })
  }

  /**
   * Works out what `restore` would do, and changes nothing.
   * @throws SaveInUseError if the player is online; ConflictError if the player is not reconciled, or the earlier save carries
   * marks; NotFoundError, SaveDamagedError, ConfigError, InvalidArgumentError, AbortedError, and what the store throws
   */
  async planRestore(id: string, options: RestorePlanOptions): Promise<RestorePlan> {
    requireKnownOptions('players.planRestore', options, PLAN_OPTIONS)
    return (await draftRestore(this.#host, requestOf('players.planRestore', id, options))).plan
  }

  /**
   * Gives a player the items of an earlier save, together with every move through a storage since. The difference is applied as
   * corrections, so what does not fit becomes a debt. The rest of the state stays, and a repetition changes nothing.
   * @throws ConflictError if the plan needs consent, or the player has played meanwhile; as `planRestore`, `Saves.open` and
   * `SaveSession.close`. Only after a failure of `close` may the player's restore still be stored.
   */
  async restore(id: string, options: RestoreOptions): Promise<RestoreResult> {
    requireKnownOptions('players.restore', options, {
      ...PLAN_OPTIONS,
      revision: true,
      by: true,
    })
    const request = requestOf('players.restore', id, options)
    const operator = checkActor(options.by ?? OPERATOR)
    const makeDraft = (before?: Draft) => draftRestore(this.#host, request, before)
    const draft = await makeDraft()
    const { needsConsent, revision } = draft.plan
    if (!stillHolds(options.revision ?? revision, revision)) throw outdatedPlanError(draft.player.scope)
    if (needsConsent && options.acceptDoubling !== true) throw consentError(draft, request)
    return applyRestore(
      this.#host,
      await settleDraft(this.#host, draft, request, makeDraft),
      request,
      operator,
    )
  }

  /**
   * Moves items from an offline player's inventory into a storage, as far as the player has them and the storage admits them.
   * @throws SaveInUseError if the player is online; NotFoundError if the player has no save; ConfigError, InvalidArgumentError; as
   * `Saves.open`. OutcomeUnknownError if the items have moved and the save is not stored: the move is undone unless it still is.
   */
  async take(id: string, options: PlayerMoveOptions): Promise<PlayerMove> {
    return moveItems(this.#host, moveOf('take', id, options))
  }

  /** Moves items from a storage into an offline player's inventory, as far as they are there and fit. @throws as `take` */
  async give(id: string, options: PlayerMoveOptions): Promise<PlayerMove> {
    return moveItems(this.#host, moveOf('give', id, options))
  }
}

/** @throws InvalidArgumentError */
function moveOf(direction: MoveRequest['direction'], id: string, options: PlayerMoveOptions): MoveRequest {
  const call = `players.${direction}`
  requireKnownOptions(call, options, MOVE_OPTIONS)
  const { amount, by = OPERATOR, item, saves, signal, storage, timeoutMs = 5_000, world } = options
  if (amount !== undefined && !((typeof amount === 'bigint' || Number.isSafeInteger(amount)) && amount >= 0))
    throw new InvalidArgumentError(`${call}: amount must be a whole number, or be left out to move all`)
  const most = amount === undefined ? undefined : BigInt(amount)
  const lent = checkLentSaves(call, saves)
  return {
    direction,
    id,
    saves: lent,
    storage,
    world,
    item,
    most,
    operator: checkActor(by),
    timeoutMs,
    signal,
  }
}

/** @throws InvalidArgumentError */
function requestOf(call: string, id: string, options: RestorePlanOptions): PlanRequest {
  const { acceptItems = [], pattern, saves, signal, timeoutMs = 5_000, to } = options
  if (typeof to !== 'string' && !(typeof to === 'number' && Math.abs(to) <= MAX_TIME_MS))
    throw new InvalidArgumentError(
      `${call}: to must be the id of an earlier save, or a time such as Date.now() - 3_600_000`,
    )
  if (!Array.isArray(acceptItems) || acceptItems.some((item) => typeof item !== 'string'))
    throw new InvalidArgumentError(`${call}: acceptItems must be an array of the keys in a plan's withheld`)
  return {
    id,
    to,
    pattern,
    acceptItems,
    acceptDoubling: options.acceptDoubling === true,
    reverseDeals: options.reverseDeals === true,
    saves: checkLentSaves(call, saves),
    timeoutMs,
    signal,
  }
}
