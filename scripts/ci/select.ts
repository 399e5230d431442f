/** Chooses the slow tests and the simulator's workloads that guard a set of changed files. */
import { posix } from 'node:path'

/** All paths are relative to the root of the repository, with forward slashes. */
export interface Project {
  /** Every test file, with the files that it imports. */
  readonly tests: ReadonlyMap<string, readonly string[]>
  readonly slowTests: readonly string[]
  /** The text of `docs/internals/invariants.md`. */
  readonly invariants: string
  readonly workloads: ReadonlySet<string>
  readonly mutants: readonly {
    readonly name: string
    readonly invariant: string
    readonly workload?: string
  }[]
}

export interface Selection {
  readonly tests: readonly string[]
  readonly workloads: readonly string[]
}

/** Runs for every change of the product, since the invariants name only some of its files. */
const GENERAL_WORKLOAD = 'everything'
/** Catches the mutants that name no workload. */
const MUTANTS_WORKLOAD = 'mixed'

export function select(changed: readonly string[], project: Project): Selection {
  const tests = new Set(changed.flatMap((file) => testsOf(file, project)))
  const workloads = new Set(changed.flatMap((file) => workloadsOf(file, project)))
  return { tests: project.slowTests.filter((test) => tests.has(test)), workloads: [...workloads].sort() }
}

/** A file is guarded by the tests of the nearest folder that mirrors its own, and by those that import it. */
function testsOf(file: string, { tests }: Project): string[] {
  if (file.endsWith('.test.ts')) return [file]
  const all = [...tests.keys()]
  const mirrored = file
    .replace(/^src\//, 'test/')
    .replace(/^(scripts|simulation)\//, 'test/$1/')
    .replace(/^docs\/examples\//, 'test/docs/')
  // The cores of a protocol are also tested through its driver, one folder further up.
  const folders = foldersOf(mirrored.replace('/core/', '/'))
  const neighbours = firstFilled(folders, (folder) => all.filter((test) => test.startsWith(folder)))
  // Nearly every test imports the entry points and the shared helpers, which lie in no folder of their own.
  const importers = folders.length > 0 ? all.filter((test) => tests.get(test)?.includes(file)) : []
  return [...neighbours, ...importers]
}

/** Takes the invariants that name the file, or else those that name a file of the nearest folder. */
function workloadsOf(file: string, { invariants, mutants, workloads }: Project): string[] {
  if (!/^(src|simulation)\//.test(file)) return []
  const rows = invariants.split('\n').filter((line) => line.startsWith('|'))
  const namesBeside = (place: string) =>
    rows
      .map((row) => [...row.matchAll(/(?<=^\| )[\w-]+|`([^`]+)`/g)].map(([id, name]) => name ?? id))
      .filter((names) => names.some((name) => name.startsWith(place.replace(/^src\//, ''))))
      .flat()
  const known = (names: readonly string[]) => [
    ...names.filter((name) => workloads.has(name)),
    ...mutants
      .filter(({ invariant, name }) => names.includes(invariant) || names.includes(name))
      .map(({ workload = MUTANTS_WORKLOAD }) => workload),
  ]
  const guards = firstFilled([file, ...foldersOf(file)], (place) => known(namesBeside(place)))
  const own = file.startsWith('simulation/') ? known([posix.basename(file, '.ts')]) : []
  return [GENERAL_WORKLOAD, ...guards, ...own]
}

/** For `src/a/b/c.ts`, these are `src/a/b/` and `src/a/`. */
function foldersOf(file: string): string[] {
  const folder = posix.dirname(file)
  return folder.includes('/') ? [`${folder}/`, ...foldersOf(folder)] : []
}

function firstFilled(places: readonly string[], find: (place: string) => string[]): string[] {
  return places.map(find).find((found) => found.length > 0) ?? []
}
