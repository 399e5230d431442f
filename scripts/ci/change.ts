/** What `.ci/run --change` runs: the linters, the quick suite, and the slower checks that the changed files concern. */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { MUTANTS } from '../../simulation/mutants/all.js'
import { KEEPER_VARIANTS } from '../../simulation/run/with-keepers.js'
import { PACK_VARIANTS } from '../../simulation/run/with-packs.js'
import { WORKLOADS } from '../../simulation/workloads/all.js'
import { JAVA, LINTERS, QUICK_TESTS } from './gate.js'
import { select } from './select.js'
import { type Part, simulation, tests } from './steps.js'
import { TOOLS_OF_SLOW_TESTS } from './tools.js'

const SEEDS_PER_WORKLOAD = 2

/** Covers all that differs from the revision, whether it is committed or not. */
export function partsOfChange(revision: string): Part[] {
  const changed = changedSince(revision)
  const { tests: files, workloads } = select(changed, {
    tests: new Map(testFiles().map((test) => [test, importsOf(test)])),
    slowTests: linesOf(process.execPath, 'scripts/test.mjs', '--slow', '--list'),
    invariants: readFileSync('docs/internals/invariants.md', 'utf8'),
    workloads: new Set([...WORKLOADS.keys(), ...KEEPER_VARIANTS.keys(), ...PACK_VARIANTS.keys()]),
    mutants: MUTANTS,
  })
  const parts: Part[] = [{ name: 'quick', needs: ['luacheck', 'openssl'], steps: [...LINTERS, QUICK_TESTS] }]
  if (files.length > 0) {
    const steps = [tests(`${files.length} files of slow tests`, 2400, files.join(' '))]
    parts.push({ name: 'slow', needs: TOOLS_OF_SLOW_TESTS, steps })
  }
  if (changed.some((file) => file.startsWith('integrations/java/'))) parts.push(JAVA)
  if (workloads.length > 0) {
    const plan = workloads.map((workload) => `${workload}:${SEEDS_PER_WORKLOAD}`).join(' ')
    parts.push({
      name: 'simulator',
      needs: ['fastNode'],
      steps: [simulation(plan, plan)],
      isBackground: true,
    })
  }
  return parts
}

function changedSince(revision: string): string[] {
  try {
    return [
      ...linesOf('git', 'diff', '--name-only', '--no-renames', '--merge-base', revision, '--'),
      ...linesOf('git', 'ls-files', '--others', '--exclude-standard'),
    ]
  } catch (cause) {
    throw new Error(`git cannot compare with ${revision}; name the revision on which the change is based`, {
      cause,
    })
  }
}

function testFiles(): string[] {
  return readdirSync('test', { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.test.ts'))
    .map((name) => `test/${name.replaceAll('\\', '/')}`)
}

function importsOf(file: string): string[] {
  return [...readFileSync(file, 'utf8').matchAll(/ from '(\.[^']*)\.js'/g)].map(([, path]) =>
    posix.join(posix.dirname(file), `${path}.ts`),
  )
}

function linesOf(program: string, ...words: string[]): string[] {
  return execFileSync(program, words, { encoding: 'utf8' }).split('\n').filter(Boolean)
}
