import t from 'tap'
import { memorySaves } from '../../../src/index.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'
import { EarlierSaves } from '../../../src/save-stores/earlier/earlier-saves.js'
import { memoryHistory, type SaveHistory } from '../../../src/save-stores/earlier/save-history.js'
import { makeSaveMark } from '../../../src/saves/core/save-mark.js'
import { storesIn } from '../../../src/server/open-stores.js'
import { until } from '../../until.js'
import { playerIn } from '../earlier-saves.js'

const RETENTION = { everyMs: 60_000, forMs: 3_600_000, most: 10 }
const SIGNAL = new AbortController().signal
const NEVER = new Promise<void>(() => {})

function earlierSavesIn(history: SaveHistory) {
  const warnings: string[] = []
  const environment = { ...createRealEnvironment(), warn: (message: string) => void warnings.push(message) }
  const originals = {
    slotOf: () => {
      throw new Error('all saves are present')
    },
    presentAmong: async (ids: readonly string[]) => ids,
  }
  const earlier = new EarlierSaves(environment, history, originals, RETENTION)
  const copiesKept = earlier.awaitAtStop()
  const logOut = (id: string) => {
    const scope = `player:${id}`
    const checkpoint = { text: `mark1:a:1:${'0'.repeat(12)}:${scope}`, scope, madeMs: 1 }
    const { text } = makeSaveMark({
      kind: 'embedded',
      owner: 'a',
      session: '1'.repeat(12),
      isClean: true,
      checkpoint,
    })
    return earlier.stored(id, { json: '{}', mark: text, state: {} }, { isLast: true, timeMs: 1 })
  }
  return { copiesKept, logOut, warnings }
}

t.test('a stop awaits the copies in a place that has no pool to close, such as a folder', async (t) => {
  const { copiesKept, players } = storesIn(
    { defaultNames: { players: 'players', chunks: 'chunks' }, open: (_, options) => memorySaves(options) },
    { player: { create: () => ({}), inventory: () => ({}) } },
  )
  await playerIn(players, 'steve')(1, true)
  t.type(copiesKept, 'function')
  await copiesKept?.(NEVER)
  t.match(await players.earlier('steve'), [{ reason: 'logout' }])
})

t.test('the copies that still wait at the deadline of a stop are counted, and none is begun', async (t) => {
  const { add, list, ...rest } = memoryHistory()
  const begun: string[] = []
  const waiting: (() => void)[] = []
  const slowAdd: SaveHistory['add'] = async (copies, signal) => {
    begun.push(...copies.map(({ saveId }) => saveId))
    if (begun.length > 1) await new Promise<void>((resolve) => waiting.push(resolve))
    await add(copies, signal)
  }
  const { copiesKept, logOut, warnings } = earlierSavesIn({ ...rest, list, add: slowAdd })
  for (const id of ['ann', 'bob', 'cat', 'dan']) await logOut(id)
  await until(() => waiting.length, { is: 1 })
  await copiesKept(Promise.resolve())
  waiting[0]!()
  await until(async () => (await list(['bob'], SIGNAL)).get('bob')?.length, { is: 1 })
  await new Promise(setImmediate)
  t.strictSame(begun, ['ann', 'bob'])
  t.match(warnings, [/no time left to keep 3 of the earlier saves/])
})

t.test('the logouts of a stop leave the note of a clock that is behind', async (t) => {
  const history = memoryHistory()
  await history.add([{ saveId: 'bob', id: '1', timeMs: 30 * RETENTION.forMs, json: '{}' }], SIGNAL)
  const { copiesKept, logOut } = earlierSavesIn(history)
  await Promise.all([logOut('ann'), copiesKept(NEVER)])
  t.equal((await history.list(['silo-mesh:clocks'], SIGNAL)).get('silo-mesh:clocks')?.length, 1)
})

t.test('a failure of the thinning is not reported as a missing copy', async (t) => {
  const history = memoryHistory()
  const list = () => Promise.reject(new Error('too slow'))
  const { copiesKept, logOut, warnings } = earlierSavesIn({ ...history, list })
  await logOut('ann')
  await copiesKept(NEVER)
  await until(() => warnings.length, { is: 1 })
  t.match(warnings, [/^Copies of saves are kept, but .* \(Error: too slow\)/])
  t.equal((await history.list(['ann'], SIGNAL)).get('ann')?.length, 1)
})
