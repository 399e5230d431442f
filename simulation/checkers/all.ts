import { anchorsFound } from './anchors-found.js'
import { borrowedAsNeeded } from './borrowed-as-needed.js'
import { boundedQueues } from './bounded-queues.js'
import type { CreateChecker } from './checker.js'
import { checkpointsReconciled } from './checkpoints-reconciled.js'
import { compensationsTold } from './compensations-told.js'
import { conservation } from './conservation.js'
import { crossedOnce } from './crossed-once.js'
import { dealsWhole } from './deals-whole.js'
import { definitionsThere } from './definitions-there.js'
import { dotsUsedOnce } from './dots-used-once.js'
import { epochsApart, epochsEnd } from './epochs-apart.js'
import { equalLogs } from './equal-logs.js'
import { equalVectors } from './equal-vectors.js'
import { eventStreams } from './event-streams.js'
import { eventsDelivered } from './events-delivered.js'
import { fewIncarnations } from './few-incarnations.js'
import { foldsComplete } from './folds-complete.js'
import { forgottenForGood } from './forgotten-for-good.js'
import { foundedOnce } from './founded-once.js'
import { grantsAskedFor } from './grants-asked-for.js'
import { grantsKept } from './grants-kept.js'
import { insertionsWithheld } from './insertions-withheld.js'
import { keptVotes } from './kept-votes.js'
import { ledgerTrue } from './ledger-true.js'
import { lockExclusion } from './lock-exclusion.js'
import { majorityThere } from './majority-there.js'
import { marksDurable } from './marks-durable.js'
import { matchingLogs } from './matching-logs.js'
import { namedSubscribers } from './named-subscribers.js'
import { noGrowth } from './no-growth.js'
import { oneGroup } from './one-group.js'
import { oneLeaderPerTerm } from './one-leader-per-term.js'
import { outcomes } from './outcomes.js'
import { persistedFirst } from './persisted-first.js'
import { reclaimedOnce } from './reclaimed-once.js'
import { registryWhole } from './registry-whole.js'
import { restoredMembers } from './restored-members.js'
import { rightsHandedOver } from './rights-handed-over.js'
import { rowsRepaired } from './rows-repaired.js'
import { savesConserved } from './saves-conserved.js'
import { settledWithdrawals } from './settled-withdrawals.js'
import { soundCompensations } from './sound-compensations.js'
import { soundMembers } from './sound-members.js'
import { storedCells } from './stored-cells.js'
import { strongEvents } from './strong-events.js'
import { strongLinearizable } from './strong-linearizable.js'
import { strongWritesKept } from './strong-writes-kept.js'
import { timesToLive } from './times-to-live.js'
import { totalsTrue } from './totals-true.js'
import { transferRates } from './transfer-rates.js'
import { transfersKept } from './transfers-kept.js'
import { undoRightsKept } from './undo-rights-kept.js'
import { vectorsAdvance } from './vectors-advance.js'
import { worldsApart } from './worlds-apart.js'

/** Every checker of every run. A new one is a file of its own and a line here. */
export const ALL_CHECKERS: readonly CreateChecker[] = [
  dotsUsedOnce,
  fewIncarnations,
  restoredMembers,
  foldsComplete,
  reclaimedOnce,
  persistedFirst,
  equalVectors,
  vectorsAdvance,
  definitionsThere,
  boundedQueues,
  soundCompensations,
  grantsAskedFor,
  borrowedAsNeeded,
  grantsKept,
  settledWithdrawals,
  rightsHandedOver,
  undoRightsKept,
  compensationsTold,
  ledgerTrue,
  conservation,
  totalsTrue,
  outcomes,
  eventsDelivered,
  eventStreams,
  namedSubscribers,
  forgottenForGood,
  timesToLive,
  soundMembers,
  oneLeaderPerTerm,
  oneGroup,
  foundedOnce,
  keptVotes,
  majorityThere,
  equalLogs,
  matchingLogs,
  strongWritesKept,
  strongLinearizable,
  lockExclusion,
  strongEvents,
  registryWhole,
  transfersKept,
  transferRates,
  noGrowth,
  checkpointsReconciled,
  savesConserved,
  dealsWhole,
  insertionsWithheld,
  marksDurable,
  worldsApart,
  anchorsFound,
  crossedOnce,
  storedCells,
  rowsRepaired,
  epochsApart,
  epochsEnd,
]
