import type { RunOptions } from './options.js'

/** The world of the workloads `repeated-ids` and `requests`. */
const IDS_WORLD = 'nether'

/**
 * Every third server does not host the world, so that a message between two hosts can take a way that their writes
 * cannot. No operator writes off a conflict, which would change the number of items.
 */
export function forIds(options: RunOptions): RunOptions {
  return {
    ...options,
    places: [
      { storage: 'vault', world: undefined },
      { storage: 'mine', world: IDS_WORLD },
    ],
    worlds: options.names.map((_, server) => (server % 3 === 2 ? [] : [IDS_WORLD])),
    resolvers: options.names.map(() => 'lower-id'),
  }
}
