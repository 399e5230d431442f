/** The vocabulary in which `gate.ts`, `long.ts` and `change.ts` say what they run. */
import type { Tool } from './tools.js'

export interface Step {
  readonly name: string
  /** A line for Bash, which runs in the root of the project, and is printed if it fails. */
  readonly command: string
  /** After this time the step counts as hung. It is several times what the step takes on idle cores. */
  readonly limitSeconds: number
  /** How the command is told where to leave its histories: by that option, or by that variable. */
  readonly evidence?: '--out' | 'TMPDIR'
  /** Whether the command is the test runner, whose assertions are counted. */
  readonly hasAssertions?: boolean
  /** Returns what is wrong with the output of a command that has exited with 0, if anything is. */
  readonly objection?: (output: string) => string | undefined
}

export interface Part {
  readonly name: string
  readonly needs: readonly Tool[]
  /** The steps run in order, except that those in an inner list run side by side. */
  readonly steps: readonly (Step | readonly Step[])[]
  /** Whether it runs beside the other parts at the lowest priority, on the CPU that they leave while they wait. */
  readonly isBackground?: boolean
  /** The part before it, if neither keeps two cores busy and so both may run side by side. */
  readonly beside?: string
}

export function step(name: string, limitSeconds: number, command: string): Step {
  return { name, limitSeconds, command }
}

export function tests(name: string, limitSeconds: number, words = ''): Step {
  const command = `npm test --silent -- --no-build ${words}`.trimEnd()
  return { name, limitSeconds, command, evidence: '--out', hasAssertions: true }
}

/** The newest Node.js needs a fifth less CPU for the simulator. The part `platforms` checks that its trace is the same. */
export function simulation(name: string, words: string): Step {
  const command = `"\${SILO_TEST_FAST_NODE:-node}" dist/scripts/sim.js ${words}`
  return { name: `simulator: ${name}`, limitSeconds: 3600, command, evidence: '--out' }
}

/** On a busy machine a scenario outlasts its seconds, until there is enough to judge. */
export function chaos(words: string, seed: number, { servers = 3, seconds = 5 } = {}): Step {
  const command = `npm run chaos --silent -- ${words} --servers ${servers} --seconds ${seconds} --seed ${seed} --json`
  return { name: `chaos: ${words}`, limitSeconds: 600, command, evidence: '--out' }
}

export function demo(words: string): Step {
  const command = `npm start --silent -- ${words} --keep --json`
  return { name: `demo: ${words}`, limitSeconds: 240, command, evidence: 'TMPDIR' }
}

export function play(game: string, clicks: number): Step {
  const command = `npm run play --silent -- --game ${game} --clicks ${clicks} --json`
  return { name: `play: ${game}`, limitSeconds: 900, command, evidence: 'TMPDIR' }
}

/** Runs the command under another version of Node.js, which the programs that it starts find first on the PATH. */
export function onNode(version: number, command: string): string {
  return `npx --yes --package=node@${version} -- ${command}`
}
