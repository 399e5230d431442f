/** The program behind `.ci/run`, which has built it. `ci/gate.ts` and `ci/long.ts` say what runs. */
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { availableParallelism, constants, tmpdir } from 'node:os'
import { join } from 'node:path'
import { shellWord } from '../src/base/util/shell-word.js'
import { GATE_MINUTES } from './ci/gate.js'
import { PART_MINUTES } from './ci/long.js'
import { type Request, readRequest, USAGE } from './ci/request.js'
import { Runner } from './ci/runner.js'
import { step } from './ci/steps.js'
import { installationOf } from './ci/tools.js'

const request = await readRequest(process.argv.slice(2)).catch((error: Error) => {
  console.error(`${error.message}\n${USAGE}`)
  return process.exit(64)
})
if (request.wants === 'help') console.log(USAGE)
else if (request.wants === 'list') list(request)
else await run(request)

function list({ parts }: Request): void {
  for (const { name, steps } of parts)
    console.log([`# ${name}`, ...steps.flat().map(({ command }) => command)].join('\n'))
}

async function run({ parts, seed }: Request): Promise<void> {
  const folder = mkdtempSync(join(tmpdir(), 'silo-mesh-ci.'))
  // Under root, private database servers run as their own users.
  chmodSync(folder, 0o711)
  const { commands, variables } = installationOf(parts.flatMap(({ needs }) => needs))
  const runner = new Runner({ folder, variables, say: console.log })
  process.on('exit', () => runner.kill())
  for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP'] as const)
    process.on(signal, () => process.exit(128 + constants.signals[signal]))

  console.log(
    `Node.js ${process.version} on ${availableParallelism()} cores; running steps write to ${folder}`,
  )
  if (seed !== undefined) console.log(`the seed of this long run is ${seed}`)
  const installs = [...commands].map(([name, command]) => step(`install ${name}`, 900, command))
  await runner.run([{ name: 'install', needs: [], steps: installs }])
  await runner.run(parts)

  printTimes(runner, seed !== undefined)
  if (runner.failures.length === 0) rmSync(folder, { recursive: true, force: true })
  else {
    console.log(`\n${runner.failures.join('\n')}`)
    const assignments = Object.entries(variables).map(([name, value]) => `${name}=${shellWord(value)}`)
    if (assignments.length > 0) console.log(`before you repeat a step: export ${assignments.join(' ')}`)
  }
  console.log(`${runner.passed} passed, ${runner.failed} failed`)
  process.exitCode = runner.failed === 0 ? 0 : 1
}

/** An exceeded budget is reported but fails nothing, because a busy machine is no fault of the change. */
function printTimes({ secondsByPart }: Runner, isLong: boolean): void {
  const buildSeconds = Number(process.env.SILO_TEST_BUILD_SECONDS ?? 0)
  const print = (name: string, seconds: number, budgetMinutes: number) => {
    const excess =
      seconds > budgetMinutes * 60 ? `, which is over the budget of ${budgetMinutes} minutes` : ''
    console.log(`${String(seconds).padStart(7)} s  ${name}${excess}`)
  }
  console.log('\ntime by part:')
  print('build', buildSeconds, Infinity)
  for (const [name, seconds] of secondsByPart) print(name, seconds, isLong ? PART_MINUTES : Infinity)
  print('in all', buildSeconds + Math.round(process.uptime()), isLong ? Infinity : GATE_MINUTES)
}
