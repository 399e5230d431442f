import { ageing } from './ageing/ageing.js'
import { alone } from './alone.js'
import { alteredCells } from './altered-cells.js'
import { backends } from './backends.js'
import { backups } from './backups.js'
import { checkpoints } from './checkpoints.js'
import { chests } from './chests.js'
import { claimedSaves } from './claimed-saves.js'
import { containers } from './containers.js'
import { copyHunt } from './copy-hunt.js'
import { counters, flood } from './counters.js'
import { crossings } from './crossings.js'
import { cheats, deals } from './deals/deals.js'
import { disposables } from './disposables/disposables.js'
import { distant } from './distant.js'
import { engines } from './engines/engines.js'
import { events } from './events.js'
import { everything } from './everything/everything.js'
import { expiry } from './expiry.js'
import { factory } from './factory/factory.js'
import { failovers } from './failovers/failovers.js'
import { fair } from './fair.js'
import { formerHunt } from './former-hunt.js'
import { founders } from './founders.js'
import { freeing } from './freeing.js'
import { grantHunt } from './grant-hunt.js'
import { histories } from './histories.js'
import { inventories } from './inventories.js'
import { items } from './items.js'
import { joins } from './joins.js'
import { keeperRetirement } from './keeper-retirement.js'
import { keeperUpkeep } from './keeper-upkeep.js'
import { lastHolderHunt } from './last-holder-hunt.js'
import { leaderHunt } from './leader-hunt.js'
import { lockHunt } from './lock-hunt.js'
import { logins } from './logins/logins.js'
import { longLives } from './long-lives.js'
import { lostDiskHunt } from './lost-disk-hunt.js'
import { membership } from './membership.js'
import { membershipHunt } from './membership-hunt.js'
import { moves } from './moves.js'
import { olderCopyHunt } from './older-copy-hunt.js'
import { overdrawHunt } from './overdraw-hunt.js'
import { partialViewHunt } from './partial-view-hunt.js'
import { reads } from './reads.js'
import { renamedSaves } from './renamed-saves.js'
import { renames, upperCase } from './renames.js'
import { repeatedIds } from './repeated-ids.js'
import { reporterHunt } from './reporter-hunt.js'
import { requests } from './requests.js'
import { retiredIds } from './retired-ids.js'
import { retries } from './retries.js'
import { rollbacks } from './rollbacks.js'
import { saves, takeOvers } from './saves.js'
import { selfFounding } from './self-founding.js'
import { snapshotHunt } from './snapshot-hunt.js'
import { storageMod } from './storage-mod/storage-mod.js'
import { strong } from './strong.js'
import { termHunt } from './term-hunt.js'
import { transfers } from './transfers.js'
import { withdrawals } from './withdrawals.js'
import type { Workload } from './workload.js'
import { worldHunt } from './world-hunt.js'
import { worlds } from './worlds.js'

/** Deposits, withdrawals and events on bare nodes. */
const mixed: Workload = {
  name: 'mixed',
  begin(run) {
    counters.begin(run)
    events.begin(run)
  },
}

/** Players who want the last of a few items, and some who carry many. */
const withdrawalsAndInventories: Workload = {
  ...withdrawals,
  begin(run) {
    withdrawals.begin(run)
    inventories.begin(run)
  },
}

export const WORKLOADS: ReadonlyMap<string, Workload> = new Map(
  [
    everything,
    mixed,
    counters,
    flood,
    events,
    expiry,
    withdrawalsAndInventories,
    items,
    grantHunt,
    partialViewHunt,
    overdrawHunt,
    formerHunt,
    lastHolderHunt,
    strong,
    leaderHunt,
    termHunt,
    membershipHunt,
    membership,
    reporterHunt,
    lostDiskHunt,
    lockHunt,
    founders,
    selfFounding,
    copyHunt,
    alteredCells,
    alone,
    longLives,
    snapshotHunt,
    olderCopyHunt,
    transfers,
    renames,
    upperCase,
    chests,
    containers,
    retries,
    repeatedIds,
    retiredIds,
    requests,
    reads,
    joins,
    freeing,
    checkpoints,
    saves,
    takeOvers,
    fair,
    logins,
    failovers,
    claimedSaves,
    engines,
    renamedSaves,
    keeperUpkeep,
    keeperRetirement,
    worlds,
    worldHunt,
    crossings,
    backends,
    distant,
    moves,
    rollbacks,
    ageing,
    disposables,
    histories,
    backups,
    deals,
    cheats,
    storageMod,
    factory,
  ].map((workload) => [workload.name, workload]),
)
