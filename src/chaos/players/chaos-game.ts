import type { MeshNode } from '../../node/mesh-node.js'
import type { Items } from '../core/history/plays.js'
import type { HopperChunk } from './hopper-chunk.js'
import type { LoggedIn, LoginOptions } from './log-in.js'
import type { StoreFaults, StorePlace } from './store-faults.js'

/** What the harness tells a server about its game. */
export interface GameSettings {
  readonly saves: StorePlace
  /** What each player gets at the first login. */
  readonly kits: Readonly<Record<string, Items>>
  /** For these three, see `Scenario`. */
  readonly assemblesByHand?: boolean | undefined
  readonly callbackTimeoutMs?: number | undefined
  readonly takesBackups?: boolean | undefined
}

/** A node with the saves of the players, whether `startServer` has made it or it is assembled by hand. */
export interface ChaosGame {
  readonly node: MeshNode
  readonly store: StoreFaults
  /** Resolves once a save has what `onLoaded` has added to the state. */
  logIn(player: string, onLoaded?: LoginOptions['onLoaded']): Promise<LoggedIn>
  loadChunk(): Promise<HopperChunk>
  /** Opens the connections of the database's pool, as a busy time does. */
  fillPool(): Promise<unknown>
  stop(): Promise<unknown>
}
