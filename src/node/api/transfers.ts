import type { OwnedTransfer } from '../../consensus/registry/transfer-ownership.js'
import { Transfers } from '../../consensus/registry/transfers.js'
import type { TransferProgress } from '../../items/transfers/transfer-runner.js'
import type { NodeCore } from '../node-core.js'

/** Who owns a transfer, and its progress when this server owns it. */
export interface TransferStatus {
  /** Server id of the owner as the strong group says; undefined while nobody owns it. */
  readonly owner: string | undefined
  /** Undefined unless this server owns the transfer. */
  readonly progress: TransferProgress | undefined
}

/** `node.transfers`: links that move items from one anchor's storage to another's. Strongly consistent. */
export class TransferGroup extends Transfers {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    super(core.registry.parts)
    this.#core = core
  }

  /**
   * The transfers that this server owns at present, by id. It moves their items, unless `runTransfers` is false. Each has
   * a fencing token, and a signal that fires when another server becomes the owner.
   */
  owned(): ReadonlyMap<string, OwnedTransfer> {
    return this.#core.registry.ownership.owned()
  }

  /**
   * Reports the state of each transfer that this server owns: moving, idle, waiting for rights, or why it is paused.
   */
  progress(): TransferProgress[] {
    return this.#core.transfers.progress()
  }

  /** Returns a transfer's owner, and its progress if the owner is this server. */
  status(id: string): TransferStatus {
    return { owner: this.#core.registry.ownership.ownerOf(id), progress: this.#core.transfers.progressOf(id) }
  }
}
