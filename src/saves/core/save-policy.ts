/** The longest that a save which may be taken over waits for a peer to hold its moves. */
const MOST_REPLICATION_WAIT_MS = 250
/** Requests for a save belong to one series unless so many times `callbackTimeoutMs` pass between two of them. */
const MAX_GAP_OF_SERIES = 10

/** What the options of a session mean for the writing of its saves. */
export interface SavePolicy {
  /** Whether the store compares and swaps, so that a write may be repeated while an earlier copy is still on its way. */
  readonly swaps: boolean
  /** Whether another server may load the stored save without this server's answer. */
  readonly allowsTakeOver: boolean
  /**
   * The moves that are saved at once. A correction cannot take back an insertion of items that the stored save lacks. A chunk
   * is left to its interval all the same, because its machines insert what they have just produced all the time.
   */
  readonly savesPromptly: 'every-move' | 'uncovered-insertions' | 'nothing'
  /** How long a save waits for a peer to hold its moves, if at all. */
  readonly replicationWaitMs: number | undefined
  /**
   * How long a store may fail before that counts as lasting. A statement whose connection was lost may still commit, so its
   * write is repeated for this long, but a store that refuses a save for good must not hold its scope for ever.
   */
  readonly patienceMs: number
  /** The longest pause between two requests of a login that keeps trying. */
  readonly requestGapMs: number
}

interface PolicyOptions {
  readonly autosaveMs?: number | undefined
  readonly callbackTimeoutMs: number
  readonly comparesAndSwaps?: boolean | undefined
  readonly takeOverAfterMs?: number | undefined
}

export function policyOf(options: PolicyOptions, isPlayer: boolean): SavePolicy {
  const { autosaveMs, callbackTimeoutMs, comparesAndSwaps, takeOverAfterMs } = options
  const allowsTakeOver = takeOverAfterMs !== undefined
  const withoutTakeOver = isPlayer && autosaveMs !== undefined ? 'uncovered-insertions' : 'nothing'
  return {
    swaps: comparesAndSwaps === true,
    allowsTakeOver,
    savesPromptly: allowsTakeOver ? 'every-move' : withoutTakeOver,
    replicationWaitMs: allowsTakeOver ? Math.min(MOST_REPLICATION_WAIT_MS, takeOverAfterMs / 4) : undefined,
    patienceMs: callbackTimeoutMs,
    requestGapMs: MAX_GAP_OF_SERIES * callbackTimeoutMs,
  }
}
