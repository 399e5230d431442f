/** What an operator does about items that are locked because another copy of a data directory may still be in use. */
export const TAKE_OVER_REMEDY =
  'If the other copy is gone for good, run `silo-mesh take-over` or call `node.members.takeOver()`; in a container, set `onlyCopy` (`only_copy` in config.json)'

/** A take-over cannot bring discarded checkpoints back, so this remedy also says how to avoid losing them. */
export const LOST_CHECKPOINTS_REMEDY =
  'This server has discarded the checkpoints of its earlier runs, because its data directory was copied. To keep them, create a file named `moved` in the directory or set `onlyCopy` (`only_copy` in config.json) before its first start in a new place. `silo-mesh take-over` unlocks the items, but not the checkpoints'
