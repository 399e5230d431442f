/**
 * Which suite each test file belongs to, and how the files are divided among processes. Names are relative to `test/` and
 * have no `.test.ts`. A name that ends with `/` stands for a whole folder.
 */

/**
 * `npm run test:slow` runs these files, and `npm test` runs all others. `npm test` should take about three minutes on two
 * quiet cores, so a file belongs here if it starts servers or takes more than about ten seconds.
 */
export const SLOW = [
  // Conformance on real services and on a lossy network, which mostly waits.
  'backends/driver/message-network',
  'backends/nats/nats-backend',
  'backends/redis/redis-backend',
  'backends/sql/mariadb',
  'backends/sql/postgres',
  'backends/sql/postgres-order',
  'backends/sql/save-store',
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
  'backends/sql/shared-servers',
  'backends/sql/sqlite',
  'node/config/backend-settings',
  // Real processes: the command line, killed servers and the examples of the manual.
  'cli/',
  'docs/examples',
  'durable/journal/real-disk',
  'game-api/clients',
  'game-api/jar',
  'platform/odd-file-systems',
  'process/',
  // Many virtual meshes, with a kill at each step.
  'node/rollback',
  // A browser.
  'chaos/page',
  // Benchmarks.
  'scripts/bench',
  // Whole simulations, including the seeds that once failed.
  'simulation/regressions',
  'simulation/simulate',
]

/**
 * These files are in neither suite. `npm run package-checks` runs the first folder, which packs the project and installs
 * it. `npm run test:released` runs the second, which builds earlier releases from the git history.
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

/** The files of these folders take long, so they are divided among this many processes. */
export const PROCESSES = { node: 2, cli: 2, backends: 4 }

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
