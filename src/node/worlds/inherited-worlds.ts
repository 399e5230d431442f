import { partitionOfWorld, worldOfPartition } from '../../durable/commit/partitions.js'
import { isLasting } from '../config/config.js'
import type { NodeCore } from '../node-core.js'

/**
 * Lets a server that has lost its data host the worlds of its predecessor. A world that was added at run time is in no option, and
 * the rights that the predecessor held there would otherwise stay out of reach.
 */
export class InheritedWorlds {
  private isSettled: boolean

  /** A directory that was retired has lost no data, and hosts what its options say. */
  constructor(
    private readonly core: NodeCore,
    wasRetired: boolean,
  ) {
    const { config, start } = core
    this.isSettled = wasRetired || !(isLasting(config) && start.hasNeverLoaded)
  }

  /** Called when the server is ready, and when it learns of a retirement under its name. */
  look(): void {
    const { config, readiness, view, worlds } = this.core
    const former = this.isSettled || !readiness.reached ? undefined : this.formerWorlds()
    if (!former) return
    this.isSettled = true
    // A world without another host has gone with the predecessor, and would begin anew here.
    const kept = former.filter((world) => view.hasOtherHost(partitionOfWorld(world)))
    for (const world of kept.filter((each) => !worlds.list().includes(each)))
      worlds.add(world, {}).then(
        () => config.logger.info({ world }, 'this server hosts a world of its predecessor'),
        (error: unknown) =>
          config.logger.warn({ world, error }, 'a world of the predecessor is not loaded yet'),
      )
  }

  /** Undefined while that is not known. A predecessor that has left by itself has handed its worlds over. */
  private formerWorlds(): readonly string[] | undefined {
    const { config, directory, retirements } = this.core
    const predecessor = directory.predecessor()
    if (predecessor?.departed === false) return predecessor.worlds
    const retirement = retirements.get(config.serverId)
    if (!retirement || retirement.phase === 'fenced') return undefined
    if (retirement.by === config.serverId) return []
    // The member cell goes when the retirement is over, which may be before this server is admitted.
    return (
      predecessor?.worlds ?? retirement.portions.flatMap(({ partition }) => worldOfPartition(partition) ?? [])
    )
  }
}
