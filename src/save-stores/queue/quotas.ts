/** Stands for the risk of being large, beside the names of tables, none of which is empty. */
const LARGE = ''
/** With a quota of one, two busy tables would never be free at once for a write that spans them. */
const SMALLEST_SHARED_QUOTA = 2

/** Limits the connections of statements that could be held up together. */
export class Quota {
  used = 0

  constructor(readonly connections: number) {}
}

/**
 * A statement has one risk of delay for each of its tables, which may be locked, and one more if it is large.
 * Statements leave as many connections free as they have risks in common. Joint writes of players and chunks that wait
 * for the chunks' table thus exhaust the quota of that pair, but not that of the players. A pool of fewer than four
 * connections cannot always leave so many.
 */
export class Quotas {
  /** One for each risk, and for each pair of risks that a lane has. */
  private readonly shared = new Map<string, Quota>()

  constructor(private readonly connections: number) {}

  /** The tables must be sorted. */
  forLane(tables: readonly string[], isLarge: boolean): Quota[] {
    const risks = isLarge ? [LARGE, ...tables] : tables
    const quotas = [new Quota(Math.max(1, this.connections - risks.length))]
    for (const [at, risk] of risks.entries()) {
      quotas.push(this.sharedBy([risk]))
      for (const other of risks.slice(at + 1)) quotas.push(this.sharedBy([risk, other]))
    }
    return quotas
  }

  private sharedBy(risks: readonly string[]): Quota {
    const key = JSON.stringify(risks)
    const quota =
      this.shared.get(key) ?? new Quota(Math.max(SMALLEST_SHARED_QUOTA, this.connections - risks.length))
    this.shared.set(key, quota)
    return quota
  }
}
