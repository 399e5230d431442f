import assert from 'node:assert/strict'
import { ForkedProgram } from '../platform/forked-program.js'
import type { SaveStore } from '../saves/save-options.js'
import type { RacerHandlers } from './save-store-process.js'

const PROCESSES = 3
const WRITES_BEFORE_KILL = 50
const ID = 'contended'

/**
 * Lets processes append to one save, and kills each in mid-stride once it has had its share of writes. If two writes ever
 * replaced the same save, one of them is missing in the end.
 */
export async function raceProcesses(
  program: string | URL,
  place: string,
  storeOf: (id: string) => SaveStore<unknown>,
): Promise<void> {
  const children = Array.from({ length: PROCESSES }, () =>
    new ForkedProgram<RacerHandlers, string>({ id: 'a racing process', module: program }).launch(),
  )
  try {
    await Promise.all(children.map((child) => child.ask('started')))
    const acknowledged = await Promise.all(
      children.map(async (child, racer) => {
        const marks: string[] = []
        child.onNews = (mark) => {
          if (marks.push(mark) === WRITES_BEFORE_KILL) void child.kill()
        }
        await child.ask('race', { place, id: ID, racer }).catch((error: unknown) => {
          if (marks.length < WRITES_BEFORE_KILL) throw error
        })
        return marks
      }),
    )
    const stored = await storeOf(ID).read({ signal: new AbortController().signal })
    const history = (stored?.state ?? []) as string[]
    const lost = acknowledged.flat().filter((mark) => !history.includes(mark))
    assert.deepEqual(lost, [], 'writes that had succeeded were overwritten')
    assert.equal(stored?.mark, history.at(-1), 'the state and the mark come from different writes')
  } finally {
    await Promise.all(children.map((child) => child.kill()))
  }
}
