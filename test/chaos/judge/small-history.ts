import { type History, historyOf } from '../../../src/chaos/core/history/history.js'
import type { FinalRead, HistoryLine, Withdrawal } from '../../../src/chaos/core/history/records.js'

export const ATTEMPT = {
  id: 's1-1',
  server: 's1',
  client: 'player',
  start: 1,
  end: 2,
  outcome: 'ok',
} as const

/** What a server shows at the end. A number is the quantity of the item that `change` uses by default. */
export type Shown = number | Partial<FinalRead>

/** Returns a deposit, or a backed withdrawal if the amount is negative. */
export function change(amount: number, more: Partial<Omit<Withdrawal, 'type'>> = {}): HistoryLine {
  const common = { ...ATTEMPT, storage: 's', item: 'a:b', amount: Math.abs(amount) }
  return amount > 0
    ? { type: 'deposit', ...common, ...more }
    : { type: 'withdraw', mode: 'optimistic', backed: true, ...common, ...more }
}

/** Returns a history with these lines, and one server for each final state. */
export function historyWith(lines: readonly HistoryLine[], ...finals: readonly Shown[]): History {
  const servers = finals.map((_, index) => `s${index + 1}`)
  const reads = finals.map(
    (shown, index): FinalRead => ({
      type: 'read',
      server: servers[index]!,
      at: 15,
      quantities: typeof shown === 'number' ? [['s', 'a:b', String(shown)]] : [],
      anchors: [],
      ...(typeof shown !== 'number' && shown),
    }),
  )
  const facts = { scenario: 'small', title: '', seed: 1, servers, seconds: 1, rested: 10, converged: 15 }
  return historyOf([{ type: 'run', ...facts }, ...lines, ...reads])
}
