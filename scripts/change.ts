/**
 * Prints what `.ci/run --change` runs beside the quick suite, as the lines `tests`, `workloads` and `parts`.
 *
 *   node dist/scripts/change.js            for all that differs from main, whether committed or not
 *   node dist/scripts/change.js HEAD~3     for all that differs from that revision
 */
import { execFileSync } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { posix } from 'node:path'
import { MUTANTS } from '../src/simulation/mutants/all.js'
import { KEEPER_VARIANTS } from '../src/simulation/run/with-keepers.js'
import { PACK_VARIANTS } from '../src/simulation/run/with-packs.js'
import { WORKLOADS } from '../src/simulation/workloads/all.js'
import { select } from './change/select.js'

const changed = changedSince(process.argv[2] ?? 'main')
const { tests, workloads } = select(changed, {
  tests: new Map(testFiles().map((test) => [test, importsOf(test)])),
  slowTests: linesOf(process.execPath, 'scripts/test.mjs', '--slow', '--list'),
  invariants: readFileSync('docs/internals/invariants.md', 'utf8'),
  workloads: new Set([...WORKLOADS.keys(), ...KEEPER_VARIANTS.keys(), ...PACK_VARIANTS.keys()]),
  mutants: MUTANTS,
})
console.log(`tests ${tests.join(' ')}`)
console.log(`workloads ${workloads.join(' ')}`)
console.log(`parts ${changed.some((file) => file.startsWith('integrations/java/')) ? 'java' : ''}`)

function changedSince(revision: string): string[] {
  try {
    return [
      ...linesOf('git', 'diff', '--name-only', '--no-renames', '--merge-base', revision, '--'),
      ...linesOf('git', 'ls-files', '--others', '--exclude-standard'),
    ]
  } catch {
    console.error(`git cannot compare with ${revision}; name the revision on which the change is based`)
    return process.exit(64)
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
