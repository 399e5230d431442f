import type { History } from '../history/history.js'
import { availability, withinRights } from './availability.js'
import { backedWithdrawals } from './backed-withdrawals.js'
import type { Check, CheckResult } from './check.js'
import { compensations } from './compensations.js'
import { conservation } from './conservation.js'
import { convergence } from './convergence.js'
import { durability } from './durability.js'
import { eventOrder } from './event-order.js'
import { events } from './events.js'
import { evidence } from './evidence.js'
import { finalState } from './final-state.js'
import { locks, locksOutlastDepartures } from './locks.js'
import { moves } from './moves.js'
import { backupsAreExact } from './players/backups.js'
import { playersItems } from './players/count.js'
import { giftsAreKept } from './players/gifts.js'
import { fullVaultsShow, playersReturn, vaultsOpen } from './players/service.js'
import { recoversAlone } from './recovery.js'
import { checkpointsUndone, withdrawalsSettle } from './settlements.js'
import { sharedState } from './shared-state.js'
import { strongKeys } from './strong-keys.js'
import { type Tally, tallyItems } from './tally.js'

export interface Verdict {
  /** 'unknown' means that no check failed, but the run shows too little to pass. */
  readonly verdict: 'pass' | 'fail' | 'unknown'
  readonly tally: Tally
  readonly checks: readonly CheckResult[]
}

const CHECKS: readonly Check[] = [
  convergence,
  conservation,
  durability,
  playersItems,
  giftsAreKept,
  backupsAreExact,
  playersReturn,
  vaultsOpen,
  fullVaultsShow,
  backedWithdrawals,
  withdrawalsSettle,
  compensations,
  checkpointsUndone,
  moves,
  strongKeys,
  locks,
  locksOutlastDepartures,
  recoversAlone,
  sharedState,
  finalState,
  events,
  eventOrder,
  availability,
  withinRights,
  evidence,
]

/**
 * Judges a run by its history alone. Each operation there has a start and an end, in milliseconds since the run began,
 * and the outcome `ok`, `failed` or `unknown`. One with an unknown outcome may have happened entirely or not at all.
 *
 * Writes that only a lost disk may have held count as unknown, and a server that lost its disk need not settle or undo
 * what it did before. Neither need a server that has met its clone reconcile the sessions of that time.
 *
 * The judge follows each inventory back through its saves. A gift may be missing from them if its server was killed or
 * cloned, had been silent for a minute, or had stepped aside with a full disk, before the older save was loaded. A deal must
 * then be missing from both.
 */
export function judge(history: History): Verdict {
  const checks = CHECKS.map((check) => check(history))
  const has = (verdict: CheckResult['verdict']) => checks.some((check) => check.verdict === verdict)
  return {
    verdict: has('fail') ? 'fail' : has('unknown') ? 'unknown' : 'pass',
    tally: tallyItems(history),
    checks,
  }
}
