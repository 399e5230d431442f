/** One operation that the harness requested from a node, with the node's answers. */
export interface LedgerEntry {
  readonly number: number
  readonly kind: 'deposit' | 'withdraw'
  readonly storage: string
  readonly item: string
  readonly amount: bigint
  readonly server: number
  readonly atUs: number
  /** When the node reported it as durable. */
  durableUs: number | undefined
  /** When the node reported that a majority's journals hold it, and how many servers that is at least. */
  quorum: { readonly atUs: number; readonly servers: number } | undefined
  /** All servers have agreed since it was acknowledged, so no later loss of a disk excuses its absence. */
  isSecured: boolean
  /** Known never to have happened, or to have been undone. */
  void: boolean
  /** Id of a withdrawal that was not backed: the mesh decides how it ends. */
  provisional: string | undefined
  /**
   * It may count or not, even if it was acknowledged. Either it is unsettled, or an earlier attempt may have made this
   * retry void.
   */
  isOptional: boolean
  /** Part of a move between storages: it counts with its other half or not at all. */
  readonly isMove: boolean
}

/** A server has forgotten everything later than `backToUs` (undefined: everything). */
interface Loss {
  readonly server: number
  readonly atUs: number
  readonly backToUs: number | undefined
  /** The server had left the mesh before, so another one holds its writes. */
  isDeparture?: true
}

export interface Bounds {
  readonly least: bigint
  readonly most: bigint
}

/**
 * What the outside world knows to have happened. The harness keeps it, never the nodes. From it follow the quantities
 * that a correct mesh may end with (C1).
 *
 * An operation acknowledged as durable counts. The exception is one whose disk is lost before enough other servers held
 * it. An operation that was not acknowledged as durable may count or not.
 */
export class Ledger {
  readonly entries: LedgerEntry[] = []
  readonly #losses: Loss[] = []

  record(
    operation: Pick<LedgerEntry, 'kind' | 'storage' | 'item' | 'amount' | 'server' | 'atUs'> &
      Partial<Pick<LedgerEntry, 'isMove'>>,
  ): LedgerEntry {
    const entry: LedgerEntry = {
      isMove: false,
      ...operation,
      number: this.entries.length,
      durableUs: undefined,
      quorum: undefined,
      isSecured: false,
      void: false,
      provisional: undefined,
      isOptional: false,
    }
    this.entries.push(entry)
    return entry
  }

  serverForgot(server: number, atUs: number, backToUs: number | undefined): void {
    this.#losses.push({ server, atUs, backToUs })
  }

  /** The disk that was lost last is that of a server which had left the mesh. */
  lastLossWasDeparture(): void {
    this.#losses.at(-1)!.isDeparture = true
  }

  /** Whether an earlier server of this name has left the mesh. */
  hasDeparted(server: number): boolean {
    return this.#losses.some((loss) => loss.server === server && loss.isDeparture)
  }

  /** The running servers agree, and have heard from the chosen ones. What must stand now must stand for ever. */
  secure(isHeard: (server: number) => boolean): void {
    for (const entry of this.entries) if (isHeard(entry.server)) entry.isSecured = this.mustStand(entry)
  }

  /** True when a server has ever lost something that was on its disk, or keeps nothing there. */
  hasForgotten(server: number): boolean {
    return this.#losses.some((loss) => loss.server === server)
  }

  /** Whether that server has lost what it did at `atUs`, or may have. */
  hasLostSince(server: number, atUs: number): boolean {
    return this.#losses.some((loss) => loss.server === server && forgets(loss, atUs))
  }

  /** True when the mesh must still have this operation, whatever has happened. */
  mustStand(entry: LedgerEntry): boolean {
    if (entry.durableUs === undefined || entry.void || entry.isOptional) return false
    if (entry.isSecured) return true
    const { durableUs, quorum } = entry
    const since = this.#losses.filter((loss) => forgets(loss, durableUs))
    if (!since.some(({ server }) => server === entry.server) || since.every(({ isDeparture }) => isDeparture))
      return true
    if (quorum === undefined) return false
    const lost = new Set(
      this.#losses.filter((loss) => forgets(loss, quorum.atUs)).map(({ server }) => server),
    )
    return lost.size < quorum.servers
  }

  /** How many items were acknowledged as deposited, and may be gone with the disks that held them. */
  lostDeposits(storage: string, item: string): bigint {
    let sum = 0n
    for (const entry of this.entries) {
      const isDeposit = entry.kind === 'deposit' && entry.storage === storage && entry.item === item
      if (isDeposit && entry.durableUs !== undefined && !entry.void && !this.mustStand(entry))
        sum += entry.amount
    }
    return sum
  }

  /** What may be found at the end, for every storage and item that was ever asked for. */
  bounds(): Map<string, Bounds> {
    return this.#sums(({ storage, item }) => keyOf(storage, item))
  }

  /** The same bounds for groups of storages. Moves within a group are ignored, since their two halves cancel out. */
  boundsAcross(groupOf: (storage: string) => string): Map<string, Bounds> {
    return this.#sums(({ storage, item, isMove }) => (isMove ? undefined : keyOf(groupOf(storage), item)))
  }

  #sums(keyOfEntry: (entry: LedgerEntry) => string | undefined): Map<string, Bounds> {
    const bounds = new Map<string, Bounds>()
    for (const entry of this.entries) {
      const key = keyOfEntry(entry)
      if (key === undefined) continue
      const { least, most } = bounds.get(key) ?? { least: 0n, most: 0n }
      const must = this.mustStand(entry)
      if (entry.void) bounds.set(key, { least, most })
      else if (entry.kind === 'deposit') {
        bounds.set(key, { least: must ? least + entry.amount : least, most: most + entry.amount })
      } else {
        bounds.set(key, { least: least - entry.amount, most: must ? most - entry.amount : most })
      }
    }
    return bounds
  }
}

export function keyOf(storage: string, item: string): string {
  return `${storage}\n${item}`
}

/** Whether something that was durable at `atUs` is gone after the loss. */
function forgets(loss: Loss, atUs: number): boolean {
  return atUs <= loss.atUs && (loss.backToUs === undefined || atUs > loss.backToUs)
}
