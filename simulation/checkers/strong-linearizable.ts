import { losesStrongKeys } from '../run/for-backends.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'
import { checkRegister, type HistoryEntry } from './linearizability.js'

/** Strong operations on each key are linearizable (RAFT-14). A history too wide to decide counts as nothing. */
export function strongLinearizable(run: Run): Checker {
  return {
    invariants: ['RAFT-14'],
    atEnd() {
      if (losesStrongKeys(run.options)) return
      for (const key of run.strong.keys) {
        const history = run.strong.of(key)
        const verdict = checkRegister(history)
        if (verdict === 'linearizable') run.checked('RAFT-14')
        if (verdict !== 'violated') continue
        run.fail('RAFT-14', `no order explains ${key}: ${tell(shortest(history))}`, undefined)
        return
      }
    },
  }
}

/** The shortest prefix of the history that is not linearizable, which keeps the failure message short. */
function shortest(history: readonly HistoryEntry[]): readonly HistoryEntry[] {
  const returns = history.flatMap(({ returnedUs }) => returnedUs ?? []).sort((left, right) => left - right)
  for (const untilUs of returns) {
    const prefix = history
      .filter(({ calledUs }) => calledUs <= untilUs)
      .map((entry) =>
        entry.returnedUs !== undefined && entry.returnedUs > untilUs ? withoutOutcome(entry) : entry,
      )
    if (checkRegister(prefix) === 'violated') return prefix
  }
  return history
}

function withoutOutcome(entry: HistoryEntry): HistoryEntry {
  const { operation } = entry
  const open = operation.kind === 'compare-and-set' ? { ...operation, succeeded: undefined } : operation
  return { ...entry, operation: open, returnedUs: undefined }
}

function tell(history: readonly HistoryEntry[]): string {
  return history
    .slice(-12)
    .map(({ operation, calledUs, returnedUs, server }) => {
      const span = `${Math.round(calledUs / 1000)}..${returnedUs === undefined ? '?' : Math.round(returnedUs / 1000)} ms`
      const { kind, value } = operation
      const compared =
        kind === 'compare-and-set' ? ` if ${operation.expected} (${operation.succeeded ?? 'unknown'})` : ''
      return `s${server} ${kind} ${value}${compared} ${span}`
    })
    .join('; ')
}
