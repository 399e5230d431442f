import { flagOfScope } from './advised-commands.js'

/** What an operator does about items that are out of reach because another copy of a data directory may still be in use. */
export const RECLAIM_REMEDY =
  'If the other copy is gone for good, run `silo-mesh reclaim` (in Node.js, `node.members.takeOver()`); in a container, set `onlyCopy` (`only_copy` in config.json)'

/** A reclaim cannot bring discarded checkpoints back, so this remedy also says how to avoid losing them. */
export const lostCheckpointsRemedy = (scope: string): string =>
  'This server has discarded the checkpoints of its earlier runs, because its data directory was copied. To keep them, create a file named `moved` in the directory or set `onlyCopy` (`only_copy` in config.json) before its first start in a new place. `silo-mesh reclaim` brings back the items, but not the checkpoints; ' +
  `\`silo-mesh saves accept ${flagOfScope(scope)}\` lets the save load as it is`

/** What to do on a server whose name the mesh refuses. One that has a copy of its mesh can have lost only its key. */
export const refusedNameRemedy = (serverId: string, hasLoaded: boolean): string =>
  hasLoaded
    ? `If this server has lost only its key, run \`silo-mesh release ${serverId}\` on another server`
    : `If this server has lost its data directory, the mesh admits it within a minute, provided that it saw the former process end on this machine. Otherwise make sure that the former process has ended, and run \`silo-mesh members retire ${serverId}\` on another server`

/** Every step by which a server works again after it was moved, and has started as a copy. */
export const startedAsCopyRemedy = (serverId: string): string =>
  'If the original is gone for good: (1) `silo-mesh reclaim` makes its items and its open saves available. ' +
  '(2) If `silo-mesh raft peers` shows no leader although all other servers run, stop this one, and `silo-mesh raft recover --accept-data-loss` restores the Raft group; if another server has a higher applied index, do that there instead. ' +
  `(3) If this server still refuses saves, \`silo-mesh saves accept --yes --server ${serverId}\` lets them load as they are. ` +
  'In a container, set `onlyCopy` (`only_copy` in config.json), so that this does not happen again'
