import { OutcomeUnknownError, type SiloMeshError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import type { Withdrawal } from '../../items/withdrawals/withdrawal.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type {
  Batch,
  Checkpoint,
  Deposit,
  LockUse,
  Operation,
  Outcome,
  StateUse,
} from '../core/history/records.js'
import { PendingWork } from './pending-work.js'
import { changeAnchor, changeTransfer, STRONG_TIMEOUT_MS, useKey } from './structure-operations.js'
import type { Witness } from './witness.js'

const RIGHTS_TIMEOUT_MS = 500
const MAJORITY_TIMEOUT_MS = 2_000
const HOLD_MS = 10
/** How often, and how many times, a cashier looks whether the mesh has checked the id of its deposit. */
const CHECK_POLLS = { everyMs: 20, most: 3_000 } as const

/** What has become known of an operation. */
type Known = Readonly<Record<string, unknown>>

/** Gives operations to a node, and writes down what comes of each. */
export class Operations {
  count = 0
  private readonly unsettled: PendingWork

  constructor(
    private readonly environment: Environment,
    private readonly node: MeshNode,
    private readonly witness: Witness,
  ) {
    this.unsettled = new PendingWork(environment)
  }

  /** Performs and logs an operation. `isRepeated` marks a retry of one that is already in the log. */
  async perform(operation: Operation, { isRepeated = false } = {}): Promise<void> {
    const { id } = operation
    if (!isRepeated) await this.witness.write({ ...operation, ownStart: this.environment.clock.wallMs() })
    let known: Known
    try {
      known = { outcome: 'ok', ...(await this.make(operation)) }
    } catch (error) {
      if (!isRefusal(error)) throw error
      known = { outcome: outcomeOf(error, operation, isRepeated), error: error.code }
    }
    this.count += 1
    await this.witness.write({
      id,
      end: this.witness.now(),
      ownEnd: this.environment.clock.wallMs(),
      ...known,
    })
  }

  /** Resolves when every provisional withdrawal is settled. */
  settled(): Promise<void> {
    return this.unsettled.wait()
  }

  private make(operation: Operation): Promise<Known> {
    switch (operation.type) {
      case 'deposit':
        return this.deposit(operation)
      case 'withdraw':
        return this.withdraw(operation)
      case 'batch':
        return this.batch(operation)
      case 'lock':
        return this.lock(operation)
      case 'create-anchor':
      case 'delete-anchor':
        return changeAnchor(this.node, operation).then(() => ({}))
      case 'create-transfer':
      case 'delete-transfer':
        return changeTransfer(this.node, operation).then(() => ({}))
      case 'write-key':
      case 'read-key':
        return useKey(this.node, operation)
      case 'set-state':
      case 'get-state':
        return this.useState(operation)
      case 'checkpoint':
        return this.checkpoint(operation)
      case 'publish':
        return this.publish(operation.id)
    }
  }

  private async deposit({ id, storage, item, amount, majority }: Deposit): Promise<Known> {
    const receipt = this.node.storage(storage).deposit(item, amount, { operationId: id })
    await receipt.durable
    if (!majority) return {}
    try {
      await receipt.reached('QUORUM', { timeoutMs: MAJORITY_TIMEOUT_MS })
      return { majority: true }
    } catch (error) {
      if (!isRefusal(error)) throw error
      // The deposit is durable on this server even without a majority.
      return { majority: false }
    }
  }

  private async withdraw(operation: Operation & { readonly type: 'withdraw' }): Promise<Known> {
    const { id, storage, item, amount, mode } = operation
    const options = { operationId: id, mode, timeoutMs: RIGHTS_TIMEOUT_MS }
    if (operation.within !== undefined) await this.awaitCheck(operation)
    const isHeld = operation.within !== undefined && this.node.status().numberingHeld
    const taken = await this.node
      .storage(storage)
      .withdraw(item, amount, options)
      .catch((error: unknown) => {
        // The timeout is meant for the rights. A disk that is slower has not refused the withdrawal.
        if (error instanceof OutcomeUnknownError && error.withdrawal) return error.withdrawal as Withdrawal
        throw error
      })
    await taken.durable
    if (taken.kind === 'backed') return { backed: true }
    this.settleLater(id, taken)
    return { backed: false, withdrawal: taken.id, ...(isHeld && { numberingHeld: true }) }
  }

