import type { Counts, Sidecar } from './sidecar.js'

/** What a game process prints. */
export interface GameMessage {
  /** From a game that runs its own node, whenever that has started. */
  readonly node?: { readonly url: string; readonly processId: number; readonly isFromJar: boolean }
  /** What it owned at its very first start. It says so whenever it has started. */
  readonly kit?: Counts
  /** A move out of the storage, or into it. */
  readonly moved?: number
  readonly fed?: number
  /** A player has left for the other game. */
  readonly switched?: number
  /** A chest has been moved. */
  readonly pushed?: number
  /** After the file `finish` has appeared in its directory: whether nothing is on its way. */
  readonly idle?: boolean
  /** After the file `report` has appeared: what it owns, less its debts. */
  readonly held?: Counts
  /** Items that corrections took from a save that lacked them. */
  readonly debts?: number
}

/** A third party to the play, which reports like a game and adds to the verdict. */
export interface Extra {
  /** What the games have to do from now on, before the play goes on to its next fault or to the count. */
  nextGoal(): { readonly what: string; isReached(): boolean }
  finish(): Promise<{
    readonly kit: Counts
    readonly held: Counts
    readonly passed: boolean
    readonly facts: object
  }>
  close(): Promise<void>
}

/** Where a node listens, and where the others reach it. */
export interface MeshAddresses {
  readonly listen: string
  readonly advertise: string
}

/** What distinguishes the plays. */
export interface Game {
  readonly title: string
  /** Whether the games take everything out of the storage before the count. */
  readonly emptiesStorage: boolean
  /** Whether each game starts its node, and restarts it. It gets its invite, or `found`, in the variable INVITE. */
  readonly bringsNode: boolean
  /** How often players have to change servers, and chests have to be moved. */
  readonly least: { readonly switches: number; readonly pushes: number }
  /** Prepares the directory of the game beside a node, and returns its command line. */
  install(
    node: Pick<Sidecar, 'directory' | 'url'> & Partial<MeshAddresses>,
    checkpoints: boolean,
  ): Promise<readonly string[]>
  extra?(founder: Sidecar, address: string): Promise<Extra>
}
