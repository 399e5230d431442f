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

interface Held {
  readonly server: string
  readonly number: number
}

/** What a quorum needs to know once a mesh has disposable servers. */
export interface LastingServers {
  isDisposable(server: string): boolean
  /** It has a disk, and is not disposable. */
  isLasting(server: string): boolean
  /** It is lasting, and its name is in the strong keys, so it has not merely joined on one side of a split. */
  countsAsLasting(server: string): boolean
}

/**
 * Decides which sets of servers make a `QUORUM`. Any two such sets overlap (invariant L2). The mesh may retire any number of
 * disposable servers at once, so a quorum must also be one among the lasting servers alone.
 */
export class Quorum {
  private readonly ofAll: Majorities
  private readonly ofLasting: Majorities | undefined

  constructor(
    known: readonly string[],
    admissionOf: (server: string) => Admission,
    private readonly servers?: LastingServers,
  ) {
    this.ofAll = new Majorities(known, admissionOf)
    if (servers && known.some((server) => servers.isDisposable(server)))
      this.ofLasting = new Majorities(
        known.filter((server) => servers.isLasting(server)),
        admissionOf,
      )
  }

  /** The size of the smallest quorum. */
  get size(): number {
    return this.ofAll.size
  }

  isMetBy(servers: readonly string[]): boolean {
    return (
      this.ofAll.isMetBy(servers) &&
      (this.ofLasting?.isMetBy(servers.filter((server) => this.lasts(server))) ?? true)
    )
  }

  /** The highest sequence number that a quorum holds, given the number that each known server holds. */
  heldUpTo(holdings: Held[]): number {
    const byLasting = this.ofLasting?.heldUpTo(holdings.filter(({ server }) => this.lasts(server)))
    return Math.min(this.ofAll.heldUpTo(holdings), byLasting ?? Number.POSITIVE_INFINITY)
  }

  private lasts(server: string): boolean {
    return this.servers!.countsAsLasting(server)
  }
}

/**
 * The majorities among some servers.
 *
 * The first kind is a joint majority, as in Raft's change of configuration: of the admitted servers, and of those
 * together with the announced ones. The second kind is a majority of all known servers, which lets joiners stand in
 * for a server that is away. It must contain half of the admitted servers in order to meet every set of the first kind.
 */
class Majorities {
  private readonly all: Tally

  constructor(
    known: readonly string[],
    private readonly admissionOf: (server: string) => Admission,
  ) {
    this.all = this.tally(known)
  }

  get size(): number {
    return Math.floor((this.all.admitted + this.all.announced) / 2) + 1
  }

  isMetBy(servers: readonly string[]): boolean {
    return this.accepts(this.tally(servers))
  }

  heldUpTo(holdings: Held[]): number {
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
