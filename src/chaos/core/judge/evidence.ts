import type { Check, Finding } from './check.js'

/** The operations that each server must make without faults, and again during the faults in which it can work. */
export const MIN_OPERATIONS = 100

/** A run proves something only if its faults had an effect and there were enough operations to lose. */
export const evidence: Check = ({ run, faults, operations, plays }) => {
  const findings: Finding[] = []
  const say = (text: string, lines: readonly number[] = []) => findings.push({ text, lines })
  if (faults.length === 0) say('there was no fault')
  for (const server of run.servers) {
    const own = operations.filter((each) => each.server === server)
    const countIn = (some: typeof faults) =>
      own.filter((each) => some.some(({ start, end }) => each.start >= start && each.start <= end)).length
    const downs = faults.filter(({ down }) => down.includes(server))
    const others = faults.filter(
      ({ start, end }) => !downs.some((down) => down.start < end && down.end > start),
    )
    const phases = {
      'without faults': own.length - countIn(faults),
      ...(others.length > 0 && { 'during faults': countIn(others) }),
    }
    for (const [phase, count] of Object.entries(phases))
      if (count < MIN_OPERATIONS)
        say(`${server} has only ${count} operations ${phase}, at least ${MIN_OPERATIONS} are needed`)
  }
  const hasPlayed = plays.some((play) => 'moved' in play && play.moved !== 0)
  if (run.players && !hasPlayed) say('no player has moved an item')
  // A fault that is repeated needs to have had an effect only once.
  const felt = new Set(faults.flatMap(({ title, effects }) => (effects.length > 0 ? [title] : [])))
  for (const { title, line } of faults) if (!felt.has(title)) say(`no effect was seen while ${title}`, [line])
  const verdict = findings.length > 0 ? 'unknown' : 'pass'
  return { name: 'the run can show something', verdict, checked: operations.length, findings }
}
