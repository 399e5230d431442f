import { eitherSignal } from '../../base/util/abort.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import type { CheckedSaveOptions } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'

const LENT_OPTIONS = { ifOffline: true, isLent: true } as const
/** Only a function that never settles leaves more than a few calls under way. */
const MAX_CALLS = 1_024

/** A game's way of opening a save whose player is offline. */
export type LentOpen<Session> = (
  scope: CheckpointScope,
  options: { readonly ifOffline: true; readonly signal: AbortSignal },
) => Promise<Session>

/** A call of the game's function that is under way. */
interface Call {
  readonly key: string
  readonly signal: AbortSignal
  /** Until the function returns its promise, nothing else can call `Saves.open`. */
  isOnStack: boolean
  hasArrived: boolean
}

/**
 * Calls the `open` that a game has lent, and recognises the call of `Saves.open` that it makes. The game should spread the
 * options that say so, but one that passes on only some of them must not turn a backup into a first login.
 */
export class LentOpens {
  /** Each is removed when the game's function settles, and the oldest beyond `MAX_CALLS`. */
  private readonly calls = new Set<Call>()
  private hasWarned = false

  constructor(private readonly parts: Pick<SaveParts, 'alert'>) {}

  async call<Session>(
    open: LentOpen<Session>,
    scope: CheckpointScope,
    aborted?: AbortSignal,
  ): Promise<Session> {
    // A signal of its own tells this call from those that the game makes with the caller's.
    const { release, signal } = eitherSignal(new AbortController().signal, aborted)
    const call: Call = { key: scopeKey(scope), signal, isOnStack: true, hasArrived: false }
    this.calls.add(call)
    if (this.calls.size > MAX_CALLS) this.calls.delete(this.calls.values().next().value!)
    try {
      const opening = open(scope, { ...LENT_OPTIONS, signal })
      call.isOnStack = false
      const session = await opening
      if (!call.hasArrived) this.warn(call.key)
      return session
    } finally {
      this.calls.delete(call)
      release()
    }
  }

  /**
   * Completes the options of a call that a lent `open` makes. With `ifOffline` alone, it could also be a tool of the game
   * that opens the same save at that instant. Taking that for the lent one cannot double an item.
   */
  complete(key: string, options: CheckedSaveOptions): CheckedSaveOptions {
    const call = [...this.calls].find(
      (call) =>
        call.signal === options.signal ||
        (call.key === key && (call.isOnStack || options.isLent || (options.ifOffline && !call.hasArrived))),
    )
    if (call) call.hasArrived = true
    return call || options.isLent ? { ...options, ...LENT_OPTIONS } : options
  }

  private warn(scope: string): void {
    if (this.hasWarned) return
    this.hasWarned = true
    this.parts.alert(
      { scope },
      `the lent open has opened ${scope} like a login, which can end a player's session or create a save; spread its options into those of saves.open`,
    )
  }
}
