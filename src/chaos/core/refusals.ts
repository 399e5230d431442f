import type { History } from './history/history.js'
import type { Play } from './history/plays.js'
import type { Operation } from './history/records.js'
import { addTo } from './judge/groups.js'

/** The operations that were refused with one error code. */
export interface Refusals {
  readonly code: string
  /** Empty for a code that the workload is not expected to meet. */
  readonly reason: string
  readonly count: number
  /** How many of them overlapped a fault. */
  readonly duringFaults: number
  readonly types: readonly string[]
}

const REASONS: Readonly<Record<string, string>> = {
  INSUFFICIENT_QUANTITY: 'the server saw too few items',
  INSUFFICIENT_RIGHTS: 'other servers held the rights to the items',
  NOT_LOADED: 'the server had yet to load its mesh',
  NO_QUORUM: 'the server reached no majority',
  NOT_FOUND: 'the anchor or transfer did not exist',
  LOCK_TIMEOUT: 'the lock did not become free in time',
  LOCK_LOST: 'the lease ended while the lock was held',
  DISK_FULL: 'the disk was full',
  SAVE_OWNER_UNAVAILABLE: "the player's last server had not released the save",
  SAVE_OVERDUE: 'an earlier move was still unsaved',
  SAVE_CALLBACK_FAILED: 'the store of saves failed, or a new server reached no majority to check it',
  SAVE_WRITE_STALLED: 'the store of saves did not answer',
  SCOPE_CLOSED: 'the session had ended',
  TOGETHER_REFUSED: 'a gift could not have been saved at once',
  TRADE_REFUSED: 'the shop or the player lacked the items',
}

/** The operations of all clients and players. The game itself calls a gift off when a friend has just left, which is no attempt. */
export function attemptsOf({ operations, plays }: History): (Operation | Play)[] {
  const isCalledOff = ({ error, outcome, type }: Play) =>
    type === 'gift' && outcome === 'failed' && error === undefined
  return [...operations, ...plays.filter((play) => !isCalledOff(play))]
}

/** Groups the refused operations by their error code, the most frequent first. */
export function refusalsOf(history: History): Refusals[] {
  const { faults } = history
  const byCode = new Map<string, (Operation | Play)[]>()
  for (const each of attemptsOf(history))
    if (each.outcome === 'failed') addTo(byCode, each.error ?? 'no code', each)
  return [...byCode]
    .map(([code, refused]) => ({
      code,
      reason: Object.hasOwn(REASONS, code) ? REASONS[code]! : '',
      count: refused.length,
      duringFaults: refused.filter(({ start, end = start }) =>
        faults.some((fault) => fault.start <= end && start <= fault.end),
      ).length,
      types: [...new Set(refused.map(({ type }) => type))].sort(),
    }))
    .sort((left, right) => right.count - left.count)
}
