import { SaveCallbackError, SaveDamagedError } from '../../base/model/errors.js'
import type { Scheduler } from '../../base/ports/environment.js'
import { armLimit } from '../../base/util/deadline.js'
import { termsOf } from '../core/game-terms.js'
import type { SaveMark } from '../core/save-mark.js'
import type { OpenedStore } from '../core/store-uses.js'
import type {
  CheckedSaveOptions,
  LoginReadContext,
  MarkSwap,
  SaveCallContext,
  StoredSave,
} from '../save-options.js'

export type SwapMark = (state: unknown, from: SaveMark, to: SaveMark, aborted: AbortSignal) => Promise<void>

/** Calls the asynchronous callbacks of one session, each with a signal and a time limit. */
export class GameCallbacks {
  /** Whether `apply` is running, perhaps beyond its time limit, and so can still change the live state. */
  isApplying = false
  /** The stores that have identified themselves at the login's first read, once the mesh has admitted them. A former store comes first. */
  stores: readonly OpenedStore[] | undefined

  constructor(
    private readonly scheduler: Scheduler,
    private readonly scope: string,
    private readonly options: CheckedSaveOptions,
    /** Fires when the node has stopped. */
    readonly stopped: AbortSignal,
    private readonly admit: (stores: readonly OpenedStore[], signal?: AbortSignal) => Promise<void>,
  ) {}

  /** @throws SaveDamagedError, SaveCallbackError, SaveStoreReplacedError */
  read(signal?: AbortSignal): Promise<StoredSave<unknown> | undefined> {
    return this.stores ? this.readWith({}, signal) : this.readFirst(signal)
  }

  private async readFirst(signal?: AbortSignal): Promise<StoredSave<unknown> | undefined> {
    const stores: OpenedStore[] = []
    const stored = await this.readWith({ identified: (label) => void stores.push(label) }, signal)
    await this.admitOnce(stores, signal)
    return stored
  }

  /** Resolves to undefined if the claim has had no effect. The caller has the stores admitted. @throws SaveCallbackError */
  async claim(
    swap: MarkSwap,
    signal?: AbortSignal,
  ): Promise<{ json: string; stores: readonly OpenedStore[] } | undefined> {
    const stores: OpenedStore[] = []
    const identified = (label: OpenedStore) => void stores.push(label)
    const json = await this.fetch((context) => this.options.claim!(swap, { ...context, identified }), signal)
    return json === undefined ? undefined : { json, stores }
  }

  /** @throws SaveCallbackError, SaveStoreForeignError, SaveStoreReplacedError */
  async admitOnce(stores: readonly OpenedStore[], signal?: AbortSignal): Promise<void> {
    if (this.stores) return
    await this.admit(stores, signal)
    this.stores = stores
  }

  private readWith(more: LoginReadContext, signal?: AbortSignal): Promise<StoredSave<unknown> | undefined> {
    return this.fetch((context) => this.options.read({ ...context, ...more }), signal)
  }

  /** Only a save that was fetched and cannot be parsed counts as damaged. A store that fails says nothing about its save. */
  private async fetch<Result>(
    call: (context: SaveCallContext) => Result | Promise<Result>,
    signal?: AbortSignal,
  ): Promise<Result> {
    const { options, scope } = this
    const read = async (context: SaveCallContext) => {
      try {
        return await call(context)
      } catch (cause) {
        if (cause instanceof SaveDamagedError) throw cause
        const detail = `${termsOf(options).read} failed with ${String(cause)}`
        if (cause instanceof SyntaxError) throw new SaveDamagedError(scope, detail, { cause })
        throw new SaveCallbackError(`the save of ${scope} is out of reach: ${detail}; try again`, { cause })
      }
    }
    return this.withTimeout(read, () => this.timeoutError('read'), signal)
  }

  /** Returns another spelling of the save's id under which its store has a save. @throws SaveCallbackError */
  async findOtherSpelling(signal?: AbortSignal): Promise<string | undefined> {
    const spelling = this.stores?.at(-1)?.spelling
    if (!spelling) return undefined
    const find = (context: SaveCallContext) =>
      spelling.findOther(context.signal).catch((cause: unknown) => {
        throw new SaveCallbackError(
          `the store of ${this.scope} is out of reach: ${String(cause)}; try again`,
          { cause },
        )
      })
    return this.withTimeout(find, () => this.timeoutError('read'), signal)
  }

  /** The function that rewrites a stored save under another mark (version). */
  get swapMark(): SwapMark {
    const { options } = this
    return async (state, from, to, aborted) => {
      const write = ({ signal }: SaveCallContext) =>
        options.write({ state, mark: to.text }, { replaces: from.text, signal })
      await this.withTimeout(write, () => this.timeoutError('write'), aborted)
    }
  }

  /** @throws SaveCallbackError when the time is up, and what the callback throws */
  apply(callback: (context: SaveCallContext) => unknown): Promise<unknown> {
    const applying = async (context: SaveCallContext) => {
      this.isApplying = true
      try {
        await callback(context)
      } finally {
        this.isApplying = false
      }
    }
    return this.withTimeout(applying, () => this.timeoutError('apply'))
  }

  /** Settles as the callback does, unless the time is up or the signal fires first. The callback may then still run. */
  withTimeout<Result>(
    callback: (context: SaveCallContext) => Result | Promise<Result>,
    timeoutError: () => Error,
    signal: AbortSignal = this.stopped,
  ): Promise<Result> {
    return new Promise((resolve, reject) => {
      signal.throwIfAborted()
      const abandoned = new AbortController()
      const limit = { timeoutMs: this.options.callbackTimeoutMs, signal }
      const disarm = armLimit(this.scheduler, limit, (why) => {
        const error: unknown = why === 'timeout' ? timeoutError() : signal.reason
        reject(error)
        abandoned.abort(error)
      })
      const call = async () => callback({ signal: abandoned.signal })
      call().finally(disarm).then(resolve, reject)
    })
  }

  private timeoutError(name: 'apply' | 'read' | 'write'): SaveCallbackError {
    return new SaveCallbackError(
      `${termsOf(this.options)[name]} of ${this.scope} did not finish within ${this.options.callbackTimeoutMs} ms; try again, or raise callbackTimeoutMs`,
    )
  }
}
