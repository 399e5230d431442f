import {
  HomeMovingError,
  NoQuorumError,
  NotRunningError,
  ObserverError,
  OverloadedError,
} from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { Deadline, pause } from '../../base/util/deadline.js'
import { type LoggedStore, listKeys } from '../group/logged-store.js'
import { MAX_PENDING_COMMANDS } from '../group/strong-client.js'
import {
  DEFAULT_STRONG_TIMEOUT_MS,
  type ListPart,
  type StrongChange,
  type StrongKeys,
  type StrongOptions,
  type StrongTransaction,
  type TransactionResult,
} from '../group/strong-keys.js'
import { WatchHub } from '../group/watch-hub.js'
import type { KeyValue } from '../kv/key-value-store.js'
import type { StateMachine } from '../kv/state-machine.js'
import { moveOf } from './core/home.js'

const LOOK_MS = 50

/**
 * The strong keys of a server, in whichever home they are. During a move reads show the last state of the former home, and
 * operations wait for the next one.
 */
export class HomeStore implements StrongKeys {
  /** This server may not write. */
  observes = false
  private readonly hub = new WatchHub(() => this.machine)
  private store: LoggedStore | undefined
  private shown: Pick<LoggedStore, 'machine' | 'replica'>
  private waiting = 0
  private isStopped = false

  /** `whyClosed` supplies the explanation for an operation that times out during a move. */
  constructor(
    private readonly environment: Pick<Environment, 'clock' | 'scheduler'>,
    first: Pick<LoggedStore, 'machine' | 'replica'>,
    private readonly whyClosed: () => string | undefined,
  ) {
    this.shown = first
  }

  /** Reads, operations and watches go to this store from now on. */
  attach(store: LoggedStore): void {
    this.store = store
    this.shown = store
    store.follower = this.hub
    this.hub.restored()
  }

  /** Reads keep showing the present state. */
  detach(): void {
    const { machine, replica } = this.shown
    this.shown = { machine, replica }
    if (this.store) this.store.follower = undefined
    this.store = undefined
  }

  stop(): void {
    this.isStopped = true
  }

  /** The store that takes operations; undefined during a move. */
  get open(): LoggedStore | undefined {
    return this.store && moveOf(this.store) === undefined ? this.store : undefined
  }

  get attached(): LoggedStore | undefined {
    return this.store
  }

  get machine(): StateMachine {
    return this.shown.machine
  }

  get replica(): string {
    return this.shown.replica
  }

  get revision(): number {
    return this.machine.revision
  }

  get(key: string): KeyValue | undefined {
    return this.machine.get(key)
  }

  list(prefix: string, part?: ListPart): KeyValue[] {
    return listKeys(this.machine, prefix, part)
  }

  watch(prefix: string, listener: (change: StrongChange) => void): () => void {
    return this.hub.watch(prefix, listener)
  }

  barrier(options?: StrongOptions): Promise<void> {
    return this.run(options, async (store, limits) => {
      await store.barrier(limits)
      // A frozen home still confirms reads, although the next home may have later writes (B3).
      if (this.open !== store) throw this.closed()
    })
  }

  transact(transaction: StrongTransaction, options?: StrongOptions): Promise<TransactionResult> {
    if (this.observes) return Promise.reject(new ObserverError())
    return this.run(options, (store, limits) => store.transact(transaction, limits))
  }

  grantLease(ttlMs: number, options?: StrongOptions): Promise<number> {
    if (this.observes) return Promise.reject(new ObserverError())
    return this.run(options, (store, limits) => store.grantLease(ttlMs, limits))
  }

  renewLease(lease: number, options?: StrongOptions): Promise<boolean> {
    return this.run(options, (store, limits) => store.renewLease(lease, limits))
  }

  revokeLease(lease: number, options?: StrongOptions): Promise<void> {
    return this.run(options, (store, limits) => store.revokeLease(lease, limits))
  }

  /**
   * Runs an operation, and retries it in the next home within the same time limit if the former home certainly did
   * not execute it.
   */
  private run<Value>(options: StrongOptions | undefined, operation: Operation<Value>): Promise<Value> {
    const { open } = this
    if (!open) return this.afterMove(options, 0, operation)
    const { clock } = this.environment
    const startedMs = clock.monotonicMs()
    return operation(open, options).catch((error: unknown) => {
      if (!(error instanceof NoQuorumError) || this.open === open) throw error
      return this.afterMove(options, clock.monotonicMs() - startedMs, operation)
    })
  }

  private async afterMove<Value>(
    options: StrongOptions | undefined,
    spentMs: number,
    operation: Operation<Value>,
  ): Promise<Value> {
    if (this.waiting >= MAX_PENDING_COMMANDS)
      throw new OverloadedError(`${MAX_PENDING_COMMANDS} strong operations wait for the end of a move`)
    const { environment } = this
    const timeoutMs = Math.max(0, (options?.timeoutMs ?? DEFAULT_STRONG_TIMEOUT_MS) - spentMs)
    const deadline = new Deadline({ ...options, environment, timeoutMs, expired: () => this.closed() })
    this.waiting += 1
    try {
      while (!this.open) {
        if (this.isStopped) throw new NotRunningError('the node has stopped')
        await deadline.wait(pause(environment.scheduler, LOOK_MS))
      }
      return this.run({ ...options, timeoutMs: deadline.restMs() }, operation)
    } finally {
      this.waiting -= 1
      deadline.dispose()
    }
  }

  private closed(): Error {
    return new HomeMovingError(`${this.whyClosed() ?? 'the strong keys have just moved'}; nothing was done`)
  }
}

type Operation<Value> = (store: LoggedStore, options: StrongOptions | undefined) => Promise<Value>
