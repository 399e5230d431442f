import pg from 'pg'
import t, { type Test } from 'tap'
import { type ArchivingSaveStores, memorySaves, postgresSaves } from '../../src/index.js'
import { SHARED_URL, withoutPostgres } from '../backends/sql/postgres-server.js'
import { withoutChromium } from '../chaos/chromium.js'
import { gameOn, storedItems } from '../desk/game.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { openPage, PHONE } from './browser.js'
import { serve } from './served.js'

const PLAYER = '<img src=x>'
const SWORD = 'minecraft:sword{custom_name:"<img src=y>\u202eevil",serial:17}'
const REASON = 'slain by <img src=z>\n\u001b[31m\u202e'
const BOOK = `minecraft:book{text:"${'x'.repeat(2_000)}",title:"Diary"}`

/** The player has logged out with a kit, has since banked coins and lost the sword, and is online on b. */
async function robbed(t: Test, store: ArchivingSaveStores = memorySaves({ keepEarlier: {} })) {
  const options = { ledger: {}, itemScales: { 'shop:coins': 2 } }
  const nodes = await new LoopbackMesh(t).linked({ a: options, b: options })
  const [desk, game] = [gameOn(nodes.a, store), gameOn(nodes.b, store)]
  await (await game.logIn(PLAYER, { 'shop:coins': 10_000, [SWORD]: 1, [BOOK]: 1 })).session.close()
  const { items, session } = await game.logIn(PLAYER, {}, { autosaveMs: undefined })
  session.storage('bank:ann').insert('shop:coins', '12.50')
  delete items[SWORD]
  await session.save()
  return { store, session, game, served: await serve(nodes.a, desk.saves), plain: await serve(nodes.b) }
}

t.test('the commands show a player, rank holders, restore, and take the restore back', async (t) => {
  const { game, plain, served, session, store } = await robbed(t)
  const { json, run } = served
  const before = await store.of(PLAYER).read()
  const { stdout } = await run(['saves', 'show', '--player', PLAYER])
  t.match(stdout, /^<img src=x> is online on b.*coins\W+87\.50.*\(Diary\).*logout.*-12\.50 shop:coins/s)
  t.match(stdout, /-1 minecraft:sword.*latest moves:\n.* b +deposit +bank:ann +shop:coins +12\.50/s)
  t.notMatch(stdout, /\u202e/)
  t.strictSame(
    [session.signal.aborted, await store.of(PLAYER).read()],
    [false, before],
    'looking changes nothing',
  )
  t.match(await run(['saves', 'show', '--player', 'nobody']), { exitCode: 77, stderr: /no save with the id/ })
  t.match(await plain.run(['saves', 'show', '--player', PLAYER]), { exitCode: 78, stderr: /saves\.store/ })

  await game.node.flush('STRONG')
  t.match(
    (await run(['storage', 'supply', 'shop:coins'])).stdout,
    /holders, of 2\W+quantity, of 100\.00.*<img src=x>\W+87\.50\W+player.*bank:ann\W+12\.50\W+storage/s,
  )
  t.match((await plain.run(['storage', 'supply', 'shop:coins'])).stderr, /inventories are not included/)
  t.match(await json(['storage', 'supply', '*{title:"Diary"}']), { ranking: { holders: [{ id: PLAYER }] } })

  const lines = await run(['ledger', '--all', '--pattern', 'shop:*'])
  t.match(lines.stdout, /^[^\n]* b +deposit +bank:ann +shop:coins[^\n]*\n$/)
  t.equal((await run(['ledger', '--all', '--pattern', '*{serial:17}'])).stdout, '')

  const { earlier } = await json(['saves', 'show', '--player', PLAYER])
  const restore = (to: string, ...more: string[]) =>
    run(['saves', 'restore', '--player', PLAYER, '--to', to, ...more])
  t.match(await restore(earlier[0].id, '--yes'), { exitCode: 75, stderr: /is online on server b/ })
  await session.close()
  t.match(await restore(new Date(earlier[0].time_ms).toISOString(), '--dry-run'), {
    exitCode: 0,
    stdout: /sword.*\+1.*shop:coins\W+-12\.50\W+bank:ann/s,
    stderr: /dropped or handed over .* may then exist twice/,
  })
  t.match(await restore(earlier[0].id), { exitCode: 77, stderr: /not confirmed/ })
  t.notOk(SWORD in (await storedItems(store, PLAYER)))
  const [, undo] = /--player '<img src=x>' --to (\w+)/.exec((await restore(earlier[0].id, '--yes')).stderr)!
  t.equal((await json(['storage', 'supply', '*{serial:17}'])).ranking.total, '1')
  t.match(await restore(earlier[0].id), { exitCode: 0, stdout: /nothing changes/ })
  await restore(undo!, '--yes')
  t.equal((await json(['storage', 'supply', '*{serial:17}'])).ranking.total, '0')

  await game.node.stop()
  t.match(await restore(earlier[0].id, '--yes'), { exitCode: 77, stderr: /server b.*--accept-doubling/s })
  t.match(await restore(earlier[0].id, '--yes', '--accept-doubling'), {
    exitCode: 0,
    stdout: /restored the items/,
  })
})

