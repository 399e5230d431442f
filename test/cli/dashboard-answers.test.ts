import type { Page } from 'playwright-core'
import t from 'tap'
import { memorySaves } from '../../src/index.js'
import { withoutChromium } from '../chaos/chromium.js'
import { gameOn } from '../desk/game.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { until } from '../until.js'
import { openPage } from './browser.js'
import { serve, servedAlone, servedThree } from './served.js'

const PATIENT = { timeoutMs: 60_000 }
const IN_BROWSER = { skip: withoutChromium }

const columnOf = (page: Page, table: string, heading: string) =>
  page
    .getByRole('table', { name: table, exact: true })
    .locator(`td[data-heading="${heading}"]`)
    .allTextContents()
const shows = (page: Page, table: string, heading: string, cells: string[]) =>
  until(async () => (await columnOf(page, table, heading)).join(), { is: cells.join() })
const follow = (page: Page, name: string) => page.getByRole('link', { name, exact: true }).first().click()

t.test(
  "a moderator finds a thief among 40 members while the thief's server is stopped",
  IN_BROWSER,
  async (t) => {
    const { a, b, c } = await servedThree(t, (name) => ({
      keeper: true,
      worlds: name === 'a' ? [] : ['nether'],
    }))
    const bank = c.node.storage('bank', { world: 'nether' })
    for (let member = 0; member < 40; member++)
      for (const item of ['diamond', 'dirt']) bank.deposit(item, 100, { by: `player:member-${member}` })
    await bank.withdraw('diamond', 2_000, { by: 'bag', scope: { player: 'mallory' } })
    await c.node.stop()

    const { open, page, picture, row } = await openPage(t)
    await page.goto(a.admin.dashboardUrl!)
    await open('Storages')
    await page.getByLabel('Search storages').fill('bank')
    await page.getByText(/only other servers host them: nether on b, c\./).waitFor()
    await page.goto(`${a.admin.url}/#view=storages&storage=bank&world=nether`)
    await page.getByText('a does not host the world nether. Its storages are on b, c (away)').waitFor()
    await picture('storage-elsewhere')
    t.match(
      (await a.run(['storage', 'show', 'bank', '--world', 'nether'])).stderr,
      /Its storages are on b, c/,
    )

    await page.goto(b.admin.dashboardUrl!)
    await open('Storages')
    await follow(page, 'bank (nether)')
    await follow(page, 'history')
    await row('History', /withdraw, for player:mallory\s*2,000/)
    await page.getByLabel('Show').selectOption('by')
    await page.getByLabel('Order').selectOption({ label: 'Largest taker first' })
    await page.getByText('with the largest net withdrawal first').waitFor()
    t.equal((await columnOf(page, 'Sums', 'Who'))[0], 'player:mallory')
    await picture('largest-taker')
    await follow(page, 'player:mallory')
    await page.getByText(/^The save cannot be shown: .* has not lent here/).waitFor()
    await row('History', /2,000\s*minecraft:diamond\s*bank \(nether\)/)
    await picture('player-without-game')
    const { sums } = await b.json(['ledger', '--sum', 'player', '--sort', 'withdrawals', '--limit', '1'])
    t.match(sums, [{ by: 'player:mallory', net: '-2000' }])
  },
)

t.test('a link from an id shows what belongs to that id, and nothing similar', IN_BROWSER, async (t) => {
  const { admin, node } = await servedAlone(t, { worlds: ['nether'] })
  node.storage('guild').deposit('diamond', 1, { by: 'player:Steve' })
  node.storage('guild ').deposit('diamond', 2, { by: 'player:steve' })
  node.storage('guild ').deposit('diamond{cut:1}', 3, { by: 'player:steve' })
  node.storage('barn').deposit('grass', 4, { by: 'x'.repeat(128) })
  await node.renames.create('grass', 'short_grass', PATIENT)
  for (const [x, storage, ownWorld] of [
    [1, 'guild', false],
    [2, 'guild-10', false],
    [-4, 'guild', true],
  ] as const)
    await node.anchors.create({ storage, world: 'nether', position: { x, y: 64, z: 0 }, ownWorld }, PATIENT)
  const { open, page, picture, row } = await openPage(t)
  await page.goto(admin.dashboardUrl!)
  await open('History')
  await row('History', 'xxx')
  await picture('long-name')
  t.equal(
    await page.evaluate("document.querySelector('td .whole').getClientRects().length"),
    1,
    'a time has one line',
  )

  await follow(page, 'player:steve')
  await follow(page, 'history')
  await shows(page, 'History', 'Amount', ['3', '2'])
  await page.getByLabel('Show').selectOption('by')
  await shows(page, 'Sums', 'Net', ['+3', '+2'])
  await follow(page, 'minecraft:diamond')
  await shows(page, 'History', 'Amount', ['2'])
  await page.getByLabel('Player (exactly)').fill('steve')
  await shows(page, 'History', 'Amount', ['2', '1'])

  await page.goto(`${admin.url}/#view=storages&storage=guild+`)
  await follow(page, 'history')
  await shows(page, 'History', 'Amount', ['3', '2'])

  await open('Supply')
  await follow(page, 'x'.repeat(128))
  await row('Sums', /barn\s*minecraft:short_grass\s*4/)
  await follow(page, 'minecraft:short_grass')
  await row('History', /4\s*minecraft:grass/)

  for (const [place, position] of Object.entries({ guild: '1, 64, 0', 'guild&world=nether': '-4, 64, 0' })) {
    await page.goto(`${admin.url}/#view=storages&storage=${place}`)
    await follow(page, 'anchors')
    await shows(page, 'Anchors', 'Position', [position])
  }
  await open('Anchors')
  await page.getByLabel('Position').fill('(-3.25, 64.0, 0.7)')
  await shows(page, 'Anchors', 'Position', ['-4, 64, 0'])
  await page.getByLabel('Position').fill('spawn')
  await page.getByRole('heading', { name: 'Transfers of containers' }).waitFor({ state: 'detached' })
  t.equal(await page.getByText('a position is x, y and z').count(), 1)
})

