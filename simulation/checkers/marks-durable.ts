import { inspect, type NodeInspection } from '../../src/node/inspect.js'
import { parseSaveMark } from '../../src/saves/core/save-mark.js'
import type { Run } from '../run/run.js'
import type { Checker } from './checker.js'

/** For each run, by the text of a mark, whether the journal of the process that made it holds it durably. */
const marksOf = new WeakMap<Run, Map<string, () => boolean>>()

/**
 * A session gives no save to its store before its mark is durable (U7). A loss of power would show that too, but only within the
 * milliseconds of one write to the disk.
 */
export function marksDurable(run: Run): Checker {
  const marks = new Map<string, () => boolean>()
  marksOf.set(run, marks)
  // The cluster no longer shows a node that is stopping.
  const nodes = new Map<number, NodeInspection>()
  run.onRunning(({ number }, node) => nodes.set(number, inspect(node)))
  run.probes.on('markBegun', ({ mark, position }, server) => {
    const node = nodes.get(server)!
    marks.set(withoutAlias(mark), () => node.durablePosition >= position)
  })
  return { invariants: ['U7'] }
}

/** The marks of stand-ins differ from their checkpoint's in the last four digits of its random bytes. */
function withoutAlias(mark: string): string {
  return mark.replace(/^((?:[^:]+:){3}.{8}).{4}/u, '$1')
}

/** Called when a game is asked to store a save with this mark. */
export function requireDurableMark(run: Run, server: number, text: string): void {
  const { checkpoint, owner } = parseSaveMark(text)!
  run.checked('U7')
  if (marksOf.get(run)!.get(withoutAlias(checkpoint.text))?.() === false)
    run.fail('U7', `a save is stored before the journal of ${owner} holds its mark`, server)
}