t.test("a game's reason for a copy is shown as text", async (t) => {
  const { served, session } = await robbed(t)
  session.keepCopy(REASON)
  await session.close()
  const { earlier } = await served.json(['saves', 'show', '--player', PLAYER])
  t.match(earlier, [{ kept_for: null }, { reason: 'play', kept_for: REASON }, { kept_for: null }])
  const shown = '"slain by <img src=z>\\u000a\\u001b[31m\\u202e"'
  for (const command of [['show'], ['restore', '--to', earlier[1].id, '--dry-run']])
    t.match((await served.run(['saves', ...command, '--player', PLAYER])).stdout, shown)
})

t.test('a plan warns of what a rollback of the withdrawals would return a second time', async (t) => {
  const store = memorySaves({ keepEarlier: {} })
  const { a } = await new LoopbackMesh(t).linked({ a: { ledger: {}, found: true } })
  const game = gameOn(a, store)
  const { run } = await serve(a, game.saves)
  const vault = a.storage('vault')
  vault.deposit('a:gem', 10)
  const planAfter = async (player: string, lost: string) => {
    await (await game.logIn(player, { 'a:gold': 3 })).session.close()
    const [earlier] = await store.earlier(player)
    const { items, session } = await game.logIn(player)
    await session.storage('vault').take('a:gem', 4)
    delete items[lost]
    await session.close()
    const restore = ['saves', 'restore', '--player', player, '--to', earlier!.id, '--yes']
    return (await run([...restore, '--accept-item', lost])).stderr
  }
  const warning = /rollback of those withdrawals returns it a second time/
  t.notMatch(await planAfter('bob', 'a:gold'), warning)
  t.match(await planAfter('ann', 'a:gem'), warning)
  const gems = async () =>
    Number(vault.quantity('a:gem')) +
    (await storedItems(store, 'ann'))['a:gem']! +
    (await storedItems(store, 'bob'))['a:gem']!
  t.equal(await gems(), 10)
  await run(['rollback', '--by', 'player:ann', '--since', '1h', '--yes'])
  t.equal(await gems(), 14, 'the warning is true')
})

async function savesInPostgres(t: Test): Promise<ArchivingSaveStores> {
  const schema = `silo_player_page_${process.pid}`
  const pool = new pg.Pool({ connectionString: SHARED_URL, max: 3 })
  await pool.query(`create schema ${schema}`)
  t.teardown(() => pool.query(`drop schema ${schema} cascade`).finally(() => pool.end()))
  return postgresSaves(pool, `${schema}.saves`, { keepEarlier: {} })
}

