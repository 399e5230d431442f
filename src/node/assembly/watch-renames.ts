import { Coalesced } from '../../base/util/coalesced.js'
import { RENAMES_KEY } from '../../consensus/registry/keys.js'
import type { CheckpointParts } from '../../items/checkpoints/checkpoint-parts.js'
import { followRenames, followRenamesInTallies } from '../../items/checkpoints/follow-renames.js'
import type { NodeCore } from '../node-core.js'

/** Keeps the undo log and the tallies at the present keys of renamed items. The first pass makes up for one that a crash has interrupted. */
export function watchRenames(core: NodeCore, parts: CheckpointParts): void {
  const { config, environment, freshness, registry } = core
  const warn = (error: unknown) =>
    config.logger.warn({ error }, 'the undo log could not follow a rename; the next start tries again')
  const tallies = new Coalesced(environment.scheduler, () => {
    followRenamesInTallies(parts, () => core.partitions(), registry.names).catch(warn)
  })
  const follow = () => {
    if (!registry.names.isEmpty) tallies.ask()
    return followRenames(parts, registry.names.confirmed).catch(warn)
  }
  registry.parts.store.watch(RENAMES_KEY, follow)
  freshness.listen(follow)
  core.changes.onOutdatedTally = () => tallies.ask()
  core.on('stopped', () => tallies.stop())
}