  /** A deposit under an operation id gives its server the rights only once the others have seen that id. */
  private async awaitCheck({
    amount,
    item,
    storage,
  }: Operation & { readonly type: 'withdraw' }): Promise<void> {
    const purse = this.node.storage(storage)
    const isWithheld = () => purse.takeable(item) < amount && Boolean(purse.shortfall(item).locked?.unsaved)
    for (let polls = 0; polls < CHECK_POLLS.most && isWithheld(); polls++)
      await pause(this.environment.scheduler, CHECK_POLLS.everyMs)
  }

  /** The client does not wait for the settlement, which may take as long as a cut lasts. */
  private settleLater(id: string, taken: Withdrawal): void {
    this.track(
      taken.settled.then((settled) => this.witness.write({ id, settled, settledAt: this.witness.now() })),
    )
  }

  /** Adds background work, for which `settled` waits. */
  track(work: Promise<void>): void {
    this.unsettled.add(work)
  }

  private async batch({ id, changes }: Batch): Promise<Known> {
    const writes = changes.map(({ storage, item, amount }) => ({
      storage,
      item,
      ...(amount > 0 ? { deposit: amount } : { withdraw: -amount }),
    }))
    await this.node.storage(changes[0]!.storage).batch(writes, { operationId: id }).durable
    return {}
  }

  private async lock({ lock }: LockUse): Promise<Known> {
    const { witness, environment } = this
    let known: Known = {}
    try {
      await this.node.locks.executeAtomic(
        lock,
        async ({ fencingToken }) => {
          const from = witness.now()
          await pause(environment.scheduler, HOLD_MS)
          known = { token: Number(fencingToken), held: [from, witness.now()] }
        },
        { timeoutMs: STRONG_TIMEOUT_MS },
      )
      return known
    } catch (error) {
      if (!isRefusal(error)) throw error
      return { ...known, outcome: 'failed', error: error.code }
    }
  }

  private async useState({ id, key, type }: StateUse): Promise<Known> {
    if (type === 'get-state') return { value: readState(this.node, key) }
    await this.node.state.set(key, Buffer.from(id)).durable
    return {}
  }

  /** On a retry, the mark in the witness log stands for the mark in the save that the game has loaded. */
  private async checkpoint({ amount, id, item, mark: loaded, storage }: Checkpoint): Promise<Known> {
    const { checkpoints } = this.node
    const scope = { world: `world-${id}` }
    const { durable, mark } =
      loaded === undefined ? checkpoints.begin(scope) : { durable: undefined, mark: loaded }
    if (durable) {
      await durable
      await this.witness.write({ id, mark })
      checkpoints.commit(mark)
      await this.node.storage(storage).deposit(item, amount, { scope }).durable
    }
    const { remaining } = await checkpoints.reconcile({ scope, mark }, 'undo')
    return { undone: remaining.length === 0 }
  }

  private async publish(id: string): Promise<Known> {
    const { receipt } = this.node.events.publish({ type: EVENT_TYPE, entityType: 'operation', entityId: id })
    await receipt.durable
    // While numbering is held, a later replica may number the write, so its replica is not known yet.
    const { numberingHeld, replica } = this.node.status()
    return numberingHeld ? {} : { replica }
  }
}

export const EVENT_TYPE = 'custom:chaos'

export function readState(node: MeshNode, key: string): string {
  return Buffer.from(node.state.get(key) ?? []).toString()
}

/** Avoids `instanceof`, because the node may come from another build. */
function isRefusal(error: unknown): error is SiloMeshError {
  return error instanceof Error && 'retryable' in error && 'indeterminate' in error
}

/** Returns the outcome that an error implies. For a retry, the outcome includes the first attempt. */
export function outcomeOf(error: SiloMeshError, { type }: Operation, isRepeated: boolean): Outcome {
  if (error.indeterminate) return 'unknown'
  if (!isRepeated) return 'failed'
  // The first attempt deleted the entity, and its answer was lost.
  if (type.startsWith('delete-') && error.code === 'NOT_FOUND') return 'ok'
  // These two errors arise after the node has looked up the operation id. Any other error says nothing about the
  // first attempt.
  const isRefused = error.code === 'INSUFFICIENT_QUANTITY' || error.code === 'INSUFFICIENT_RIGHTS'
  return isRefused ? 'failed' : 'unknown'
}
