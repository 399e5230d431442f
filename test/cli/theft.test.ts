/** The steps of "Mending a theft" in docs/operations/support.md, for the ways in which gold can leave a victim. */
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { serveAdmin } from '../../src/admin.js'
import { MeshNode, memorySaves } from '../../src/index.js'
import { gameOn, storedItems } from '../desk/game.js'
import { RAFT, SECRET } from '../node/loopback-mesh.js'
import { silo, temporaryDirectory } from './harness.js'

const GOLD = 'rpg:gold'
type Act = readonly ['insert' | 'take', amount: number, storage: string] | readonly ['get', amount: number]

t.test('stolen gold ends with its owner, and exists once', async (t) => {
  const dataDir = join(await temporaryDirectory(t), 'town')
  await using node = await MeshNode.start({
    serverId: 'town',
    clusterId: 'test',
    secret: SECRET,
    dataDir,
    found: true,
    raft: RAFT,
    ledger: {},
  })
  const store = memorySaves({ keepEarlier: {} })
  const { logIn, saves } = gameOn(node, store)
  await serveAdmin(node, { saves })
  await node.ready
  const visit = async (player: string, ...acts: Act[]) => {
    const { items, session } = await logIn(player)
    for (const [verb, amount, storage] of acts)
      if (verb === 'get') items[GOLD] = (items[GOLD] ?? 0) + amount
      else await session.storage(storage)[verb](GOLD, amount)
    await session.close()
    await node.flush('STRONG', { timeoutMs: 60_000 })
  }
  const run = async (command: string) => {
    const { exitCode, stderr } = await silo([...command.split(' '), '--timeout-ms', '60000', '-d', dataDir])
    t.equal(exitCode, 0, `${command}: ${stderr}`)
  }
  /** Both players have 100 gold, and others have 1,000 in the bank. Every name ends in `n`. */
  const evening = async (n: number) => {
    await visit(`others${n}`, ['get', 1_000], ['insert', 1_000, `bank${n}`])
    for (const player of ['steve', 'mallory']) await visit(`${player}${n}`, ['get', 100])
    const earlier = (await store.earlier(`steve${n}`))[0]!.id
    // The theft must begin in a later millisecond than the last honest move.
    await sleep(5)
    const since = new Date().toISOString()
    return {
      rollBack: () =>
        run(`rollback --by steve${n} --storage bank${n} --since ${since} --into mailbox${n} --yes`),
      restore: (consent = '') => run(`saves restore --player steve${n} --to ${earlier} --yes${consent}`),
      async check(what: string) {
        const carried = async (player: string) => (await storedItems(store, `${player}${n}`))[GOLD] ?? 0
        const stored = (id: string) => Number(node.storage(`${id}${n}`).quantity(GOLD))
        const steve = (await carried('steve')) + stored('mailbox')
        const mallory = (await carried('mallory')) + stored('stash')
        t.strictSame([steve, mallory, stored('bank'), stored('staff')], [100, 100, 1_000, 0], what)
      },
    }
  }

  let steps = await evening(1)
  await visit('steve1', ['insert', 100, 'bank1'])
  await visit('mallory1', ['take', 100, 'bank1'], ['insert', 60, 'stash1'])
  await run(`saves take --player mallory1 ${GOLD} 40 --into bank1`)
  await run(`storage withdraw stash1 ${GOLD} 60`)
  await run(`storage deposit bank1 ${GOLD} 60`)
  await steps.rollBack()
  await steps.restore()
  await steps.check("the victim's account has banked it, and the thief has collected it")

  steps = await evening(2)
  await visit('steve2', ['insert', 100, 'bank2'], ['take', 30, 'bank2'], ['get', -30])
  await steps.rollBack()
  await steps.restore()
  await steps.check("the victim's account has banked it, and has withdrawn and dropped some")

  steps = await evening(3)
  await visit('steve3', ['get', -40])
  await visit('mallory3', ['get', 40], ['insert', 40, 'stash3'], ['take', 15, 'stash3'])
  await steps.restore()
  await run(`storage withdraw stash3 ${GOLD} 25`)
  await run(`saves take --player mallory3 ${GOLD} 15 --into staff3`)
  await run(`storage withdraw staff3 ${GOLD} 15`)
  await steps.check('it was handed over, and the thief has banked some')

  steps = await evening(4)
  await visit('mallory4', ['take', 50, 'bank4'], ['get', -20])
  await run(`saves take --player mallory4 ${GOLD} 30 --into bank4`)
  await run(`storage deposit bank4 ${GOLD} 20`)
  await steps.check('the thief has raided the bank, and lost some of it')

  steps = await evening(5)
  await visit('steve5', ['take', 200, 'bank5'], ['get', -240])
  await visit('mallory5', ['get', 240], ['take', 50, 'bank5'], ['insert', 290, 'stash5'])
  await run(`storage withdraw stash5 ${GOLD} 50`)
  await run(`storage deposit bank5 ${GOLD} 50`)
  // What the victim's account has fetched and then handed over is an excess.
  await steps.restore(` --accept-item ${GOLD}`)
  await run(`storage withdraw stash5 ${GOLD} 240`)
  await run(`saves take --player steve5 ${GOLD} 200 --into bank5`)
  await steps.check('both accounts have raided the bank, and the thief has banked all loot together')
})
