/** The longest that a save waits for its moves to reach a peer. */
export const MAX_REPLICATION_WAIT_MS = 250
/** The longest gap between two requests of one waiting login, as a multiple of `callbackTimeoutMs`. */
const MAX_GAP_OF_SERIES = 10

/** What the options of a session mean for the writing of its saves. */
export interface SavePolicy {
  /** Whether another server may load the stored save without this server's answer. */
  readonly allowsTakeOver: boolean
  /**
   * Which moves cause a save at once. An insertion is *uncovered* if the stored save lacks its items, so that no
   * correction could take them back after a crash. A chunk is left to its interval, because its machines constantly
   * insert what they have just produced.
   */
  readonly savesPromptly: 'every-move' | 'uncovered-insertions' | 'nothing'
  /** How long a save waits for its moves to reach a peer. A save with moves that only a lost disk had would double or lose them. */
  readonly replicationWaitMs: number
  /**
   * How long a failing write is retried before the failure counts as permanent. A statement whose connection was lost
   * may still commit, so it has to be retried, but a store that always refuses a save must not block later logins for
   * ever.
   */
  readonly retryLimitMs: number
  /** The longest pause between two requests of a login that keeps trying. */
  readonly requestGapMs: number
}

interface PolicyOptions {
  readonly autosaveMs?: number | undefined
  readonly callbackTimeoutMs: number
  readonly takeOverAfterMs?: number | undefined
}

export function policyOf(options: PolicyOptions, isPlayer: boolean): SavePolicy {
  const { autosaveMs, callbackTimeoutMs, takeOverAfterMs } = options
  const allowsTakeOver = takeOverAfterMs !== undefined
  const withoutTakeOver = isPlayer && autosaveMs !== undefined ? 'uncovered-insertions' : 'nothing'
  return {
    allowsTakeOver,
    savesPromptly: allowsTakeOver ? 'every-move' : withoutTakeOver,
    replicationWaitMs: Math.min(MAX_REPLICATION_WAIT_MS, (takeOverAfterMs ?? Number.POSITIVE_INFINITY) / 4),
    retryLimitMs: callbackTimeoutMs,
    requestGapMs: MAX_GAP_OF_SERIES * callbackTimeoutMs,
  }
}
