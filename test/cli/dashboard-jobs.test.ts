import type { Page } from 'playwright-core'
import t from 'tap'
import type { Given } from '../../src/admin/routes.js'
import { memorySaves } from '../../src/index.js'
import { cutLinks } from '../../src/node/internals.js'
import { withoutChromium } from '../chaos/chromium.js'
import { gameOn } from '../desk/game.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { until } from '../until.js'
import { openPage, PHONE } from './browser.js'
import { serve, servedAlone, servedThree } from './served.js'

const PATIENT = { timeoutMs: 60_000 }
const IN_BROWSER = { skip: withoutChromium }
const FAMILY = '👨‍👩‍👧'

const rowsOf = (page: Page, name: string) => page.getByRole('table', { name }).locator('tbody tr')

t.test(
  'a moderator follows a theft to its player, and a colleague opens that view',
  IN_BROWSER,
  async (t) => {
    const nodes = await new LoopbackMesh(t).linked({ a: { worlds: ['nether'] }, b: { worlds: ['nether'] } })
    const store = memorySaves()
    const [desk, game] = [gameOn(nodes.a, store), gameOn(nodes.b, store)]
    const { admin } = await serve(nodes.a, desk.saves)
    const namesakes = [nodes.b.storage('guild'), nodes.b.storage('Guild')]
    for (const storage of namesakes) {
      storage.deposit('diamond', 900, { by: 'player:alex' })
      storage.tryWithdraw('diamond', 800, { by: 'player:innocent' })
    }
    const guild = nodes.b.storage('guild', { world: 'nether' })
    guild.deposit('diamond', 70, { by: 'player:alex' })
    guild.tryWithdraw('diamond', 64, { by: 'player:mallory' })
    await (await game.logIn('mallory', { 'minecraft:diamond': 64 })).session.close()

    const { complaints, illegible, open, page, picture, row } = await openPage(t)
    await page.goto(admin.dashboardUrl!)
    await open('Storages')
    await page.getByRole('link', { name: 'guild (nether)' }).click()
    await page.getByRole('link', { name: 'history', exact: true }).click()
    await row('History', /player:mallory\s*withdraw\s*64/)
    t.equal(await rowsOf(page, 'History').count(), 2)
    await page.getByLabel('Show').selectOption('by')
    await row('Sums', /player:mallory.*-64/)
    const thieves = async (tab: Page) => {
      await rowsOf(tab, 'Sums').first().waitFor()
      return rowsOf(tab, 'Sums').locator('td:first-child').allTextContents()
    }
    const expected = ['player:alex', 'player:mallory']
    t.strictSame(await thieves(page), expected)
    await picture('theft')
    const shared = page.url()
    t.notMatch(shared, /token/)

    await page.getByRole('link', { name: 'player:mallory' }).click()
    await row('Inventory', /diamond\s*64/)
    await page.getByLabel("Player's exact id").fill(' player:mallory ')
    await page.keyboard.press('Enter')
    await page.getByRole('heading', { name: 'mallory is offline' }).waitFor()
    await page.goBack()
    t.strictSame(await thieves(page), expected, 'after Back')
    await page.reload()
    t.strictSame(await thieves(page), expected, 'after a reload')
    const tab = await page.context().newPage()
    await tab.goto(shared)
    t.strictSame(await thieves(tab), expected, 'in a new tab')
    await tab.close()
    await page.setViewportSize(PHONE)
    t.strictSame(await illegible('td, input, button, nav a'), [])
    await picture('theft-phone')
    t.strictSame(complaints, [])

    const colleague = (await openPage(t)).page
    const waysIn = {
      'opens the address': () => colleague.goto(admin.dashboardUrl!),
      'pastes it': async () => {
        await colleague.getByLabel('Address or token').fill(`${admin.dashboardUrl} `)
        await colleague.keyboard.press('Enter')
      },
    }
    for (const [way, enter] of Object.entries(waysIn)) {
      await colleague.goto(shared)
      await colleague.getByText('This page needs a token').waitFor()
      await enter()
      t.strictSame([await thieves(colleague), colleague.url()], [expected, shared], `a colleague ${way}`)
      await colleague.evaluate("localStorage.setItem('silo-mesh token', Date.now() + 60000 + ' revoked')")
    }
  },
)

