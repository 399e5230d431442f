import type { History } from './history/history.js'
import { addTo } from './judge/groups.js'
import { judge } from './judge/judge.js'
import { playerFiguresOf } from './player-figures.js'

export type Figures = Record<string, string | number | null>

/** What `chaos compare` shows of a run. Latencies are those of accepted operations. */
export function figuresOf(history: History): Figures {
  const { faults, operations, run } = history
  const { backlogMs, converged, rested } = run
  const { checks, tally, verdict } = judge(history)
  const spans = new Map<string, number[]>()
  for (const { end, outcome, start, type } of operations)
    if (outcome === 'ok' && end !== undefined) addTo(spans, type, end - start)
  const figures: Figures = {
    scenario: run.scenario,
    backend: run.backend ?? 'links',
    verdict,
    lost: tally.lost,
    duplicated: tally.duplicated,
    failed_checks: checks.filter((check) => check.verdict === 'fail').length,
    servers: run.servers.length,
    faults: faults.length,
    operations: operations.length,
    accepted: operations.filter(({ outcome }) => outcome === 'ok').length,
    compensated: operations.filter((each) => each.type === 'withdraw' && each.settled === 'compensated')
      .length,
    backlog_ms: backlogMs === undefined ? null : Math.round(backlogMs),
    convergence_ms: rested === undefined || converged === undefined ? null : Math.round(converged - rested),
    ...playerFiguresOf(history),
  }
  for (const type of ['deposit', 'withdraw', 'lock', 'write-key', 'read-key']) {
    const sorted = spans.get(type)?.sort((left, right) => left - right) ?? []
    for (const percent of [50, 99]) {
      const spanMs = sorted[Math.floor((sorted.length * percent) / 100)]
      figures[`${type.replace('-', '_')}_p${percent}_ms`] =
        spanMs === undefined ? null : Math.round(spanMs * 10) / 10
    }
  }
  return figures
}
