import { parseSaveMark } from '../../../src/saves/core/save-mark.js'
import type { StoredSave } from '../../../src/saves/save-options.js'
import type { Run } from '../../run/run.js'
import { gameFailure } from '../travellers-inventory.js'

/** How long the promotion of the standby takes. */
export const PROMOTION_MS = 800

interface Write {
  readonly atUs: number
  readonly name: string
  readonly before: StoredSave<unknown>
  readonly writer: object
}

/** A database with an asynchronous standby, which lacks the last writes when it is promoted. */
export class AsynchronousDatabase {
  /** The writes so far, except first saves. A failover that loses a save whole leaves nothing that could be corrected. */
  private writes: Write[] = []
  /** For each player whose row a failover has taken back, and nobody has replaced since, the session of the last lost write. */
  private readonly lastLostWriters = new Map<string, object>()
  private awayUntilUs = 0

  constructor(
    private readonly run: Run,
    private readonly rows = new Map<string, StoredSave<unknown>>(),
  ) {}

  /** The row without the way to the database. */
  peek(name: string): StoredSave<unknown> | undefined {
    return structuredClone(this.rows.get(name))
  }

  /** @throws during a promotion */
  read(name: string): StoredSave<unknown> | undefined {
    if (this.run.nowUs < this.awayUntilUs) throw gameFailure('the database is failing over')
    return this.peek(name)
  }

  /**
   * 'over-lost' means that the write has replaced a save whose successors were lost, and is of another session than those.
   * @throws during a promotion
   */
  swap(
    name: string,
    expected: string | null,
    save: StoredSave<unknown>,
    writer: object,
  ): 'refused' | 'stored' | 'over-lost' {
    const before = this.read(name)
    if ((before?.mark ?? null) !== expected) return 'refused'
    this.rows.set(name, save)
    if (!before) return 'stored'
    this.writes.push({ atUs: this.run.nowUs, name, before, writer })
    const lostWriter = this.lastLostWriters.get(name)
    if (!lostWriter || checkpointOf(before) === checkpointOf(save)) return 'stored'
    this.lastLostWriters.delete(name)
    return lostWriter === writer ? 'stored' : 'over-lost'
  }

  failOver(lostMs: number): void {
    const sinceUs = this.run.nowUs - lostMs * 1_000
    const lost = this.writes.filter(({ atUs }) => atUs >= sinceUs)
    this.writes = []
    for (const { name, writer } of lost) this.lastLostWriters.set(name, writer)
    for (const { before, name } of lost.toReversed()) this.rows.set(name, before)
    this.awayUntilUs = this.run.nowUs + PROMOTION_MS * 1_000
  }

  copy(): AsynchronousDatabase {
    return new AsynchronousDatabase(this.run, new Map(this.rows))
  }
}

function checkpointOf({ mark }: StoredSave<unknown>): string | undefined {
  return parseSaveMark(mark)?.checkpoint.text
}