t.test('searches and pages survive Back and a reload, and keep the focus', IN_BROWSER, async (t) => {
  const { admin, node } = await servedAlone(t)
  for (let index = 10; index < 70; index++) node.storage(`chest-${index}`).deposit('dirt', 1, { by: 'pump' })
  node.storage(`${FAMILY}\u200d home`).deposit('dirt', 1)
  const { complaints, open, page, row } = await openPage(t)
  await page.goto(admin.dashboardUrl!)
  await open('Storages')
  await page.getByLabel('Search storages').pressSequentially(' chest ')
  await page.getByRole('heading', { name: 'Storages 60', exact: true }).waitFor()
  for (const first of ['chest-35', 'chest-60']) {
    await page.getByRole('button', { name: 'Next' }).press('Enter')
    await row('Storages', first)
  }
  await page.reload()
  await row('Storages', 'chest-60')
  await page.getByText('Page 3').waitFor()
  await page.getByRole('button', { name: 'Previous' }).press('Enter')
  await row('Storages', 'chest-35')
  for (let step = 0; step < 3; step++) await page.goBack()
  await row('Storages', 'chest-10')
  t.equal(await page.getByLabel('Search storages').inputValue(), ' chest ')
  await page.goBack()
  await page.getByRole('heading', { name: 'Storages 61', exact: true }).waitFor()

  await page.getByLabel('Search storages').fill('home')
  await row('Storages', 'home')
  t.equal(await rowsOf(page, 'Storages').getByRole('link').textContent(), `${FAMILY}\\u{200d} home`)

  await open('History')
  await page.getByRole('link', { name: 'pump' }).first().press('Enter')
  await page.waitForURL(/by=pump/)
  await page.locator('section:focus').getByRole('table', { name: 'History' }).waitFor()
  t.strictSame(complaints, [])
})

t.test('an owner finds an anchor, and sees why its transfers do not run', IN_BROWSER, async (t) => {
  const { a, b, c } = await servedThree(t)
  const placeAt = (x: number, world = 'overworld') => ({ world, position: { x, y: 64, z: -3 } })
  const anchorAt = (x: number, storage: string, world?: string) =>
    a.node.anchors.create({ storage, ...placeAt(x, world) }, PATIENT)
  await Promise.all(Array.from({ length: 30 }, (_, x) => anchorAt(x, `crate-${x}`)))
  const [mine, silo] = [await anchorAt(100, 'Mine', 'caves'), await anchorAt(101, 'silo')]
  await a.node.storages.create({ id: 'silo', capacity: { items: 1 } }, PATIENT)
  a.node.storage('Mine').deposit('dirt', 500)
  const { id } = await a.node.transfers.create({ from: mine.id, to: silo.id, items: ['*'] }, PATIENT)
  const owner = await until(() => a.node.transfers.status(id).owner)
  const [viewer, host] = [a, b, c].filter(({ node }) => node.identity.serverId !== owner)
  const hostId = host!.node.identity.serverId
  for (const x of [200, 201])
    await a.node.containerTransfers.create({ ...placeAt(x), anchor: mine.id, direction: 'input' }, PATIENT)
  const jammed = () => {
    throw new Error('<b>jammed</b>')
  }
  host!.node.containers.attach(
    { contents: jammed, insert: jammed, extract: jammed },
    { ...placeAt(200), scope: null },
  )

  const { complaints, illegible, open, page, picture, row } = await openPage(t)
  await page.goto(viewer!.admin.dashboardUrl!)
  await open('Anchors')
  await page.getByLabel('Storage').fill('crate')
  await page.getByText('There is no such transfer.').nth(1).waitFor()
  await page.getByRole('button', { name: 'Next' }).click()
  await until(() => rowsOf(page, 'Anchors').count(), { is: 5 })
  await page.getByLabel('Storage').fill('')
  for (const [field, text] of Object.entries({ Storage: 'mine', World: 'CAVE', Position: '100 64 -3' })) {
    await page.getByLabel(field).fill(text)
    await until(() => rowsOf(page, 'Anchors').count(), { is: 1 })
    await row('Anchors', /Mine\s*caves\s*100, 64, -3/)
    await page.getByLabel(field).fill('')
    await until(() => rowsOf(page, 'Anchors').count(), { is: 25 })
  }
  await page.getByLabel('World').fill('caves')
  await row('Transfers', new RegExp(`Mine.*silo.*${owner}\\s*blocked: the target is full`))
  await row('Containers', new RegExp(`200, 64, -3.*${hostId}\\s*failed: .*<b>jammed</b>`))
  await row('Containers', /201, 64, -3.*paused: no game has attached/)
  await picture('anchors')
  await page.setViewportSize(PHONE)
  t.strictSame(await illegible('td, input'), [])
  await picture('anchors-phone')

  await host!.node.stop()
  await row(
    'Containers',
    new RegExp(`200, 64, -3.*paused: no game has attached its container; ${hostId} is stopped`),
  )
  t.strictSame(complaints, [])
})

