import type { Scenario } from '../script.js'
import { backups } from './backups.js'
import { bridge } from './bridge.js'
import { clone } from './clone.js'
import { damagedJournal } from './damaged-journal.js'
import { disposableServers } from './disposable-servers.js'
import { flappingLink } from './flapping-link.js'
import { frozenLeader } from './frozen-leader.js'
import { fullKeeper } from './full-keeper.js'
import { halves } from './halves.js'
import { hubKills } from './hub-kills.js'
import { leaderKills } from './leader-kills.js'
import { lostBackend } from './lost-backend.js'
import { lostContainers } from './lost-containers.js'
import { lostDisk } from './lost-disk.js'
import { lostStore } from './lost-store.js'
import { minority } from './minority.js'
import { oneWay } from './one-way.js'
import { packetLoss } from './packet-loss.js'
import { powerOff } from './power-off.js'
import { promptRestart } from './prompt-restart.js'
import { random } from './random.js'
import { readOnlyStore } from './read-only-store.js'
import { restoredBackup } from './restored-backup.js'
import { retiredInSplit } from './retired-in-split.js'
import { rollingRestart } from './rolling-restart.js'
import { rollingUpgrade } from './rolling-upgrade.js'
import { silentStore } from './silent-store.js'
import { slowDisks } from './slow-disks.js'
import { slowStore } from './slow-store.js'
import { slowTicks } from './slow-ticks.js'
import { stalledGame } from './stalled-game.js'

/** The built-in scenarios. To add one, add a file to this folder and a row here. */
export const SCENARIOS: readonly Scenario[] = [
  halves,
  minority,
  bridge,
  oneWay,
  flappingLink,
  packetLoss,
  leaderKills,
  frozenLeader,
  hubKills,
  rollingRestart,
  rollingUpgrade,
  powerOff,
  lostDisk,
  restoredBackup,
  retiredInSplit,
  clone,
  slowDisks,
  damagedJournal,
  slowTicks,
  lostBackend,
  stalledGame,
  promptRestart,
  fullKeeper,
  disposableServers,
  lostContainers,
  slowStore,
  silentStore,
  readOnlyStore,
  lostStore,
  backups,
  random,
]
