import { type Check, type Finding, failIfAny, linesOf, named } from './check.js'
import { loginsOf } from './players/gifts.js'

/** Once disposable servers are lost, no item stays out of reach, `QUORUM` works, and no save needs an operator's decision. */
export const recoversAlone: Check = (history) => {
  const { faults, recoveries, run } = history
  const findings = recoveries.flatMap(({ hasQuorum, line, locked, server }): Finding[] =>
    [
      ...(locked > 0 ? [`${locked} items stay out of reach on ${server}`] : []),
      ...(hasQuorum ? [] : [`the writes of ${server} do not reach QUORUM`]),
    ].map((text) => ({ text, lines: [line] })),
  )
  const losesOnlyDisposables = faults.every(
    ({ cloned, lostDisk }) => !cloned && lostDisk.every((server) => run.disposable?.includes(server)),
  )
  const accepted = [...loginsOf(history).values()].filter(({ accepted }) => accepted)
  if (run.disposable && losesOnlyDisposables && accepted.length > 0)
    findings.push({ text: `saves had to be accepted: ${named(accepted)}`, lines: linesOf(accepted) })
  return failIfAny('lost disposable servers need no operator', recoveries.length, findings)
}
