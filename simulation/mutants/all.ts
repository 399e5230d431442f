import { ageingMutants } from './ageing.js'
import { awaitedWithdrawalMutants } from './awaited-withdrawals.js'
import { backendMutants } from './backends.js'
import { backupMutants } from './backups.js'
import { beatMutants } from './beats.js'
import { botchedDealMutants } from './botched-deals.js'
import { checkpointMutants } from './checkpoints.js'
import { chestMutants } from './chests.js'
import { claimMutants } from './claims.js'
import { containerMutants } from './containers.js'
import { dealMutants } from './deals.js'
import { definitionMutants } from './definitions.js'
import { disposableMutants } from './disposables.js'
import { dormancyMutants } from './dormancy.js'
import { durabilityMutants } from './durability.js'
import { eventMutants } from './events.js'
import { everythingMutants } from './everything.js'
import { expiryMutants } from './expiry.js'
import { failoverMutants } from './failovers.js'
import { foldMutants } from './folds.js'
import { founderMutants } from './founders.js'
import { freeingMutants } from './freeing.js'
import { historyMutants } from './histories.js'
import { joinMutants } from './joins.js'
import { keeperMutants } from './keepers.js'
import { leaseMutants } from './leases.js'
import { ledgerMutants } from './ledger.js'
import { loginOrderMutants } from './login-order.js'
import { loneServerMutants } from './lone-servers.js'
import { longLivesMutants } from './long-lives.js'
import { lostDiskMutants } from './lost-disks.js'
import type { Mutant } from './mutant.js'
import { olderCopyMutants } from './older-copies.js'
import { rationingMutants } from './rationing.js'
import { renameMutants } from './renames.js'
import { replicationMutants } from './replication.js'
import { retirementMutants } from './retirements.js'
import { retryMutants } from './retries.js'
import { rollbackMutants } from './rollbacks.js'
import { saveMutants } from './saves.js'
import { sickDiskMutants } from './sick-disks.js'
import { snapshotMutants } from './snapshots.js'
import { stoppedMemberMutants } from './stopped-members.js'
import { storageModMutants } from './storage-mod.js'
import { strongMutants } from './strong.js'
import { surfaceMutants } from './surface.js'
import { takeOverMutants } from './take-overs.js'
import { transferMutants } from './transfers.js'
import { trustMutants } from './trust.js'
import { withdrawalMutants } from './withdrawals.js'
import { withholdingMutants } from './withholding.js'
import { worldMutants } from './worlds.js'

/** Every broken variant. A new family is a file of its own and a line here. */
export const MUTANTS: readonly Mutant[] = [
  ...replicationMutants,
  ...durabilityMutants,
  ...beatMutants,
  ...surfaceMutants,
  ...eventMutants,
  ...expiryMutants,
  ...strongMutants,
  ...snapshotMutants,
  ...founderMutants,
  ...olderCopyMutants,
  ...leaseMutants,
  ...withdrawalMutants,
  ...awaitedWithdrawalMutants,
  ...loneServerMutants,
  ...foldMutants,
  ...retirementMutants,
  ...freeingMutants,
  ...dormancyMutants,
  ...keeperMutants,
  ...joinMutants,
  ...transferMutants,
  ...renameMutants,
  ...retryMutants,
  ...chestMutants,
  ...containerMutants,
  ...ledgerMutants,
  ...rollbackMutants,
  ...historyMutants,
  ...longLivesMutants,
  ...ageingMutants,
  ...stoppedMemberMutants,
  ...disposableMutants,
  ...definitionMutants,
  ...checkpointMutants,
  ...saveMutants,
  ...takeOverMutants,
  ...claimMutants,
  ...loginOrderMutants,
  ...failoverMutants,
  ...lostDiskMutants,
  ...backupMutants,
  ...dealMutants,
  ...botchedDealMutants,
  ...withholdingMutants,
  ...sickDiskMutants,
  ...storageModMutants,
  ...rationingMutants,
  ...worldMutants,
  ...trustMutants,
  ...backendMutants,
  ...everythingMutants,
]
