import type { Play } from '../core/history/plays.js'
import type { HistoryLine } from '../core/history/records.js'
import type { Witness } from '../servers/witness.js'
import { isRefusal } from './log-in.js'
import type { StoreFaults } from './store-faults.js'

type Common = 'id' | 'server' | 'start' | 'outcome'
type Intent = Play extends infer Kind ? (Kind extends Play ? Omit<Kind, Common> : never) : never
type Known = Readonly<Record<string, unknown>>

/** Writes each thing that a player does to the witness log, before it happens and again when it has ended. */
export class PlayLog {
  private lastNumber: number

  constructor(
    private readonly witness: Witness,
    private readonly store: StoreFaults,
    private readonly server: string,
    before: readonly HistoryLine[],
  ) {
    this.lastNumber = before.filter((line) => 'id' in line).length
  }

  /** The number of the next attempt. It grows across restarts. */
  get nextNumber(): number {
    return this.lastNumber + 1
  }

  /** Returns whether the work has succeeded. What it resolves with goes into the log. */
  async attempt(intent: Intent, work: (id: string) => Promise<Known>): Promise<boolean> {
    const { server, witness } = this
    const id = `${server}-play-${++this.lastNumber}`
    await witness.write({ ...intent, id, server, start: witness.now(), outcome: 'unknown' })
    const known = await work(id).then(
      (result) => ({ outcome: 'ok', ...result }),
      (error: unknown) => this.failureOf(error),
    )
    await this.add(id, { end: witness.now(), ...known })
    return known.outcome === 'ok'
  }

  add(id: string, known: Known): Promise<void> {
    return this.witness.write({ id, ...known })
  }

  private failureOf(error: unknown): { outcome: string; error: string } {
    if (isRefusal(error)) return { outcome: error.indeterminate ? 'unknown' : 'failed', error: error.code }
    if (this.store.hasThrown(error)) return { outcome: 'failed', error: 'an error of the store' }
    throw error
  }
}
