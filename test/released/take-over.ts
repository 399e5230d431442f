import type { Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import { Bag, type Items } from '../saves/carrier.js'
import { until } from '../until.js'
import type { Build } from './releases.js'
import { LOOPBACK, PATIENT, Servers } from './servers.js'

const DIAMOND = 'minecraft:diamond'

/** A player roams between today's servers, which have a keeper and take-over, and a server of the release. */
export async function checkTakeOver(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const lobby = await servers.start(today, 'lobby', { found: true, listen: LOOPBACK, keeper: true })
  const joining = { peers: [lobby.address], listen: LOOPBACK }
  const [old, mine] = [
    await servers.start(release, 'old', joining),
    await servers.start(today, 'mine', joining),
  ]
  await Promise.all([old.ready, mine.ready])
  const store = today.library.memorySaves().of('steve')
  const logIn = async (node: MeshNode, options: object) => {
    const bag = new Bag()
    const visit = { isCrashed: false }
    const session = await node.saves.open<Items>(
      { player: 'steve' },
      {
        ...store,
        ...PATIENT,
        ...options,
        inventory: bag,
        apply: (saved) => Object.assign(bag.items, saved ?? { [DIAMOND]: 64 }),
        snapshot() {
          if (visit.isCrashed) throw new Error('this server saves no more, as after a crash')
          return bag.items
        },
      },
    )
    const crashAfterInserting = async (amount: number) => {
      visit.isCrashed = true
      await session.storage('vault').insert(DIAMOND, amount).reached('STRONG', PATIENT)
      await node.stop()
    }
    return { bag, session, crashAfterInserting }
  }
  const takeOver = { takeOverAfterMs: 200 }

  await (await logIn(mine, takeOver)).crashAfterInserting(30)
  await (await logIn(lobby, takeOver)).session.close()
  await t.rejects(logIn(old, {}), /upgrade this server/, 'the release does not drop a carried mark')
  await servers.start(today, 'mine', joining)
  const { session } = await logIn(lobby, takeOver)
  await until(() => session.awaitedServers.length, { is: 0, what: 'the mark is reconciled' })

  const onOld = await logIn(old, {})
  await t.rejects(logIn(lobby, { ifOffline: true, timeoutMs: 300 }), /before 0.4.0/)
  t.notOk(onOld.session.signal.aborted)
  await onOld.crashAfterInserting(20)
  await t.rejects(
    logIn(lobby, { ...takeOver, timeoutMs: 500 }),
    { code: 'SAVE_OWNER_UNAVAILABLE' },
    'its save is not taken over',
  )
  const restarted = await servers.start(release, 'old', joining)
  const { bag } = await logIn(lobby, takeOver)
  await restarted.flush('STRONG', PATIENT)
  t.equal(
    bag.items[DIAMOND]! + Number(await lobby.storage('vault').read(DIAMOND, { level: 'STRONG', ...PATIENT })),
    64,
  )
}
