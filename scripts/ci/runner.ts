import { type ChildProcess, spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, openSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { grouped } from '../../src/base/util/grouped.js'
import { shellWord } from '../../src/base/util/shell-word.js'
import { judge } from './judge.js'
import type { Part, Step } from './steps.js'

const SHOWN_LINES = 60
const SHOWN_COLUMNS = 400

export interface RunnerOptions {
  /** Each step gets a folder in this one, which remains only if the step fails. */
  readonly folder: string
  readonly variables: Readonly<Record<string, string>>
  readonly say: (text: string) => void
}

/** Runs steps and counts their results. A failure stops nothing, so that one run shows all that is wrong. */
export class Runner {
  passed = 0
  failed = 0
  /** For each failed step, what went wrong, where its evidence is, and how to repeat it. */
  readonly failures: string[] = []
  readonly secondsByPart = new Map<string, number>()
  readonly #running = new Set<ChildProcess>()
  #stepsBegun = 0

  constructor(private readonly options: RunnerOptions) {}

  async run(parts: readonly Part[]): Promise<void> {
    const inOrder = async (some: readonly Part[]) => {
      for (const together of grouped(some, ({ beside, name }) => beside ?? name).values())
        await Promise.all(together.map((part) => this.#runPart(part)))
    }
    await Promise.all([
      inOrder(parts.filter((part) => part.isBackground)),
      inOrder(parts.filter((part) => !part.isBackground)),
    ])
  }

  /** `timeout` has made a process group of each step, and passes the signal on to all of it. */
  kill(): void {
    for (const child of this.#running) child.kill('SIGTERM')
  }

  async #runPart(part: Part): Promise<void> {
    const beganMs = performance.now()
    for (const steps of part.steps) await Promise.all([steps].flat().map((step) => this.#runStep(step, part)))
    this.secondsByPart.set(part.name, secondsSince(beganMs))
  }

  async #runStep(step: Step, part: Part): Promise<void> {
    const { say } = this.options
    const beganMs = performance.now()
    const folder = join(this.options.folder, `${++this.#stepsBegun}-${part.name}`)
    const { ending, output } = await this.#execute(step, part, folder)
    const { failed, passed, problem } = judge(step, ending, output)
    this.passed += passed
    this.failed += failed
    const cpu = /^took .*(, [\d.]+ s of CPU)$/m.exec(output)?.[1] ?? ''
    const cost = `${secondsSince(beganMs)} s${cpu}`
    if (problem === undefined) {
      say(`ok      ${step.name} (${cost})`)
      rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
      return
    }
    const failure = [
      `FAILED  ${step.name} (${problem}, ${cost})`,
      `output and histories: ${folder}`,
      ...repeatsOf(step, output),
    ].join('\n        ')
    this.failures.push(failure)
    say(`${failure}\n${excerptOf(output)}`)
  }

  /** The output goes straight to a file, where it can be followed, and where no orphan can hold a pipe open. */
  async #execute(
    step: Step,
    part: Part,
    folder: string,
  ): Promise<{ ending: number | string; output: string }> {
    mkdirSync(folder)
    const log = join(folder, 'output.log')
    const file = openSync(log, 'a')
    const command = step.evidence === '--out' ? `${step.command} --out ${shellWord(folder)}` : step.command
    const priority = part.isBackground ? ['nice', '-n', '19'] : []
    const child = spawn(
      'timeout',
      ['--kill-after=10', String(step.limitSeconds), ...priority, 'bash', '-c', command],
      {
        env: {
          ...process.env,
          ...this.options.variables,
          ...(step.evidence === 'TMPDIR' && { TMPDIR: folder }),
        },
        stdio: ['ignore', file, file],
      },
    )
    closeSync(file)
    this.#running.add(child)
    const [code, signal] = await once(child, 'exit')
    this.#running.delete(child)
    return { ending: code ?? signal, output: readFileSync(log, 'utf8') }
  }
}

/** The test runner and the simulator name the files or seeds that failed, which repeat sooner than the whole step. */
function repeatsOf(step: Step, output: string): string[] {
  return [...(output.match(/^repeat: .*$/gm) ?? []), `repeat the step: ${step.command}`]
}

/** Lines of progress and of success would push a failure out of sight, but the last says what was still running. */
function excerptOf(output: string): string {
  return output
    .trimEnd()
    .split('\n')
    .filter((line, index, all) => index === all.length - 1 || !/^(\.\.\.|ok) /.test(line))
    .slice(-SHOWN_LINES)
    .map((line) => `        | ${line.slice(0, SHOWN_COLUMNS)}`)
    .join('\n')
}

function secondsSince(beganMs: number): number {
  return Math.round((performance.now() - beganMs) / 1000)
}
