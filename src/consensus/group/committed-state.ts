import { GROUP_ENDED_KEY } from '../kv/group-keys.js'
import { StateMachine } from '../kv/state-machine.js'
import type { Entry } from '../raft/types.js'
import { applyEntry } from './apply-entry.js'
import { countedMembers } from './member-count.js'
import type { RaftDisk, RecoveredLog } from './raft-disk.js'
import { restoreImage } from './snapshot-image.js'

/** The state after the entries known to be committed. Local reads use it until the Raft member runs. */
export function committedState(disk: RaftDisk): StateMachine {
  return stateAfter(disk, disk.committedEntries())
}

/** Everything that the log holds. This member need not know yet that its last entries are committed. */
export function loggedState(disk: RaftDisk): StateMachine {
  return stateAfter(disk, disk.restored(disk.group.node).entries)
}

/**
 * The part of the log that a recovery keeps, whether committed or not. If an entry ends the group, the group
 * executed nothing from there on, so that entry and all later ones are dropped.
 */
export function recoveredLog(disk: RaftDisk): RecoveredLog {
  const machine = stateAfter(disk, [])
  const entries: Entry[] = []
  for (const entry of disk.restored(disk.group.node).entries) {
    applyEntry(machine, entry)
    if (machine.get(GROUP_ENDED_KEY) !== undefined) break
    entries.push(entry)
  }
  return { entries, revision: machine.revision, members: countedMembers(machine) }
}

function stateAfter(disk: RaftDisk, entries: readonly Entry[]): StateMachine {
  const machine = disk.image ? restoreImage(disk.image) : new StateMachine()
  for (const entry of entries) applyEntry(machine, entry)
  return machine
}
