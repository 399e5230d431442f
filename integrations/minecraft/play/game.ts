import type { Item } from 'prismarine-item'
import type { GameStack, ServerRequest, ServerSetup } from './stage.js'

/** A game server as the play sees it: a process that can be started, asked and killed. */
export interface GameServer {
  readonly setup: ServerSetup
  /** Whether players can log in. */
  readonly isUp: boolean
  start(): Promise<void>
  ask(request: ServerRequest): Promise<GameStack[]>
  kill(): Promise<void>
  /** With `allowsDrops`: ends the dropping until the next start, and returns what lies on the ground. */
  sweep?(): Promise<GameStack[]>
  /** With `allowsDrops`: freezes the game for so long, while its node runs on. */
  stall?(ms: number): Promise<void>
}

/** What distinguishes the plays on flying-squid and on Minestom. */
export interface Game {
  readonly title: string
  /** The version of Minecraft that the bots speak. */
  readonly version: string
  /** The command that opens the window with a search. */
  readonly command: string
  /** The block that opens the window. Without one, the command does. */
  readonly chest?: { readonly x: number; readonly y: number; readonly z: number }
  /** Whether the bots also drop items, hold stacks on the cursor and log in twice. */
  readonly allowsDrops?: true
  /** Whether the bots also hand stacks to each other, and empty the lobby's barrel by hand. */
  readonly allowsDeals?: true
  /** What the machines hold at first. */
  readonly stock: readonly GameStack[]
  servers(lobby: ServerSetup, mine: ServerSetup): readonly [GameServer, GameServer]
  /** A stack that a bot has received, in the form in which the servers report theirs. */
  stackOf(item: Item): GameStack
}
