/** Everything that the gate leaves out. It runs every night, and before a release. */
import { COVERING, FRESH } from './seeds.js'
import { chaos, demo, onNode, type Part, play, type Step, simulation, step, tests } from './steps.js'
import { OTHER_NODES, TOOLS_OF_SLOW_TESTS } from './tools.js'

export const PART_MINUTES = 20

/** The one seed gives those of the property tests, of the simulator and of the scenarios. */
export function longRun(seed: number): readonly Part[] {
  return [
    {
      name: 'servers',
      needs: TOOLS_OF_SLOW_TESTS,
      steps: [tests('private databases, commands and processes', 3000, `--servers --seed ${seed}`)],
    },
    {
      name: 'histories',
      needs: TOOLS_OF_SLOW_TESTS,
      steps: [tests('long histories, large states and benchmarks', 3000, `--histories --seed ${seed}`)],
    },
    {
      name: 'seeds',
      needs: ['fastNode'],
      steps: [
        tests("the gate's property tests", 1200, `--properties --seed ${seed}`),
        simulation('fresh seeds', `${FRESH.join(' ')} --drawn-from ${seed}`),
        simulation('seeds that once failed', '--past'),
        step("the manual's recipes", 1200, `node dist/test/docs/play-games.js --seeds 160 --seed ${seed}`),
        step(
          'fresh histories of rights',
          600,
          `node dist/scripts/explore.js --histories 5000 --seed ${seed}`,
        ),
      ],
    },
    {
      name: 'coverage',
      needs: ['fastNode'],
      steps: [
        simulation(
          'every fault, message, event and public call occurs',
          `${COVERING.join(' ')} --require-coverage --require-calls`,
        ),
      ],
    },
    {
      name: 'mutants',
      needs: ['fastNode'],
      steps: [simulation('every deliberate defect is caught', '--mutants')],
    },
    {
      name: 'chaos',
      needs: [],
      steps: [
        demo(`--backend redis --seconds 8 --seed ${seed}`),
        chaos('halves frozen-leader power-off backups', seed),
        chaos('hub-kills', seed, { servers: 4, seconds: 8 }),
        chaos('disposable-servers --old-vaults 1000', seed, { servers: 2 }),
        chaos('backups --saves postgres', seed),
        chaos('backups --saves mariadb', seed),
        // These mostly wait for timeouts to pass.
        [chaos('lost-containers', seed), chaos('read-only-store --saves mariadb', seed)],
        [
          chaos('stalled-game prompt-restart full-keeper lost-store', seed),
          chaos('silent-store slow-store --saves postgres', seed),
        ],
      ],
    },
    {
      name: 'plays',
      needs: ['java', 'luanti', 'mysql'],
      // Each play first builds its integration, which checks the plugin's types, and runs the Minestom module's tests.
      steps: [play('minecraft', 40), play('minestom', 40), [play('java', 20), play('luanti', 20)]],
    },
    {
      name: 'versions',
      needs: ['java', 'mysql'],
      steps: [
        [
          tests('the oldest and newest drivers', 1800, 'test/package/drivers.test.ts'),
          tests('mixed meshes with the latest release', 1800, 'test/released/mixed.test.ts'),
        ],
      ],
    },
    {
      name: 'platforms',
      needs: ['openssl', 'wine'],
      steps: [
        tests('the installed package on Bun, Deno, Yarn and Wine', 2400, 'test/package/platforms.test.ts'),
        tests(
          'the installed package from CommonJS and ES modules',
          900,
          'test/package/module-systems.test.ts',
        ),
        ...OTHER_NODES.flatMap((version) => stepsOnNode(version, seed)),
      ],
    },
  ]
}

/** The platform tests call the APIs of Node.js directly. For everything else, an equal trace shows equal behaviour. */
function stepsOnNode(version: number, seed: number): Step[] {
  const platform = tests(`platform tests on Node.js ${version}`, 600, `--platform --seed ${seed}`)
  const simulate = 'node dist/scripts/sim.js --seed 7 --json'
  return [
    { ...platform, command: onNode(version, platform.command) },
    {
      ...step(`the same trace on Node.js ${version}`, 240, `${simulate} && ${onNode(version, simulate)}`),
      objection: objectionToTraces,
    },
  ]
}

export function objectionToTraces(output: string): string | undefined {
  const [own, other] = output.match(/"trace_hash":"[0-9a-f]+"/g) ?? []
  return own !== undefined && own === other ? undefined : 'the two traces differ'
}