for (const place of ['memory', 'PostgreSQL'])
  t.test(
    `the dashboard has a player's page, on which names stay text, with saves in ${place}`,
    { skip: withoutChromium || (place === 'PostgreSQL' && withoutPostgres) },
    async (t) => {
      const { served, session } = await robbed(
        t,
        place === 'PostgreSQL' ? await savesInPostgres(t) : undefined,
      )
      session.keepCopy(REASON)
      session.correct([{ text: 'minecraft:gem', amount: -3n, by: undefined }])
      await session.save()
      const { complaints, illegible, open, page, picture, row } = await openPage(t)
      await page.goto(served.admin.dashboardUrl!)
      await open('Players')
      await page.getByLabel("Player's exact id").fill(PLAYER)
      await page.keyboard.press('Enter')
      await page.getByRole('heading', { name: `${PLAYER} is online on b` }).waitFor()
      await row('Inventory', /shop:coins\s*87\.50/)
      await row('Inventory', /book\s*Diary/)
      await row('Debts', /gem\s*-3/)
      await row('Earlier saves', /logout.*-1 minecraft:sword.*<img src=y>\\u/)
      await row('Earlier saves', /slain by <img src=z>\\u\{a\}\\u\{1b\}\[31m\\u\{202e\}/)
      await row('Latest moves', /b\s*deposit\s*12\.50\s*shop:coins\s*bank:ann/)
      t.equal(await page.locator('img').count(), 0)
      t.notOk(session.signal.aborted)
      await picture('player')
      await page.setViewportSize(PHONE)
      t.strictSame(await illegible('nav a, h2, button, .amount'), [])
      await picture('player-phone')
      await session.close()
      await page.getByRole('heading', { name: `${PLAYER} is offline` }).waitFor()
      t.strictSame(complaints, [])

      const token = new URL(served.admin.dashboardUrl!).hash.replace('#token=', '')
      const request = { method: 'POST', headers: { authorization: `Bearer ${token}` } }
      t.equal((await fetch(`${served.admin.url}/v1/player/restore`, request)).status, 404)
    },
  )

t.test('the ledger shows deals when asked, and a restore reverses them only with consent', async (t) => {
  const store = memorySaves({ keepEarlier: {} })
  const { a: node } = await new LoopbackMesh(t).linked({ a: { ledger: {} } })
  const game = gameOn(node, store)
  await (await game.logIn('ann', { 'shop:coins': 1_000 })).session.close()
  const [ann, bob] = [await game.logIn('ann'), await game.logIn('bob')]
  node.saves.together([ann.session, bob.session], () => {
    ann.items['shop:coins'] = 100
    bob.items['shop:coins'] = 900
  })
  await Promise.all([ann.session.close(), bob.session.close()])
  const { json, run } = await serve(node, game.saves)
  t.equal((await run(['ledger', '--all'])).stdout, '')
  t.match((await run(['ledger', '--all', '--deals', '--by', 'player:ann'])).stdout, /^(?=.*900).*player:bob/)

  const { earlier } = await json(['saves', 'show', '--player', 'ann'])
  const restore = ['saves', 'restore', '--player', 'ann', '--to', earlier.at(-1).id, '--yes']
  t.match(await run(restore), { exitCode: 0, stdout: /player:bob/ })
  t.same(await storedItems(store, 'ann'), { 'shop:coins': 100 })
  await run([...restore, '--reverse-deals'])
  t.same(await storedItems(store, 'ann'), { 'shop:coins': 1_000 })
})

t.test('a restore offers a pattern first, and returns the excess only with consent', async (t) => {
  const store = memorySaves({ keepEarlier: {} })
  const { a: node } = await new LoopbackMesh(t).linked({ a: { ledger: {} } })
  const game = gameOn(node, store)
  await (await game.logIn('ann', { 'game:sword': 1 })).session.close()
  const to = (await store.earlier('ann'))[0]!.id
  const { items, session } = await game.logIn('ann')
  node.storage('yard').deposit('game:stone', 64)
  await session.storage('yard').take('game:stone', 64)
  Object.assign(items, { 'game:sword': 0, 'game:stone': 0, 'game:brick': 16 })
  await session.close()
  const { run } = await serve(node, game.saves)
  const restore = ['saves', 'restore', '--player', 'ann', '--to', to, '--yes']
  t.match(await run(restore), {
    stdout: /left out.*game:stone/s,
    stderr: /crafted.*--pattern.*the product stays.*--accept-doubling.*also returns all of the excess/s,
  })
  t.match(await run([...restore, '--pattern', 'swrod']), {
    stdout: /nothing that the player has lost matches swrod/,
  })
  t.match(await run([...restore, '--pattern', '*stone']), {
    stdout: /every change is left out, so nothing changes/,
  })
  t.match(await run([...restore, '--pattern', 'game:sword']), { stdout: /gained since.*game:brick\W+16/s })
  t.same(await storedItems(store, 'ann'), { 'game:sword': 1, 'game:stone': 0, 'game:brick': 16 })
  t.match(await run([...restore, '--accept-doubling']), { stderr: /64 game:stone return beyond/ })
  t.same(await storedItems(store, 'ann'), { 'game:sword': 1, 'game:stone': 64, 'game:brick': 0 })
})
