import { ConflictError } from '../../../src/base/model/errors.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { SwappingStore } from '../../../src/save-stores/save-stores.js'
import { gameVersionOf, takeOverFactsOf, unwrapState } from '../../../src/saves/core/save-envelope.js'
import { parseSaveMark } from '../../../src/saves/core/save-mark.js'
import type { MarkSwap, StoredSave } from '../../../src/saves/save-options.js'
import { requireDurableMark } from '../../checkers/marks-durable.js'
import type { Run } from '../../run/run.js'
import type { Traveller } from '../../run/travellers.js'
import type { Line } from '../deals/line.js'
import { ReplicatedRow } from '../replicated-row.js'
import { IDENTITY, storeOfSlot } from './database.js'

/** A player who logs in and out all the time, and whose save is a row of a database that fails over. */
export class Commuter implements Traveller {
  readonly scope: { readonly player: string }
  readonly takeOverAfterMs: number | undefined
  hasLeft = false
  private readonly row: ReplicatedRow<unknown>
  /** The closed marks that each process has been told it has replaced. */
  private readonly replaced = new WeakMap<Line, Set<string>>()

  constructor(
    private readonly run: Run,
    name: string,
    random: SeededRandom,
    untilUs: number,
  ) {
    this.scope = { player: name }
    this.takeOverAfterMs = random.chance(0.5) ? 1_000 : undefined
    this.row = new ReplicatedRow(run, random, untilUs)
  }

  get stored(): StoredSave<unknown> | undefined {
    return this.row.visible
  }

  /** The game's state in the stored save. */
  get storedState(): unknown {
    return unwrapState(this.stored?.state, `player:${this.scope.player}`).state
  }

  /** The save as one process sees it. */
  storeOver(line: Line, readableVersion: number): SwappingStore {
    return storeOfSlot(line.environment, IDENTITY, this.scope.player, {
      read: () => line.send(() => structuredClone(this.row.visible)),
      swap: async (expected, { json, mark }) => {
        const isSwapped = await this.send(line, () => this.swap({ state: JSON.parse(json), mark }, expected))
        // A logout that is written again under an equivalent mark remains the newest save.
        const isLogin = parseSaveMark(expected)?.isClean === true && !parseSaveMark(mark)!.isClean
        if (isSwapped && isLogin)
          this.replaced.set(line, (this.replaced.get(line) ?? new Set()).add(expected!))
        return isSwapped
      },
      claim: (swap) => this.claim(line, swap, readableVersion),
    })
  }

  private claim(
    line: Line,
    { expected, mark }: MarkSwap,
    readableVersion: number,
  ): Promise<string | undefined> {
    const { run } = this
    const { number } = line.server
    const isGivenBack = parseSaveMark(mark)!.isClean
    if (!isGivenBack) requireDurableMark(run, number, mark)
    // A crash would leave an older copy of the save under the new mark, where it looks current.
    if (!isGivenBack && this.replaced.get(line)?.has(expected))
      run.fail('U21', `a save of ${this.scope.player} is claimed that this server has replaced`, number)
    return this.send(line, () => {
      const state = this.row.visible?.state
      const isSwapped = this.swap({ state, mark }, expected)
      if (isGivenBack) run.coverage.count('claims', 'given back')
      else run.coverage.count('claims', isSwapped ? 'stored' : 'missed')
      const { carried } = takeOverFactsOf(state, `player:${this.scope.player}`)
      if (isSwapped && (carried.length > 0 || gameVersionOf(state) > readableVersion))
        run.fail(
          'U21',
          `a save of ${this.scope.player} is claimed that its login may not load at once`,
          number,
        )
      return isSwapped ? JSON.stringify(state) : undefined
    })
  }

  /** Hands an error of the statement to its sender. */
  private async send<Answer>(line: Line, statement: () => Answer): Promise<Answer> {
    const outcome = await line.send(() => {
      try {
        return { answer: statement() }
      } catch (error) {
        return { error }
      }
    })
    if ('error' in outcome) throw outcome.error
    return outcome.answer
  }

  /** @throws SaveCallbackError if the wait for the standby is cut short */
  private swap(save: StoredSave<unknown>, expected: string | null): boolean {
    try {
      this.row.swap(save, expected)
      return true
    } catch (error) {
      if (error instanceof ConflictError) return false
      throw error
    }
  }
}
