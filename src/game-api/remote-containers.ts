import {
  DefinitionMissingError,
  InvalidArgumentError,
  NotFoundError,
  WorldNotHostedError,
} from '../base/model/errors.js'
import type { ItemKey, PreparedItem } from '../base/model/items/item-key.js'
import type { ContainerTransfer } from '../consensus/registry/container-transfer.js'
import { DISK_LIMITS } from '../durable/health/disk-health.js'
import type { ContainerReport } from '../items/containers/attached-container.js'
import type { Container } from '../items/containers/container.js'
import { ContainerRun, type RunState, shownState } from '../items/containers/container-run.js'
import { GuardedContainer } from '../items/containers/guarded-container.js'
import type { Storage } from '../items/storage/storage.js'
import type { OperationOptions } from '../items/withdrawals/withdraw-options.js'
import type { GameApiAccess } from '../node/access/game-api.js'
import type { MeshNode } from '../node/mesh-node.js'

/** The most container transfers that the game API keeps running. The one that has rested longest is forgotten. */
export const MAX_REMOTE_TRANSFERS = 65_536
/** A transfer that its game has not visited for this long stops following its storage. */
const RESTING_MS = 60_000
/** What a visit has found is shown for this long. The Java client reports an empty or full container every two seconds. */
const FRESH_MS = 6_000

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
  /** Set if no kind fits into the container of an output. */
  readonly isFull?: boolean
}

interface Running {
  /** Undefined until a visit has reached the storage. */
  run: ContainerRun | undefined
  visitedMs: number
  /** What the latest visit has found. */
  found: Pick<ContainerReport, 'state'> & { readonly error?: unknown }
  /** Stops counting the transfer's actor as a machine in the ledger. */
  detach: (() => void) | undefined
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
  progressOf(id: string): ContainerReport | undefined {
    const running = this.running.get(id)
    if (!running) return undefined
    const quietMs = this.core.environment.clock.monotonicMs() - running.visitedMs
    if (quietMs >= RESTING_MS) return undefined
    const { error, state }: Running['found'] =
      quietMs < FRESH_MS ? running.found : { state: this.keepsGamesWaiting() ? 'held' : 'unvisited' }
    return { state, error, moved: running.run?.moved ?? 0n }
  }

  /** @throws NotFoundError, InvalidArgumentError, WorldNotHostedError */
  resolve(id: string, direction: ContainerTransfer['direction']): ResolvedTransfer {
    const { node } = this
    const transfer = node.containerTransfers.peek(id)
    const anchor = transfer && node.anchors.peek(transfer.anchor)
    if (!transfer || !anchor) throw new NotFoundError(`no container transfer ${id}`)
    try {
      if (transfer.direction !== direction)
        throw new InvalidArgumentError(
          `container transfer ${id} is an ${transfer.direction}, not an ${direction}`,
        )
      return { transfer, storage: node.storageOf(anchor) }
    } catch (error) {
      this.noteVisit(id).found = failureOf(error)
      throw error
    }
  }

  /** Moves what the transfer allows now. @throws what the storage throws; nothing has moved */
  visit(resolved: ResolvedTransfer, visit: Visit): RunState | 'disabled' {
    if (!resolved.transfer.enabled) return 'disabled'
    const running = this.noteVisit(resolved.transfer.id)
    if (this.core.moveGate.isClosed || this.core.freshness.isAwaited) {
      running.found = { state: 'held' }
      // The game visits a transfer in this state again soon.
      return 'moving'
    }
    // A game repeats this for each of its full containers, so the storage is not searched for kinds that could only be refused.
    if (visit.isFull) {
      running.found = { state: 'target-full' }
      return 'target-full'
    }
    try {
      const state = this.move(running, resolved, visit)
      running.found = { state: shownState(state, running.run) }
      return state
    } catch (error) {
      running.found = failureOf(error)
      throw error
    }
  }

  stop(): void {
    this.core.containerRunners.delete(this)
    for (const { detach, run } of this.running.values()) {
      run?.stop()
      detach?.()
    }
    this.running.clear()
  }

  /** The calls of a game wait during a backup's hold and for a stalled disk, so its silence then says nothing about it. */
  private keepsGamesWaiting(): boolean {
    const { disk, moveGate } = this.core
    return moveGate.isClosing || disk.isAside || disk.health.waitedMs >= DISK_LIMITS.slowMs
  }

  private move(
    running: Running,
    resolved: ResolvedTransfer,
    { container, isPreview, options, remaining }: Visit,
  ): RunState {
    const nowUs = Math.floor(running.visitedMs * 1_000)
    const { x, y, z } = resolved.transfer.position
    const { by = `container:${x},${y},${z}` } = options
    const visit = { container, remaining, options: { ...options, by } }
    const run = this.runOf(running, resolved, nowUs)
    running.detach?.()
    running.detach = this.core.durableState.ledger?.machines.attach(by)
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

  /** Makes a transfer the most recently visited one, and forgets those that have rested for too long. */
  private noteVisit(transferId: string): Running {
    const nowMs = this.core.environment.clock.monotonicMs()
    const running: Running = this.running.get(transferId) ?? {
      run: undefined,
      visitedMs: nowMs,
      found: { state: 'idle' },
      detach: undefined,
    }
    this.running.delete(transferId)
    for (const [id, { detach, run, visitedMs }] of this.running) {
      if (this.running.size < MAX_REMOTE_TRANSFERS && nowMs - visitedMs < RESTING_MS) break
      run?.stop()
      detach?.()
      this.running.delete(id)
    }
    running.visitedMs = nowMs
    this.running.set(transferId, running)
    return running
  }

  private runOf(running: Running, { storage, transfer }: ResolvedTransfer, nowUs: number): ContainerRun {
    const before = running.run
    if (before?.parts.transfer === transfer && before.parts.storage === storage) return before
    before?.stop()
    running.run = new ContainerRun(this.partsOf(transfer, storage), nowUs, before)
    return running.run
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

function failureOf(error: unknown): Running['found'] {
  return error instanceof WorldNotHostedError ? { state: 'no-host' } : { state: 'failed', error }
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
