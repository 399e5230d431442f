import { DefinitionMissingError, InvalidArgumentError, NotFoundError } from '../base/model/errors.js'
import type { ItemKey, PreparedItem } from '../base/model/items/item-key.js'
import type { ContainerTransfer } from '../consensus/registry/container-transfer.js'
import type { Container } from '../items/containers/container.js'
import { ContainerRun, type RunState } from '../items/containers/container-run.js'
import { GuardedContainer } from '../items/containers/guarded-container.js'
import type { Storage } from '../items/storage/storage.js'
import type { OperationOptions } from '../items/withdrawals/withdraw-options.js'
import type { GameApiAccess } from '../node/access/game-api.js'
import type { MeshNode } from '../node/mesh-node.js'

/** The most container transfers that the game API keeps running. The one that has rested longest is forgotten. */
export const MAX_REMOTE_TRANSFERS = 65_536
/** A transfer that its game has not visited for this long stops following its storage. */
const RESTING_MS = 60_000

/** A container transfer with the storage of its anchor. */
export interface ResolvedTransfer {
  readonly transfer: ContainerTransfer
  readonly storage: Storage
}

/** What a game has said about its container in one operation. */
export interface Visit {
  readonly container: Container
  readonly options: OperationOptions
  readonly remaining?: ContainerRun['parts']['remaining']
  /** Set if an input is only to show what it would take. */
  readonly isPreview?: boolean
}

interface Running {
  readonly run: ContainerRun
  readonly visitedMs: number
  /** Stops counting the transfer's actor as a machine in the ledger. */
  readonly detach: (() => void) | undefined
}

/** Runs the container transfers of games on the library's `ContainerRun`, with a stand-in for the container. */
export class RemoteContainers {
  /**
   * Ordered from the least to the most recently visited. A transfer is removed once it has rested for a minute, or as the
   * oldest beyond `MAX_REMOTE_TRANSFERS`.
   */
  private readonly running = new Map<string, Running>()
  private current!: Visit & Pick<ContainerRun['parts'], 'transaction'>

  constructor(
    private readonly node: MeshNode,
    private readonly core: GameApiAccess,
  ) {
    core.containerRunners.add(this)
  }

  /** Undefined unless a game has lately visited the transfer. */
  progressOf(id: string): Pick<ContainerRun, 'moved' | 'state'> | undefined {
    const { run, visitedMs = Number.NEGATIVE_INFINITY } = this.running.get(id) ?? {}
    return this.core.environment.clock.monotonicMs() - visitedMs < RESTING_MS ? run : undefined
  }

  /** @throws NotFoundError, InvalidArgumentError, WorldNotHostedError */
  resolve(id: string, direction: ContainerTransfer['direction']): ResolvedTransfer {
    const { node } = this
    const transfer = node.containerTransfers.peek(id)
    const anchor = transfer && node.anchors.peek(transfer.anchor)
    if (!transfer || !anchor) throw new NotFoundError(`no container transfer ${id}`)
    if (transfer.direction !== direction)
      throw new InvalidArgumentError(
        `container transfer ${id} is an ${transfer.direction}, not an ${direction}`,
      )
    return { transfer, storage: node.storageOf(anchor) }
  }

  /** Moves what the transfer allows now. @throws what the storage throws; nothing has moved */
  visit(
    resolved: ResolvedTransfer,
    { container, isPreview, options, remaining }: Visit,
  ): RunState | 'disabled' {
    if (!resolved.transfer.enabled) return 'disabled'
    // The game visits a transfer in this state again soon.
    if (this.core.moveGate.isClosed || this.core.freshness.isAwaited) return 'moving'
    const nowMs = this.core.environment.clock.monotonicMs()
    const nowUs = Math.floor(nowMs * 1_000)
    const { x, y, z } = resolved.transfer.position
    const { by = `container:${x},${y},${z}` } = options
    const visit = { container, remaining, options: { ...options, by } }
    const run = this.runOf(resolved, by, nowMs)
    if (resolved.transfer.direction === 'input') {
      // A crash must keep all deposits together with their outcome, or none.
      const transaction = resolved.storage.transaction()
      this.current = { ...visit, transaction }
      const state = isPreview ? run.preview(nowUs) : run.visit(nowUs)
      if (isPreview) transaction.abort()
      else transaction.commit(visit.options)
      return state
    }
    this.current = visit
    const state = fetch(run, nowUs)
    if (state === 'moving') return state
    // A deposit earlier in the same request has not been reported to the run yet.
    run.searchAgain()
    const second = fetch(run, nowUs)
    return second === 'idle' ? state : second
  }

  stop(): void {
    this.core.containerRunners.delete(this)
    for (const { detach, run } of this.running.values()) {
      run.stop()
      detach?.()
    }
    this.running.clear()
  }

  private runOf({ storage, transfer }: ResolvedTransfer, by: string, nowMs: number): ContainerRun {
    const before = this.running.get(transfer.id)
    let run = before?.run
    before?.detach?.()
    this.running.delete(transfer.id)
    for (const [id, { detach, run: other, visitedMs }] of this.running) {
      if (this.running.size < MAX_REMOTE_TRANSFERS && nowMs - visitedMs < RESTING_MS) break
      other.stop()
      detach?.()
      this.running.delete(id)
    }
    if (run?.parts.transfer !== transfer || run.parts.storage !== storage) {
      run?.stop()
      run = new ContainerRun(this.partsOf(transfer, storage), Math.floor(nowMs * 1_000), run)
    }
    this.running.set(transfer.id, {
      run,
      visitedMs: nowMs,
      detach: this.core.durableState.ledger?.machines.attach(by),
    })
    return run
  }

  /** A run lasts, whereas its container and attribution come with each visit. */
  private partsOf(transfer: ContainerTransfer, storage: Storage): ContainerRun['parts'] {
    const prepare = (item: string | ItemKey): PreparedItem => this.node.item(item)
    // The game API has already turned decimals into whole numbers.
    const reader = { prepare, itemScales: new Map<string, number>() }
    const visit = () => this.current
    return {
      transfer,
      storage,
      prepare,
      names: this.core.registry.names,
      isRemote: true,
      get container() {
        return new GuardedContainer(visit().container, reader)
      },
      get transaction() {
        return visit().transaction
      },
      get remaining() {
        return visit().remaining
      },
      get options() {
        return visit().options
      },
    }
  }
}

function fetch(run: ContainerRun, nowUs: number): RunState {
  const before = run.moved
  try {
    return run.visit(nowUs)
  } catch (error) {
    // The game has to learn of a move even if the next kind fails. A large item is skipped until its text has arrived.
    if (run.moved > before) return 'moving'
    if (error instanceof DefinitionMissingError) return 'waiting-for-rights'
    throw error
  }
}
