import { SiloMeshError } from '../../base/model/errors.js'
import { gameText } from '../../base/model/items/game-text.js'
import { pause } from '../../base/util/deadline.js'
import { SeededRandom } from '../../base/util/seeded-random.js'
import type { Receipt } from '../../items/storage/receipt.js'
import { Withdrawal } from '../../items/withdrawals/withdrawal.js'
import { isOperation, isUnsettled, type Operation } from '../core/history/records.js'
import { PendingWork } from '../servers/pending-work.js'
import { SETTLEMENT_TIMEOUT_MS, type WorkloadContext } from '../servers/workload.js'
import { OwnShare, type PlannedOperation, Players } from './players.js'

/** A game server runs 20 ticks a second. */
const TICK_MS = 50
const PLAYERS = 100

/** The players of one server. Each operation goes to the witness log before the node gets it, and again when it ends. */
export class Game {
  acknowledged = 0
  private lastNumber: number
  private playing: Promise<void> | undefined
  private isResting = true
  private readonly share = new OwnShare()
  private readonly players: Players
  private readonly settlements: PendingWork

  constructor(private readonly context: WorkloadContext) {
    const { before, environment, lastNumber, node, params } = context
    this.lastNumber = lastNumber
    this.settlements = new PendingWork(environment)
    // An unknown outcome counts against the share in both directions, so that players never take what may not be there.
    for (const line of before) {
      if (line.type === 'deposit' && line.outcome === 'ok')
        this.share.add(line.storage, line.item, line.amount)
      if (line.type === 'withdraw' && line.outcome !== 'failed' && line.settled !== 'compensated')
        this.share.add(line.storage, line.item, -line.amount)
    }
    const random = new SeededRandom(params.seed).fork(params.serverId).fork(lastNumber)
    const view = (storage: string, item: string) => Number(node.storage(storage).visible(item))
    this.players = new Players(random, this.share, PLAYERS, params.seed, view)
  }

  /** Returns the fields that every new operation of this server starts with. */
  begin(client: string): Pick<Operation, 'id' | 'server' | 'client' | 'start' | 'outcome'> {
    const { params, witness } = this.context
    const server = params.serverId
    return { id: `${server}-${++this.lastNumber}`, server, client, start: witness.now(), outcome: 'unknown' }
  }

  play(): void {
    if (!this.isResting) return
    this.isResting = false
    this.playing = this.run()
    // `rest` is always called, and reports the failure.
    this.playing.catch(() => undefined)
  }

  async rest(): Promise<void> {
    this.isResting = true
    await this.playing
    await this.settlements.wait()
  }

  /**
   * Records how the withdrawals settled that a killed process left open. The node reports a compensation until it is
   * acknowledged, which happens only after it is in the witness log. So once nothing is provisional, a withdrawal was
   * compensated if the node or the log says so, and confirmed otherwise.
   */
  async conclude(): Promise<void> {
    const { before, node, witness } = this.context
    const left = before.filter(isOperation).filter(isUnsettled)
    if (left.length === 0 || !(await this.becomesSettled())) return
    const compensated = new Set<string | undefined>(node.withdrawals.compensations().map(({ id }) => id))
    for (const line of await witness.read()) if (line.type === 'compensation') compensated.add(line.subject)
    await witness.write(
      ...left.map(({ id, withdrawal }) => ({
        id,
        settled: compensated.has(withdrawal) ? 'compensated' : 'confirmed',
        settledAt: witness.now(),
      })),
    )
  }

  /** Makes all operations in one turn, as the players of one tick do, and resolves when they are durable and logged. */
  async perform(planned: readonly PlannedOperation[]): Promise<void> {
    const { witness } = this.context
    const intents = planned.map(({ kind, storage, item, amount }): Operation => {
      const common = { ...this.begin('players'), storage, item, amount }
      return kind === 'deposit' ? { type: kind, ...common } : { type: kind, mode: 'optimistic', ...common }
    })
    await witness.write(...intents)
    const inventories = new Map<number | undefined, Receipt | string>()
    const attempts = planned.map((operation) => {
      const attempt = inventories.get(operation.inventory) ?? this.attempt(operation, planned)
      if (operation.inventory !== undefined) inventories.set(operation.inventory, attempt)
      return attempt
    })
    await Promise.all(attempts.map((attempt) => typeof attempt !== 'string' && attempt.durable))
    const end = witness.now()
    await witness.write(
      ...attempts.map((attempt, index) => ({ id: intents[index]!.id, end, ...resultOf(attempt) })),
    )
    for (const [index, attempt] of attempts.entries()) {
      // Borrowing rights may take as long as a cut lasts, so the game goes on while a withdrawal settles.
      if (isProvisional(attempt))
        this.settlements.add(this.settle(intents[index]!.id, planned[index]!, attempt))
      else this.book(planned[index]!, typeof attempt !== 'string')
    }
  }

  private async run(): Promise<void> {
    const { clock, scheduler } = this.context.environment
    while (!this.isResting) {
      const startedMs = clock.monotonicMs()
      await this.perform(this.players.tick())
      await pause(scheduler, Math.max(0, TICK_MS - (clock.monotonicMs() - startedMs)))
    }
  }

  /** Returns the receipt, or the error code if the node refused the operation at once. */
  private attempt(
    { kind, storage, item, amount, inventory }: PlannedOperation,
    all: readonly PlannedOperation[],
  ): Receipt | string {
    try {
      const place = this.context.node.storage(storage)
      if (inventory !== undefined) {
        const slots = all.filter((other) => other.inventory === inventory)
        return place.batch(slots.map((slot) => ({ item: gameText(slot.item), deposit: slot.amount })))
      }
      return kind === 'deposit'
        ? place.deposit(item, amount)
        : place.withdrawNow(item, amount, { mode: 'optimistic' })
    } catch (error) {
      if (error instanceof SiloMeshError && !error.indeterminate) return error.code
      throw error
    }
  }

  private async settle(id: string, operation: PlannedOperation, withdrawal: Withdrawal): Promise<void> {
    const { witness } = this.context
    const settled = await withdrawal.settled
    await witness.write({ id, settled, settledAt: witness.now() })
    this.book(operation, settled === 'confirmed')
  }

  private book({ kind, storage, item, amount }: PlannedOperation, stands: boolean): void {
    if (stands) this.acknowledged += 1
    // An acknowledged deposit may be taken out again, and a refused withdrawal returns to the share.
    if ((kind === 'deposit') === stands) this.share.add(storage, item, amount)
  }

  /** Waits until the node knows of no provisional withdrawal, and returns false if that takes too long. */
  private async becomesSettled(): Promise<boolean> {
    const { environment, node } = this.context
    const untilMs = environment.clock.monotonicMs() + SETTLEMENT_TIMEOUT_MS
    while (environment.clock.monotonicMs() < untilMs) {
      let isSettled = true
      for await (const { provisional } of node.audit.items()) isSettled &&= provisional === 0n
      if (isSettled) return true
      await pause(environment.scheduler, TICK_MS)
    }
    return false
  }
}

function resultOf(attempt: Receipt | string) {
  if (typeof attempt === 'string') return { outcome: 'failed', error: attempt } as const
  if (isProvisional(attempt)) return { outcome: 'ok', backed: false, withdrawal: attempt.id } as const
  return { outcome: 'ok', ...(attempt instanceof Withdrawal && { backed: true }) } as const
}

function isProvisional(attempt: Receipt | string): attempt is Withdrawal {
  return attempt instanceof Withdrawal && attempt.kind === 'provisional'
}
