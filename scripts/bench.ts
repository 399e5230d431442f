/**
 * Benchmarks in comparison with the system that an owner of game servers would run instead, in the same run.
 *
 *   npm run bench -- local                    one of them, see the list below
 *   npm run bench -- sync --json              last stdout line is one JSON object
 *   npm run bench -- propagation --seconds 20 how long to go on measuring; setting up comes on top
 *
 * Exit code 0, 1 when a benchmark failed, 64 for wrong usage. A peer whose binary is not found is skipped:
 * its fields are null.
 */
import { parseArgs } from 'node:util'
import { BENCHMARKS } from './bench/all.js'
import { type BenchmarkContext, UsageError } from './bench/benchmark.js'
import { Report } from './bench/report.js'
import { Workplace } from './bench/workplace.js'

const { name, json, seconds, flags } = readArguments()
const benchmark = BENCHMARKS.get(name)
if (!benchmark) usage(name === '' ? 'name a benchmark' : `unknown benchmark ${name}`)

const report = new Report(json)
const workplace = await Workplace.create()
try {
  const result = await benchmark.run({
    report,
    workplace,
    flags,
    seconds: seconds ?? benchmark.defaultSeconds,
  })
  if (json) console.log(JSON.stringify(result))
} catch (error) {
  console.error(error instanceof UsageError ? error.message : error)
  process.exitCode = error instanceof UsageError ? 64 : 1
} finally {
  await workplace.close()
}

function readArguments(): {
  name: string
  json: boolean
  seconds: number | undefined
  flags: BenchmarkContext['flags']
} {
  const ownFlags = process.argv.flatMap((word) => Object.keys(BENCHMARKS.get(word)?.flags ?? {}))
  try {
    const { values, positionals } = parseArgs({
      allowPositionals: true,
      options: {
        ...Object.fromEntries(ownFlags.map((flag) => [flag, { type: 'string' } as const])),
        json: { type: 'boolean', default: false },
        seconds: { type: 'string' },
      },
    })
    if (positionals.length > 1) usage('one benchmark at a time: they would disturb each other')
    const { json, seconds, ...flags } = values
    const limit = seconds === undefined ? undefined : Number(seconds)
    if (limit !== undefined && !(limit > 0 && limit <= 3600)) usage('--seconds: a number up to 3600')
    return { name: positionals[0] ?? '', json, seconds: limit, flags }
  } catch (error) {
    return usage((error as Error).message)
  }
}

function usage(problem: string): never {
  const known = [...BENCHMARKS].flatMap(([key, { description, flags = {} }]) => [
    `  ${key.padEnd(12)} ${description}`,
    ...Object.entries(flags).map(([flag, help]) => `    --${flag.padEnd(8)} ${help}`),
  ])
  console.error(`${problem}\nusage: npm run bench -- <benchmark> [--json] [--seconds N]\n${known.join('\n')}`)
  process.exit(64)
}