t.test('a transfer whose server is dead says so', IN_BROWSER, async (t) => {
  const { a, b, c } = await servedThree(t)
  const anchorAt = (x: number) =>
    a.node.anchors.create({ storage: `end-${x}`, world: 'w', position: { x, y: 0, z: 0 } }, PATIENT)
  const ends = { from: (await anchorAt(1)).id, to: (await anchorAt(2)).id }
  const { id } = await a.node.transfers.create({ ...ends, items: ['*'] }, PATIENT)
  const owner = await until(() => a.node.transfers.status(id).owner)
  const viewer = [a, b, c].find(({ node }) => node.identity.serverId !== owner)!
  await until(() => viewer.node.transfers.status(id).owner)
  const { open, page, row } = await openPage(t)
  await page.goto(viewer.admin.dashboardUrl!)
  await open('Anchors')
  await row('Transfers', 'idle')
  // Cut off from the others, this server never hears of a new owner.
  cutLinks(
    viewer.node,
    ['a', 'b', 'c'].filter((server) => server !== viewer.node.identity.serverId),
  )
  await row('Transfers', `its server ${owner} is dead`)
  t.equal(viewer.node.transfers.status(id).owner, owner)
})

t.test(
  'the verdict counts its findings, and names its dead server even in a hidden tab',
  IN_BROWSER,
  async (t) => {
    const { admin } = await servedAlone(t)
    const { open, page } = await openPage(t)
    const answered = page.waitForResponse(/v1\/overview/)
    await page.goto(admin.dashboardUrl!)
    const real: Given<'overview'> = await (await answered).json()
    const findings = ['first', 'second', 'third'].map((message) => ({
      message,
      remedy: '',
      severity: 'warning',
    }))
    await page.route(/v1\/overview/, (route) =>
      route.fulfill({ json: { ...real, verdict: 'warning', findings } }),
    )
    await open('Storages')
    await page.getByRole('link', { name: '2 more findings' }).click()
    await page.getByText('third').waitFor()

    // A browser without a window hides no tab by itself.
    await page.evaluate("Object.defineProperty(document, 'hidden', { value: true })")
    await page.unrouteAll({ behavior: 'wait' })
    await admin.close()
    await until(() => page.title(), { is: `a does not answer · ${real.cluster_id}` })
    t.match(await page.locator('#verdict').textContent(), /^a does not answerIts last answer came at \d{4}-/)
  },
)
