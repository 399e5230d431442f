import assert from 'node:assert/strict'
import { type ChildProcess, fork } from 'node:child_process'
import type { SaveStore } from '../items/saves/save-options.js'
import type { RaceOrder } from './save-store-process.js'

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
  const children = Array.from({ length: PROCESSES }, () => fork(program))
  try {
    await Promise.all(children.map((child) => nextMessages(child, 1)))
    const acknowledged = await Promise.all(
      children.map(async (child, racer) => {
        child.send({ place, id: ID, racer } satisfies RaceOrder)
        const marks = await nextMessages(child, WRITES_BEFORE_KILL)
        await kill(child)
        return marks
      }),
    )
    const stored = await storeOf(ID).read({ signal: new AbortController().signal })
    const history = (stored?.state ?? []) as string[]
    const lost = acknowledged.flat().filter((mark) => !history.includes(mark))
    assert.deepEqual(lost, [], 'writes that had succeeded were overwritten')
    assert.equal(stored?.mark, history.at(-1), 'the state and the mark come from different writes')
  } finally {
    await Promise.all(children.map(kill))
  }
}

function nextMessages(child: ChildProcess, count: number): Promise<string[]> {
  return new Promise((resolve, reject) => {
    const messages: string[] = []
    child.on('message', (message: string) => {
      if (messages.push(message) === count) resolve(messages)
    })
    child.once('error', reject)
    child.once('exit', (code) => reject(new Error(`a racing process has ended with ${code}; see its output`)))
  })
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await new Promise((resolve) => child.once('exit', resolve))
}
