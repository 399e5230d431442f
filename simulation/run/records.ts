import type { LedgerEntry } from './ledger.js'

/** A request to a node that has no answer yet. */
export interface OpenQuestion {
  readonly what: string
  readonly server: number
  readonly generation: number
  readonly atUs: number
}

/** An operation that is requested repeatedly on any server, with one id and an item of its own. */
export interface Repeated {
  /** When it took effect for the first time. */
  readonly firstUs: number
  readonly effects: number
}

/** A value of the shared state with a time to live, under a key of its own. */
export interface TimedValue {
  readonly key: string
  readonly setUs: number
  readonly timeToLiveMs: number
  /** Set in a healed mesh: then every clock is corrected. */
  readonly isCalm: boolean
}

export interface PublishedEvent {
  readonly eventId: string
  readonly origin: number
  readonly publishedUs: number
  readonly entry: LedgerEntry
}

/** What the subscriber of one process has received. */
export interface Heard {
  readonly sinceUs: number
  readonly events: Set<string>
}
