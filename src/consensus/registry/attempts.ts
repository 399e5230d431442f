import {
  ConflictError,
  InvalidArgumentError,
  NoQuorumError,
  OutcomeUnknownError,
} from '../../base/model/errors.js'
import type { Clock, Environment } from '../../base/ports/environment.js'
import { DEFAULT_STRONG_TIMEOUT_MS, type StrongKeys, type StrongOptions } from '../group/strong-keys.js'
import type { Comparison, Operation } from '../kv/commands.js'
import { CLAIM_AFTER_MS, type Turn } from './turns.js'

/** The most attempts at a change whose conditions fail although they stay the same. */
export const MAX_ATTEMPTS = 32

/** A transaction planned from one reading of the strong keys. */
export interface Plan {
  readonly comparisons: readonly Comparison[]
  readonly operations: readonly Operation[]
  /** Set for a key that several servers may change all the time. */
  readonly turn?: Turn
}

type Writing = Pick<StrongKeys, 'barrier' | 'transact'>

export interface Committed {
  /** The revision at which the change was committed. */
  readonly revision: number
}

/**
 * Runs a read-modify-write cycle with optimistic concurrency: the write succeeds only if what was read still holds.
 *
 * `prepare` reads the local store, which may be stale. It throws to refuse the change, or returns undefined if
 * nothing needs to change; either verdict is trusted only after a read barrier. An OutcomeUnknownError is passed to
 * the caller, because a retry here could apply the change twice.
 * @throws what `prepare` throws; ConflictError if others were faster until the time was up; everything that StrongKeys throws
 */
async function attempt(
  { store, clock }: { readonly store: Writing; readonly clock: Clock },
  options: StrongOptions,
  prepare: () => Plan | undefined,
): Promise<Committed | undefined> {
  const deadlineMs = clock.monotonicMs() + (options.timeoutMs ?? DEFAULT_STRONG_TIMEOUT_MS)
  const rest = (): StrongOptions => {
    const timeoutMs = deadlineMs - clock.monotonicMs()
    if (timeoutMs <= 0) throw new NoQuorumError('nothing was changed within the time allowed')
    return { ...options, timeoutMs }
  }
  let fresh = false
  let refused = ''
  let [rounds, repeats, lastMs, lostMs] = [0, 0, 0, 0]
  let hasWaited = false
  // A last attempt that the deadline cut short would leave the outcome unknown.
  const hasTime = () => rounds < MAX_ATTEMPTS || deadlineMs - clock.monotonicMs() > 2 * lastMs
  for (; repeats < MAX_ATTEMPTS && hasTime(); rounds++) {
    const beganMs = clock.monotonicMs()
    let plan: Plan | undefined
    try {
      plan = prepare()
    } catch (error) {
      if (fresh || error instanceof InvalidArgumentError) throw error
    }
    if (plan !== undefined) {
      const { comparisons, operations, turn } = plan
      const isClaiming = turn !== undefined && lostMs >= CLAIM_AFTER_MS
      const isClaimed = turn?.claimedAt !== undefined
      if (turn && isClaimed && !isClaiming && !hasWaited) {
        await turn.wait(comparisons[0]!.key, rest())
        hasWaited = true
        continue
      }
      hasWaited = false
      const success = turn && isClaimed ? [...operations, turn.release] : operations
      // Others would wait in vain for a claimant that has no time for a further attempt.
      const failure = isClaiming && deadlineMs - beganMs > lastMs ? [turn.claim] : []
      const { succeeded, revision } = await store.transact({ comparisons, success, failure }, rest())
      if (succeeded) return { revision }
      const conditions = JSON.stringify(comparisons)
      repeats = conditions === refused ? repeats + 1 : 1
      refused = conditions
    } else if (fresh) {
      return undefined
    }
    // Others are waiting for a claimant, whose copy has all that came before its claim.
    if (!(fresh && plan?.turn && lostMs >= CLAIM_AFTER_MS)) await store.barrier(rest())
    fresh = true
    lastMs = clock.monotonicMs() - beganMs
    lostMs += lastMs
  }
  throw new ConflictError(`gave up after ${rounds} attempts because of concurrent changes`)
}

/** Calls `attempt` and adds `what` to an OutcomeUnknownError, so that the caller learns a new entity's id. */
export async function change(
  { store, environment }: { readonly store: Writing; readonly environment: Pick<Environment, 'clock'> },
  what: string,
  { timeoutMs, signal }: StrongOptions,
  prepare: () => Plan | undefined,
): Promise<Committed | undefined> {
  const options = { ...(timeoutMs !== undefined && { timeoutMs }), ...(signal && { signal }) }
  try {
    return await attempt({ store, clock: environment.clock }, options, prepare)
  } catch (error) {
    if (!(error instanceof OutcomeUnknownError)) throw error
    throw new OutcomeUnknownError(`${what}: ${error.message}`, { cause: error })
  }
}

/** Waits for a linearizable view if asked for. Any other read needs a server that has loaded. @throws NotLoadedError */
export async function readBarrier(
  { requireLoaded, store }: { readonly store: StrongKeys; readonly requireLoaded?: (() => void) | undefined },
  { linearizable, ...options }: StrongReadOptions,
): Promise<void> {
  if (linearizable) await store.barrier(options)
  else requireLoaded?.()
}

/** How fresh a read of anchors or transfers must be. */
export interface StrongReadOptions extends StrongOptions {
  /**
   * True: the read sees every change that completed before the call. It needs a majority of the strong group. Default
   * false: this server's copy.
   */
  readonly linearizable?: boolean
}