t.test('an empty view says what is the matter, and the keyboard follows a link', IN_BROWSER, async (t) => {
  const { admin, node } = await servedAlone(t)
  const { open, page, row } = await openPage(t)
  await page.goto(admin.dashboardUrl!)
  await open('Supply')
  await page.getByText('No storage holds an item yet.').waitFor()
  await page.goto(`${admin.url}/#page=9%2690`)
  await page.getByText('This page lies past the last one.').waitFor()

  for (let index = 10; index < 35; index++) node.storage(`chest-${index}`).deposit('dirt', 1)
  node.storage('vault').deposit('dirt', 1)
  await page.goto(`${admin.url}/#view=storages&storage=Vault`)
  await page.getByText('This server knows no storage of that name. Did you mean vault?').waitFor()
  await page.getByRole('link', { name: 'chest-33' }).press('Enter')
  await row('Items', 'dirt')
  t.match(await page.locator('section:focus h2').textContent(), /^chest-33 /)

  const entries = [{ type: 'gap', server_id: 'a', time_ms: 0, reason: 'crash' }]
  await page.route(/v1\/ledger\/mesh/, (route) => route.fulfill({ json: { entries, next: null } }))
  await open('History')
  await row('History', 'lines are missing')
  t.equal(await page.getByText('Names must be complete').count(), 1)
})

t.test("a player's page has the moves while the store of saves fails or hangs", IN_BROWSER, async (t) => {
  const node = await new LoopbackMesh(t).start('a')
  const store = memorySaves()
  const { session } = await gameOn(node, store).logIn('ann', { 'minecraft:diamond': 9 })
  session.storage('bank').insert('diamond', 7)
  let outage: (() => Promise<never>) | undefined
  const of = (id: string) => ({ ...store.of(id), ...(outage && { read: outage }) })
  const { admin, run } = await serve(node, { store: { ...store, of } })
  const { page, row } = await openPage(t)
  await page.goto(`${admin.dashboardUrl}&view=player&player=ann`)
  await page.getByText('The store has no earlier save of this player.').waitFor()

  outage = () => Promise.reject(new Error('read ECONNRESET'))
  await page
    .getByText('The save cannot be shown: the store of saves cannot be read (read ECONNRESET)')
    .waitFor()
  await row('History', /deposit.*7/)
  t.match(
    (await run(['saves', 'show', '--player', 'ann'])).stderr,
    /cannot be read .* The moves need no save/,
  )
  outage = () => new Promise(() => undefined)
  await page.getByText('the store of saves has not answered within 10 s').waitFor()
  await session.close()
})

t.test('a wrong token is named, and never replaces a good one', IN_BROWSER, async (t) => {
  const { admin } = await servedAlone(t)
  const { page } = await openPage(t)
  const enter = async (text: string) => {
    await page.getByLabel('Address or token').fill(text)
    await page.keyboard.press('Enter')
  }
  await page.goto(admin.url!)
  await enter(admin.url!)
  await page.getByRole('alert').getByText('neither a token nor an address with one').waitFor()
  await enter('wrong')
  await page.getByRole('alert').getByText('has refused the token').waitFor()
  await enter(`"${admin.dashboardUrl}&view=supply"`)
  await page.getByRole('heading', { name: 'Mesh', exact: true }).waitFor()

  const kept = () => page.evaluate<string>("localStorage.getItem('silo-mesh token').split(' ')[1]")
  const good = await kept()
  const tab = await page.context().newPage()
  await tab.goto(`${admin.url}/#token=revoked&view=supply`)
  await tab.getByText('No storage holds an item yet.').waitFor()
  t.equal(await kept(), good)
})
