import { setImmediate as nextTurn } from 'node:timers/promises'
import { setFlagsFromString } from 'node:v8'
import { runInNewContext } from 'node:vm'

setFlagsFromString('--expose-gc')
const collect: () => void = runInNewContext('gc')

/** Runs a full collection on a later turn, because a weak reference holds its target until the present turn ends. */
export async function collectGarbage(): Promise<void> {
  await nextTurn()
  collect()
}
