import { eitherSignal } from '../../base/util/abort.js'
import { type CheckpointScope, scopeKey } from '../../durable/checkpoints/scope.js'
import type { CheckedSaveOptions } from '../save-options.js'
import type { SaveParts } from '../save-parts.js'

const LENT_OPTIONS = { ifOffline: true, isLent: true } as const
/** The most calls that are tracked. Only a function of the game that never settles leaves more than a few under way. */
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
  /** Whether the game's function is still running synchronously, so that any call of `Saves.open` must come from it. */
  isOnStack: boolean
  hasArrived: boolean
}

/**
 * Calls the `open` that a game has *lent* to the library for the saves of offline players, and recognises the resulting
 * call of `Saves.open`. The game should pass on the options that identify that call, but one that drops some must not
 * turn a backup into a first login.
 */
export class LentOpens {
  /** The calls under way. Each is removed when the game's function settles, or as the oldest beyond `MAX_CALLS`. */
  private readonly calls = new Set<Call>()
  private hasWarned = false

  constructor(private readonly parts: Pick<SaveParts, 'alert'>) {}

  async call<Session>(
    open: LentOpen<Session>,
    scope: CheckpointScope,
    aborted?: AbortSignal,
  ): Promise<Session> {
    // A new signal identifies this call, even if the game uses the caller's signal for other calls too.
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
   * Adds `LENT_OPTIONS` if this call of `Saves.open` comes from the lent `open`. A call with only `ifOffline` could
   * also be a tool of the game that opens the same save at that instant, but that mistake cannot double an item.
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
