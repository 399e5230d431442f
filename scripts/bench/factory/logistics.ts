import type { Site } from './floor.js'

/** What has reached the servers so far. Bytes are counted after compression, and without the headers of TCP. */
export interface Traffic {
  frames: number
  bytes: number
}

/** A system that carries items from the farms through a pool to the machines, in its own virtual time. */
export interface Logistics extends AsyncDisposable {
  readonly traffic: Readonly<Traffic>
  /** Lets time pass. */
  pass(ms: number): Promise<void>
  /** Resolves when that much time has passed, and does not itself make it pass. */
  after(ms: number): Promise<void>
  /** Does what the game does after each cycle of a server's farms and machines. */
  serve(site: Site): Promise<void> | void
  /** How many of an item are in the pool, according to each server that keeps a count. */
  pooled(item: string): number[]
}
