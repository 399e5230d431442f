/**
 * The version vectors of a saved state.
 *
 * A server cannot know that its file is the last one that it wrote: the disk may be new or restored while its peers are away. If it
 * went on counting under its name, two states could get one version. Each run therefore counts under a random id of its own.
 *
 * Runs number their changes as a Lamport clock does, which shows which runs are the oldest, and a version drops those beyond
 * `MAX_RUNS`. A file from before 0.9.0 has a vector that counts under the server's name, which is compared and joined in the same way.
 */

import type { StateVersion } from './saved-state.js'

/** Most entries that any version of silo-mesh reads. */
export const MAX_VERSION_ENTRIES = 1_024
/** A file that has missed the changes of more runs counts as concurrent, and goes to the resolver. */
export const MAX_RUNS = 512
/** No server id begins with this. */
export const RUN_MARK = '~'

type Entry = [writer: string, number: number]

/** Whether a state of version `later` has all changes of one of version `earlier`. */
export function includesVersion(later: StateVersion, earlier: StateVersion): boolean {
  const lacking = Object.entries(earlier).filter(([writer, number]) => numberOf(later, writer) < number)
  if (lacking.length === 0) return true
  if (runsOf(later).length < MAX_RUNS) return false
  // Whoever has the last change has those before it, even if their runs have been dropped.
  const last = lastNumberOf(earlier)
  return lacking.every(([writer, number]) => isRun(writer) && number < last && numberOf(later, writer) === 0)
}

/** Returns the least version that includes both. */
export function joinVersions(first: StateVersion, second: StateVersion): StateVersion {
  const joined = new Map(Object.entries(first))
  for (const [writer, number] of Object.entries(second))
    joined.set(writer, Math.max(joined.get(writer) ?? 0, number))
  return Object.fromEntries(joined)
}

/** Drops the oldest runs beyond the limit. The last changes of the copies `inUse` stay, or those would seem concurrent for ever. */
export function boundVersion(version: StateVersion, inUse: readonly StateVersion[]): StateVersion {
  const entries = Object.entries(version)
  if (entries.length <= MAX_RUNS) return version
  const pinned = new Set([version, ...inUse].flatMap(lastRunsOf))
  const byWorth = (first: Entry, second: Entry) =>
    Number(pinned.has(second[0])) - Number(pinned.has(first[0])) || second[1] - first[1]
  const runs = runsOf(version).sort(byWorth).slice(0, MAX_RUNS)
  const servers = entries.filter(([writer]) => !isRun(writer)).sort(byWorth)
  return Object.fromEntries([...runs, ...servers].slice(0, MAX_VERSION_ENTRIES))
}

/** Gives the changes of one run their versions. */
export class VersionCounter {
  private last: Entry | undefined

  constructor(private readonly randomText: () => string) {}

  /** The version of a change on top of `version`. */
  next(version: StateVersion): StateVersion {
    const { last } = this
    // A number stands for all earlier ones of its run, so a change that lacks the previous one begins a new run.
    const run = last && numberOf(version, last[0]) === last[1] ? last[0] : RUN_MARK + this.randomText()
    const number = lastNumberOf(version) + 1
    this.last = [run, number]
    return { ...version, [run]: number }
  }
}

function isRun(writer: string): boolean {
  return writer.startsWith(RUN_MARK)
}

function numberOf(version: StateVersion, writer: string): number {
  return Object.hasOwn(version, writer) ? version[writer]! : 0
}

function runsOf(version: StateVersion): Entry[] {
  return Object.entries(version).filter(([writer]) => isRun(writer))
}

function lastNumberOf(version: StateVersion): number {
  return Math.max(0, ...runsOf(version).map(([, number]) => number))
}

function lastRunsOf(version: StateVersion): string[] {
  const last = lastNumberOf(version)
  return runsOf(version).flatMap(([run, number]) => (number === last ? run : []))
}
