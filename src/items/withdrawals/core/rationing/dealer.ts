/** What a dealer remembers of a machine or a server from one deal to the next. */
export interface Turn {
  /** What it has earned for each unit of its weight. Only the differences between rivals mean anything. */
  served: number
  /** What it has earned and left to a rival's batch, less what it has got from rivals in that way. */
  credit: number
}

/** One rival's part in a deal. */
export interface Hand {
  readonly turn: Turn
  readonly weight: number
  /** It can use only multiples of this amount. */
  readonly batch: number
  /** What it has been dealt before and has not spent. */
  readonly held: number
  /** How many more it can use. */
  readonly room: number
}

/** The amounts that hands get, in the order of the hands. */
export type Deal = number[]

interface OpenBatch {
  readonly turn: Turn
  readonly lacking: number
}

/**
 * Divides amounts by start-time fair queueing (Goyal, Vin and Cheng): whoever has had least for its weight is next. Over time that
 * gives weighted max-min shares, in which a hand with little room gets all that it can use and the others divide the rest.
 *
 * Even parts of a batch would lie idle until all batches are complete. Hands with the same batch therefore pool what they earn, and
 * complete one batch at a time. Hands with other batches never wait for that, so an absurd one takes no more than its share.
 */
export class Dealer {
  /** The least `served` of the hands that had room left. Nobody starts below it, so a pause earns nothing. */
  private clock = 0
  /** The batch of each size that is being completed. An entry goes with the last hand of that size. */
  private readonly open = new Map<number, OpenBatch>()

  /** Deals up to `amount`. The lumps are those of a round of at least `round`, so a smaller amount reaches only the first in line. */
  deal(hands: readonly Hand[], amount: number, round = 0): Deal {
    const deal = this.earn(hands, amount, round)
    const pools = new Map<number, number[]>()
    for (const [place, { batch, room }] of hands.entries()) {
      if (batch === 1 || room <= 0) continue
      if (!pools.has(batch)) pools.set(batch, [])
      pools.get(batch)!.push(place)
    }
    for (const batch of this.open.keys()) if (!pools.has(batch)) this.open.delete(batch)
    for (const [batch, places] of pools) this.pool(batch, places, hands, deal)
    return deal
  }

  private earn(hands: readonly Hand[], amount: number, round: number): Deal {
    const deal = hands.map(() => 0)
    const hasRoom = (place: number) => deal[place]! < hands[place]!.room && hands[place]!.weight > 0
    const servedAt = (place: number) => hands[place]!.turn.served
    let line = [...hands.keys()].filter(hasRoom)
    for (const place of line) hands[place]!.turn.served = Math.max(servedAt(place), this.clock)
    for (let left = amount; left > 0 && line.length > 0; line = line.filter(hasRoom)) {
      line.sort((one, other) => servedAt(one) - servedAt(other))
      const lump = Math.max(left, round) / line.reduce((sum, place) => sum + hands[place]!.weight, 0)
      for (const place of line) {
        const { room, turn, weight } = hands[place]!
        const earned = Math.min(left, room - deal[place]!, Math.ceil(lump * weight))
        deal[place]! += earned
        turn.served += earned / weight
        left -= earned
      }
    }
    this.clock =
      line.length > 0
        ? line.reduce((least, place) => Math.min(least, servedAt(place)), Number.POSITIVE_INFINITY)
        : hands.reduce((most, { turn }) => Math.max(most, turn.served), this.clock)
    return deal
  }

  /** Deals anew what the hands at these places have earned: first to the open batch, and then by credit. */
  private pool(batch: number, places: readonly number[], hands: readonly Hand[], deal: Deal): void {
    let pot = 0
    for (const place of places) {
      pot += deal[place]!
      hands[place]!.turn.credit += deal[place]!
      deal[place] = 0
    }
    const give = (place: number, wanted: number) => {
      const { room, turn } = hands[place]!
      const possible = Math.min(wanted, room - deal[place]!)
      const given = Math.min(pot, possible)
      deal[place]! += given
      turn.credit -= given
      pot -= given
      if (given < possible) this.open.set(batch, { turn, lacking: possible - given })
    }
    const begun = this.open.get(batch)
    this.open.delete(batch)
    const first = places.find((place) => hands[place]!.turn === begun?.turn)
    if (begun && first !== undefined) give(first, begun.lacking)
    // Nobody has earned more than its room, so every pass deals some of the pot.
    while (pot > 0) {
      for (const place of places.toSorted(
        (one, other) => hands[other]!.turn.credit - hands[one]!.turn.credit,
      )) {
        if (pot === 0) return
        const { held, turn } = hands[place]!
        const toComplete = batch - ((held + deal[place]!) % batch)
        give(place, toComplete + wholeBatches(turn.credit - toComplete, batch))
      }
    }
  }
}

/** The largest multiple of `batch` within `amount`, or 0. */
export function wholeBatches(amount: number, batch: number): number {
  return Math.max(0, Math.floor(amount / batch)) * batch
}
