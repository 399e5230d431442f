/** What every change must pass. All of its seeds are fixed, so a change never fails for a history that it did not cause. */
import { FIRST_OF_EACH } from './seeds.js'
import { chaos, demo, type Part, type Step, simulation, step, tests } from './steps.js'
import { TOOLS_OF_SLOW_TESTS } from './tools.js'

export const GATE_MINUTES = 25
const SEED = 1

export const LINTERS: readonly Step[] = [
  step('lint: Biome', 180, 'npx biome check .'),
  step('lint: Knip', 180, 'npx knip'),
  step('lint: luacheck', 60, '(cd integrations/luanti && luacheck --quiet --no-color .)'),
]

export const QUICK_TESTS = tests('quick tests', 900)

/** These JVMs end too soon for the optimising compiler to pay. */
const QUICK_JVM = '-XX:TieredStopAtLevel=1'

export const JAVA: Part = {
  name: 'java',
  beside: 'released',
  needs: ['java', 'mysql'],
  steps: [
    step(
      'Java client',
      600,
      `MAVEN_OPTS="\${MAVEN_OPTS:-${QUICK_JVM}}" mvn --batch-mode --quiet --file integrations/java verify -DargLine=${QUICK_JVM}`,
    ),
  ],
}

/** Each of the two tools would otherwise build and pack the package again. */
const CHECK_PACKED = [
  'packed=$(mktemp -d)',
  'npm pack --silent --ignore-scripts --pack-destination "$packed"',
  'npx publint --strict "$packed"/*.tgz',
  // The declarations for `require` are CommonJS on purpose (scripts/shipped-types.mjs), and package.test.ts compiles a game with them.
  'npx attw "$packed"/*.tgz --profile esm-only --ignore-rules false-cjs',
].join(' && ')

export const GATE: readonly Part[] = [
  {
    name: 'lint',
    needs: ['luacheck'],
    steps: LINTERS,
  },
  {
    name: 'package',
    beside: 'lint',
    needs: [],
    steps: [
      { ...step('package: publint, and its types', 400, CHECK_PACKED), evidence: 'TMPDIR' },
      step(
        'package: imports itself by its name',
        60,
        `node --input-type=module -e 'import { MeshNode } from "silo-mesh"; assert(MeshNode.start)'`,
      ),
      step('package: --help', 60, 'node bin/silo-mesh.js --help'),
      tests('package: installed and used', 900, 'test/package/package.test.ts'),
    ],
  },
  {
    name: 'tests',
    needs: TOOLS_OF_SLOW_TESTS,
    steps: [QUICK_TESTS, tests('slow tests of the gate', 2400, '--gate')],
  },
  {
    name: 'released',
    needs: ['java', 'mysql'],
    steps: [tests('the data of every release', 1200, 'test/released/released.test.ts')],
  },
  JAVA,
  {
    name: 'chaos',
    needs: [],
    steps: [{ ...demo(`--seed ${SEED}`), objection: objectionToDemo }, chaos('halves', SEED)],
  },
  {
    name: 'simulator',
    needs: ['fastNode'],
    steps: [simulation('the first seed of each workload', FIRST_OF_EACH.join(' '))],
    isBackground: true,
  },
  {
    name: 'reference',
    needs: [],
    steps: [step('API reference without a warning', 3600, 'npm run docs --silent')],
    isBackground: true,
  },
]

/** The demo judges itself, and this is the second opinion that its figures justify the exit code. */
export function objectionToDemo(output: string): string | undefined {
  const figures = JSON.parse(output.match(/^\{.*\}$/gm)?.at(-1) ?? '{}')
  if (figures.converged !== true || figures.lost !== 0 || figures.duplicated !== 0)
    return 'the servers did not converge on an exact count'
  if (!(figures.acknowledged > 0 && figures.take_overs >= 1 && figures.switches >= 10))
    return 'too few players changed servers or outlived the crash'
  return undefined
}
