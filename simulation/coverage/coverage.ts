import { type CoveredGroup, EXPECTED, type NameIn } from './expected.js'

/** Group → name → how often it occurred. Names that never occurred are absent. */
export type CoverageCounts = { readonly [Group in CoveredGroup]: Readonly<Record<string, number>> }

/** How often messages, faults, branches of protocols and checks occurred. */
export class Coverage {
  /** By group, then by name: a run counts a million checks. */
  readonly #counts = new Map<string, Map<string, number>>()

  count<Group extends CoveredGroup>(group: Group, name: NameIn<Group>, times = 1): void {
    this.#add(group, name as string, times)
  }

  /** Adds what another run has counted. */
  add(counts: CoverageCounts): void {
    for (const [group, names] of Object.entries(counts))
      for (const [name, times] of Object.entries(names)) this.#add(group, name, times)
  }

  of(group: CoveredGroup, name: string): number {
    return this.#counts.get(group)?.get(name) ?? 0
  }

  /** Names that must occur and have not, as `group name`. */
  missing(): string[] {
    return rows().flatMap(({ expected, group, name }) =>
      expected === 'must occur' && this.of(group, name) === 0 ? [`${group} ${name}`] : [],
    )
  }

  toJSON(): CoverageCounts {
    const groups = Object.keys(EXPECTED) as CoveredGroup[]
    const countsOf = (group: CoveredGroup) =>
      Object.keys(EXPECTED[group])
        .map((name) => [name, this.of(group, name)] as const)
        .filter(([, times]) => times > 0)
    return Object.fromEntries(groups.map((group) => [group, Object.fromEntries(countsOf(group))])) as never
  }

  /** One line for each name. Names that need not occur have the reason in their line. */
  table(): string[] {
    return rows().map(({ expected, group, name }) => {
      const times = this.of(group, name)
      const note = expected !== 'must occur' ? expected : times === 0 ? 'MISSING' : ''
      return `${group.padEnd(7)} ${name.padEnd(24)} ${String(times).padStart(9)}  ${note}`.trimEnd()
    })
  }

  #add(group: string, name: string, times: number): void {
    let names = this.#counts.get(group)
    if (names === undefined) {
      names = new Map()
      this.#counts.set(group, names)
    }
    names.set(name, (names.get(name) ?? 0) + times)
  }
}

function rows() {
  return Object.entries(EXPECTED).flatMap(([group, names]) =>
    Object.entries(names).map(([name, expected]) => ({ group: group as CoveredGroup, name, expected })),
  )
}
