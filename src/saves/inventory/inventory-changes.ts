import type { PreparedItem } from '../../base/model/items/item-key.js'
import { callHost } from '../../base/util/host-callback.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import type { InventoryChange } from '../core/save-correction.js'
import type { SessionOptions } from '../save-options.js'

/** Calls `SessionOptions.onInventoryChanged`. */
export class InventoryChanges {
  /** The changes of the present turn. */
  private pending: InventoryChange[] = []
  private isStarted = false

  constructor(
    private readonly listener: SessionOptions<unknown>['onInventoryChanged'],
    private readonly ending: AbortSignal,
    private readonly failed: (error: unknown) => void,
  ) {}

  /** Begins to report changes, when the game gets its session. Earlier changes are part of the state that it sees first. */
  start(): void {
    this.isStarted = true
  }

  note(by: string | undefined, { key, text }: PreparedItem, amount: number): void {
    const { listener } = this
    if (!listener || !this.isStarted || amount === 0) return
    if (this.pending.push(jsonSafe({ by, item: key, text, amount: BigInt(amount) })) > 1) return
    // The game's code must not run within a move or a snapshot, and a timer would let a player's next packet come first.
    void Promise.resolve().then(() => {
      const changes = this.pending
      this.pending = []
      if (!this.ending.aborted) callHost(listener, [changes], this.failed)
    })
  }
}
