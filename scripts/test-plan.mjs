/**
 * Which suite each test file belongs to, and how the files are divided among processes. Names are relative to `test/` and
 * have no `.test.ts`. A name that ends with `/` stands for a whole folder.
 */

/**
 * `npm run test:slow` runs these files, and `npm test` runs all others. `npm test` covers every folder within 200 s
 * of CPU, so a file belongs here if it starts servers or takes more than about two seconds.
 */
export const SLOW = [
  // Conformance on real services and on a lossy network, which mostly waits.
  'backends/driver/message-network',
  'backends/nats/nats-backend',
  'backends/redis/redis-backend',
  'backends/sql/earlier-saves',
  'backends/sql/mariadb',
  'backends/sql/postgres',
  'backends/sql/postgres-order',
  'backends/sql/save-store',
  'backends/sql/save-store-faults',
  'backends/sql/store-identity',
  // Private database servers, their restarts and clusters.
  'backends/moving',
  'backends/nats/cluster',
  'backends/nats/restarts',
  'backends/redis/cluster',
  'backends/redis/edits',
  'backends/redis/failover',
  'backends/redis/news',
  'backends/redis/places',
  'backends/redis/refusals',
  'backends/redis/restarts',
  'backends/sql/edits',
  'backends/sql/mariadb-restarts',
  'backends/sql/postgres-restarts',
  'backends/sql/save-store-waits',
  'backends/sql/shared-servers',
  'backends/sql/sqlite',
  'node/config/backend-settings',
  // Real processes: the command line, killed servers and the examples of the manual.
  'cli/',
  'docs/examples',
  'docs/production',
  'durable/journal/real-disk',
  'game-api/clients',
  'game-api/jar',
  'platform/odd-file-systems',
  'process/',
  'server/processes',
  // Long random histories, large states, and virtual meshes with a kill at each step.
  'admin/supply',
  'backends/memory/conformance',
  'backends/memory/nodes',
  'backends/memory/rows',
  'backends/memory/strong-keys',
  'base/codec/wire',
  'base/model/items/round-trip',
  'chaos/build',
  'chaos/judge/judge',
  'consensus/home/moves',
  'consensus/raft/admission',
  'consensus/raft/randomized',
  'consensus/registry/anchor-search',
  'consensus/registry/ownership',
  'durable/checkpoints/checkpoint-log',
  'durable/commit/joined-generations',
  'durable/commit/snapshot-after-restart',
  'durable/commit/unnumbered-buffer',
  'durable/dormant/copy',
  'durable/dormant/faults',
  'durable/dormant/other-features',
  'durable/dormant/sleeping',
  'durable/dormant/stack',
  'durable/journal/journal',
  'items/hold/hold',
  'items/hold/lent-open',
  'game-api/event-feed',
  'game-api/requests',
  'game-api/sessions',
  'game-files/sync-aware-persistence',
  'items/keepers/keepers',
  'items/saves/failing-store',
  'items/saves/freed-ids',
  'items/saves/handover',
  'items/saves/odd-inventories',
  'items/saves/other-features',
  'items/saves/restored-store',
  'items/saves/session',
  'items/saves/standby',
  'items/saves/tied-state',
  'items/withdrawals/core/settlement',
  'layout/bundle',
  'layout/closure',
  'mesh/gossip/core/catch-ups',
  'mesh/gossip/core/history',
  'mesh/gossip/core/replicator',
  'mesh/gossip/failure-detection',
  'mesh/link/frame',
  'mesh/link/open-link',
  'mesh/membership/departed-names',
  'mesh/trust/rotation',
  'node/audit',
  'node/checkpoints',
  'node/container-transfers',
  'node/copies',
  'node/events',
  'node/forgetting',
  'node/freeing',
  'node/join-traffic',
  'node/lapsed-reports',
  'node/large-batches',
  'node/ledger-copies',
  'node/ledger-search',
  'node/locks-order-writes',
  'node/mesh-node',
  'node/operation-ids',
  'node/players/restore',
  'node/other-identity',
  'node/provider/sync-config',
  'node/disposable',
  'node/many-retirements',
  'node/retire',
  'node/lost-worlds',
  'node/standing-report',
  'node/stopped-members',
  'node/week',
  'node/retries',
  'node/rights-follow-demand',
  'node/rights-order',
  'node/rollback',
  'node/rollback-plans',
  'node/strong',
  'node/tiers',
  'node/two-groups',
  'node/watched-storages',
  'node/withdrawals',
  'node/world-transfers',
  'node/worlds',
  'platform/hyperdht-swarm',
  'platform/real-network',
  'simulation/coverage',
  'simulation/restored-members',
  'state/gc/cell-gc',
  'state/gc/fold-writer',
  'state/gc/freeing-model',
  'state/gc/retired-fold',
  'state/partition/large-batches',
  'state/partition/partition',
  'state/table/operation-log',
  'state/table/shrinking',
  'testing/backend-conformance',
  'virtual/network',
  // A browser.
  'chaos/page',
  // Benchmarks.
  'scripts/bench',
  'scripts/busy-counts',
  // Whole simulations, including the seeds that once failed.
  'simulation/regressions',
  'simulation/simulate',
]

/** These files are quick, although their folder is listed as slow. */
export const QUICK = ['cli/moment']

/**
 * These files are in neither suite. `npm run package-checks` runs the first folder, which installs the packed project and
 * other versions of its drivers. `npm run test:released` runs the second, which builds earlier releases from the git history.
 */
export const PACKAGE = ['package/', 'released/']

/** `--core` selects the tests whose result may depend on the version of Node.js. */
export const CORE = [
  'base/',
  'state/',
  'consensus/',
  'durable/',
  'mesh/',
  'items/',
  'platform/',
  'virtual/',
  'node/',
]

/** `--platform` selects the tests that call the APIs of Node.js directly. */
export const PLATFORM = ['base/', 'platform/']

/**
 * The slow tests of these folders mostly compute, for which the newest Node.js needs a third less CPU than the oldest.
 * Their quick tests always run on the Node.js that started the runner.
 */
export const COMPUTING = ['node', 'state', 'consensus', 'items', 'mesh', 'simulation']

/** These files do not share the process of their folder, because they wait for a long time or replace modules. */
export const OWN_PROCESS = [
  'cli/swarm',
  'backends/nats/cluster',
  'backends/sql/sqlite',
  'backends/sql/edits',
  'backends/redis/missing-package',
  'platform/odd-file-systems',
  'backends/driver/message-network',
]

/** The files of these folders take long, so the slow suite divides them among this many processes. */
export const PROCESSES = { node: 2, items: 2, cli: 2, backends: 4 }

/** The files of these folders take less time than starting a process, so they share the process of another folder. */
export const SHARED_WITH = {
  admin: 'docs',
  scripts: 'chaos',
  terminal: 'base',
  audit: 'items',
  virtual: 'base',
  testing: 'game-files',
}

/** These folders take longest and start first, after OWN_PROCESS, so that no core is left idle at the end. */
export const FIRST = [
  'backends',
  'cli',
  'simulation',
  'process',
  'node',
  'mesh',
  'state',
  'consensus',
  'items',
  'docs',
  'durable',
]
