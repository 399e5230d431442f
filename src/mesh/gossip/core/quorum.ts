/**
 * How far a new server has been admitted to the majorities of `QUORUM` (docs/internals/replication.md).
 *
 * - 'loading': it could acknowledge a new write only after all older ones, so no write waits for it.
 * - 'announced': it has loaded, but may lack writes that reached the level meanwhile.
 * - 'admitted': it has caught up with a majority of the servers that were admitted before it.
 */
export type Admission = (typeof ADMISSIONS)[number]

export const ADMISSIONS = ['loading', 'announced', 'admitted'] as const

/** A number of servers in each state of admission. */
type Tally = Record<Admission, number>

/**
 * Decides which sets of servers make a `QUORUM`. Any two such sets overlap (invariant L2).
 *
 * The first kind is a joint majority, as in Raft's change of configuration: of the admitted servers, and of those
 * together with the announced ones. The second kind is a majority of all known servers, which lets joiners stand in
 * for a server that is away. It must contain half of the admitted servers in order to meet every set of the first kind.
 */
export class Quorum {
  private readonly all: Tally

  constructor(
    known: readonly string[],
    private readonly admissionOf: (server: string) => Admission,
  ) {
    this.all = this.tally(known)
  }

  /** The size of the smallest quorum. */
  get size(): number {
    return Math.floor((this.all.admitted + this.all.announced) / 2) + 1
  }

  isMetBy(servers: readonly string[]): boolean {
    return this.accepts(this.tally(servers))
  }

  /** The highest sequence number that a quorum holds, given the number that each known server holds. */
  heldUpTo(holdings: { readonly server: string; readonly number: number }[]): number {
    const holders = this.tally([])
    for (const { server, number } of holdings.sort((left, right) => right.number - left.number)) {
      holders[this.admissionOf(server)] += 1
      if (this.accepts(holders)) return number
    }
    return 0
  }

  private accepts({ admitted, announced, loading }: Tally): boolean {
    const { all } = this
    const counted = all.admitted + all.announced
    if (2 * admitted > all.admitted && 2 * (admitted + announced) > counted) return true
    return 2 * admitted >= all.admitted && 2 * (admitted + announced + loading) > counted + all.loading
  }

  private tally(servers: readonly string[]): Tally {
    const tally = { loading: 0, announced: 0, admitted: 0 }
    for (const server of servers) tally[this.admissionOf(server)] += 1
    return tally
  }
}
