import type { Reconciliation } from '../../src/items/checkpoints/reconciliation.js'
import type { Storage } from '../../src/items/storage/storage.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from './run.js'

/** Items in the chest of a new world. */
const ITEMS = 1_000n
/** Under this name others take items of games. It is no place, so that C1 does not count them. */
const TAKEN = 'taken from games'

/** What a save contains. */
export interface Save {
  readonly chest: bigint
  readonly mark: string
  /** The server's replica at the time of the save. */
  readonly replica: string
}

/**
 * A game on one server: a world with a chest, whose save is on a disk of its own. Items go from the chest into two storages
 * and back, so the sum of all three never changes.
 */
export class SavedGame {
  readonly scope: { readonly world: string }
  chest = ITEMS
  save: Save | undefined
  /** Process in which the world has been loaded; 0 before the first. */
  generation = 0
  /** One save at a time, or an older one could replace a later one. */
  isSaving = false
  private worlds = 1

  constructor(
    private readonly run: Run,
    readonly server: Server<MeshNode>,
  ) {
    this.scope = { world: `game-${server.number}` }
  }

  get isPlaying(): boolean {
    return this.server.node !== undefined && this.server.generation === this.generation
  }

  get item(): string {
    return `sim:game_${this.server.number}_${this.worlds}`
  }

  storages(node: MeshNode): [Storage, Storage] {
    return [node.storage('vault'), node.storage('bank')]
  }

  /** Starts a new world, because the operations since the save can no longer be determined. */
  beginAnew(): void {
    this.worlds += 1
    this.chest = ITEMS
    this.save = undefined
  }

  /** Applies the operations that were not undone, which the loaded save does not include. */
  correct({ remaining }: Reconciliation): void {
    for (const { deposited, withdrawn } of remaining) this.chest += withdrawn - deposited
  }

  /** Another server has taken so many out. */
  taken(server: Server<MeshNode>, amount: bigint) {
    const what = { kind: 'withdraw', storage: TAKEN, item: this.item, amount } as const
    return this.run.ledger.record({ ...what, server: server.number, atUs: this.run.nowUs })
  }

  /** Why the chest and the storages do not fit together; `isHealed`: this server has seen what others took. */
  whyNotWhole(node: MeshNode, isHealed: boolean): string | undefined {
    const { item, run } = this
    const [vault, bank] = this.storages(node)
    const stored = vault.visible(item) + bank.visible(item)
    let [least, most] = [0n, 0n]
    for (const entry of run.ledger.entries) {
      if (entry.storage !== TAKEN || entry.item !== item || entry.void) continue
      most += entry.amount
      if (isHealed && run.ledger.mustStand(entry)) least += entry.amount
    }
    run.checked('U1')
    const missing = ITEMS - this.chest - stored
    if (missing >= least && missing <= most) return undefined
    return `${this.chest} ${item} in the chest and ${stored} in storages; of ${ITEMS}, others took ${least} to ${most}`
  }
}

const games = new WeakMap<Run, SavedGame[]>()

/** The games of a run; none but in the workload `checkpoints`. */
export function gamesOf(run: Run): SavedGame[] {
  const all = games.get(run) ?? []
  games.set(run, all)
  return all
}
