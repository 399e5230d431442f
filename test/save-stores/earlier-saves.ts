import type { Test } from 'tap'
import {
  type ArchivingSaveStores,
  type EarlierSave,
  memorySaves,
  type SaveStoresOptions,
} from '../../src/index.js'
import { makeSaveMark } from '../../src/saves/core/save-mark.js'
import { until } from '../until.js'

const MINUTE_MS = 60_000
export const DAYS_OF_PLAY = 7
const START_MS = 1_800_000_000_000

/** Writes the saves of one player as a session does, at chosen minutes. */
export function playerIn(stores: ArchivingSaveStores, id: string) {
  let replaces: string | null = null
  return async (minute: number, isLast = false, { reason = '', state = { minute, name: '界\0' } } = {}) => {
    const scope = `player:${id}`
    const checkpoint = { text: `mark1:a:${minute}:${'0'.repeat(12)}:${scope}`, scope, madeMs: minute }
    const session = '1'.repeat(12)
    const mark = makeSaveMark({ kind: 'embedded', owner: 'a', session, isClean: isLast, checkpoint }).text
    const timeMs = START_MS + minute * MINUTE_MS
    const moment = { isLast, timeMs, copies: reason ? [{ reason, timeMs, mark, state }] : [] }
    await stores.of(id).write({ state, mark }, { replaces, moment })
    replaces = mark
  }
}

/** Has a player log out once a day, on the days before this minute, so that copies from before those days have expired then. */
export async function playDaily(stores: ArchivingSaveStores, beforeMinute: number): Promise<void> {
  const regular = playerIn(stores, 'regular')
  for (let day = DAYS_OF_PLAY; day > 0; day--) await regular(beforeMinute - day * 24 * 60, true)
}

/** What every kind of store does with earlier saves. Each call of `open` gives a store of the same place. */
export async function checkEarlierSaves(t: Test, open: (options: SaveStoresOptions) => ArchivingSaveStores) {
  const plain = open({})
  const describe = ({ reason, state }: EarlierSave) => `${reason} ${(state as { minute: number }).minute}`
  const keptOf = async (id: string) => (await plain.earlier(id)).map(describe).join()
  await playerIn(plain, 'nobody')(0, true)
  t.equal(await keptOf('nobody'), '', 'nothing is kept by default')
  t.equal(await plain.delete('nobody'), true)

  const stores = open({ keepEarlier: { everyMs: 10 * MINUTE_MS, forMs: 1_000 * MINUTE_MS, most: 4 } })
  const [steve, jörg] = [playerIn(stores, 'steve'), playerIn(stores, 'Jörg 界')]
  await jörg(0, true)
  for (const minute of [0, 1, 9, 10, 11, 19, 25]) await steve(minute)
  await steve(26, true)
  await until(() => keptOf('steve'), { is: 'logout 26,play 25,play 10' })
  const [newest] = await plain.earlier('steve')
  t.strictSame([newest!.timeMs, newest!.state], [START_MS + 26 * MINUTE_MS, { minute: 26, name: '界\0' }])

  for (const minute of [100, 200]) {
    await steve(minute)
    await steve(minute + 1, true)
  }
  await until(() => keptOf('steve'), { is: 'logout 201,logout 101,logout 26,play 10' })
  t.equal(await keptOf('Jörg 界'), 'logout 0')
  // This logout is a step of the search for expired copies, which the next one begins.
  const visitor = playerIn(open({ keepEarlier: { forMs: Number.MAX_SAFE_INTEGER } }), 'visitor')
  await visitor(1_050, true)
  await until(() => keptOf('visitor'), { is: 'logout 1050' })
  await steve(2_050, true)
  await until(() => keptOf('steve'), { is: 'logout 2050,logout 201,logout 101' })
  await until(() => keptOf('Jörg 界'), { is: '' })
  await plain.delete('visitor')

  const all = []
  for await (const { id, save } of plain.readAll()) all.push([id, save?.state])
  t.strictSame(all.sort(), [
    ['Jörg 界', { minute: 0, name: '界\0' }],
    ['steve', { minute: 2_050, name: '界\0' }],
  ])

  await plain.delete('steve')
  t.equal(await keptOf('steve'), '', 'a store without the option deletes the copies too')
  await stores.keepBeforeRestore('steve', newest!)
  t.equal(await keptOf('steve'), '', 'a copy that arrives after the deletion is removed')

  const alex = playerIn(stores, 'alex')
  await alex(2_051, true)
  await until(() => keptOf('alex'), { is: 'logout 2051' })
  await memorySaves().delete('alex', { from: plain.of('alex') })
  t.equal(await keptOf('alex'), '', 'the store that has replaced this one deletes them too')
  await checkThinning(t, open)
}

async function checkThinning(t: Test, open: (options: SaveStoresOptions) => ArchivingSaveStores) {
  const [roomy, tight] = [open({ keepEarlier: { most: 100 } }), open({ keepEarlier: { most: 6 } })]
  const minutesOf = async (id: string) =>
    (await roomy.earlier(id)).map(({ timeMs }) => (timeMs - START_MS) / MINUTE_MS).join()
  const reason = 'slain by "界"\0\ud800\n'

  const idler = playerIn(tight, 'idler')
  await idler(2_000, true)
  await idler(2_001, false, { reason })
  for (let minute = 2_002; minute <= 2_012; minute++)
    await idler(minute, true, { state: { minute: 0, name: '' } })
  for (const minute of [2_013, 2_014]) await idler(minute, true)
  await until(() => minutesOf('idler'), { is: '2014,2013,2012,2002,2001,2000' })
  t.equal((await tight.earlier('idler')).at(-2)!.keptFor, reason)

  // More copies go at once than one statement of MariaDB takes.
  const hopper = playerIn(roomy, 'hopper')
  for (let minute = 2_000; minute < 2_060; minute++) await hopper(minute, true)
  await until(async () => (await roomy.earlier('hopper')).length, { is: 60 })
  await tight.keepBeforeRestore('hopper', (await roomy.earlier('hopper'))[0]!)
  t.match(await minutesOf('hopper'), /^2059,2059,(\d+,){3}2000$/)
  t.equal(await minutesOf('idler'), '2014,2013,2012,2002,2001,2000')

  const { mark, timeMs } = (await tight.earlier('idler'))[0]!
  await tight.of('idler').write({ state: '界', mark: 'cut' }, { replaces: mark })
  const damaged = (await tight.readRaw!('idler'))!
  await tight.replaceDamaged!('idler', damaged, { state: 'mended', mark, timeMs: timeMs + 1 })
  t.same(await tight.of('idler').read(), { state: 'mended', mark })
  t.match((await tight.earlier('idler'))[0], {
    keptFor: 'the damaged save',
    state: { state: { mark: 'cut' } },
  })
  await t.rejects(tight.replaceDamaged!('idler', damaged, { state: 'again', mark, timeMs }), {
    code: 'CONFLICT',
  })
  t.equal(await tight.readRaw!('nobody'), undefined)
}
