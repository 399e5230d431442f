import { ConflictError, SaveCallbackError } from '../../src/base/model/errors.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { StoredSave } from '../../src/saves/save-options.js'
import type { Run } from '../run/run.js'

const CONNECTED_MS = { least: 1_000, most: 6_000 } as const
const APART_MS = { least: 300, most: 3_000 } as const
const FAILOVER_SHARE = 0.6

/**
 * One save in a database that replicates synchronously. While the standby is out of reach, a write becomes visible and its
 * wait is cut short. The standby then either catches up, or is promoted without those writes.
 */
export class ReplicatedRow<State> {
  visible: StoredSave<State> | undefined
  /** Whether the standby is out of reach. */
  isApart = false
  private replicated: StoredSave<State> | undefined

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly untilUs: number,
  ) {
    this.loseStandbyLater()
  }

  /** @throws ConflictError, SaveCallbackError */
  swap(save: StoredSave<State>, replaces: string | null): void {
    if ((this.visible?.mark ?? null) !== replaces) throw new ConflictError('the save has been replaced')
    this.visible = save
    if (this.isApart) throw new SaveCallbackError('the wait for the standby was cut short')
    this.replicated = save
  }

  private loseStandbyLater(): void {
    const { random, run } = this
    const afterMs = random.integer(CONNECTED_MS.least, CONNECTED_MS.most)
    const forMs = random.integer(APART_MS.least, APART_MS.most)
    if (run.nowUs + (afterMs + forMs) * 1_000 >= this.untilUs) return
    run.cluster.after(afterMs, () => {
      this.isApart = true
    })
    run.cluster.after(afterMs + forMs, () => {
      this.isApart = false
      if (random.chance(FAILOVER_SHARE)) this.visible = this.replicated
      else this.replicated = this.visible
      this.loseStandbyLater()
    })
  }
}
