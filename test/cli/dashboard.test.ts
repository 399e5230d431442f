import t from 'tap'
import type { Given } from '../../src/admin/routes.js'
import { toWire } from '../../src/admin/wire.js'
import { shortfallsOf } from '../../src/history/core/shortfalls.js'
import { cutLinks } from '../../src/node/internals.js'
import { withoutChromium } from '../chaos/chromium.js'
import { Login, SaveFile } from '../saves/player.js'
import { until } from '../until.js'
import { DESKTOP, openPage, PHONE } from './browser.js'
import { servedAlone, servedThree } from './served.js'

const MARKUP = '<img src=x>'
const PATIENT = { timeoutMs: 60_000 }

t.test(
  'the dashboard follows a mesh, keeps names as text, and asks no other host',
  { skip: withoutChromium },
  async (t) => {
    const { a, b, c } = await servedThree(t)
    for (let index = 10; index < 40; index++) a.node.storage(`chest-${index}`).deposit('dirt', index)
    b.node.storage(MARKUP).deposit({ id: 'stick', components: { custom_name: MARKUP } }, 1, { by: MARKUP })
    const anchorAt = (x: number) =>
      a.node.anchors.create({ storage: `end-${x}`, world: MARKUP, position: { x, y: 0, z: 0 } }, PATIENT)
    await a.node.transfers.create(
      { from: (await anchorAt(1)).id, to: (await anchorAt(2)).id, items: ['*'] },
      PATIENT,
    )

    const { complaints, open, page, requests, row } = await openPage(t)
    await page.goto(a.admin.url!)
    await page.getByText('This page needs a token').waitFor()
    t.notOk(
      requests.some((url) => url.includes('/v1/')),
      'no data without the token',
    )
    await page.goto(a.admin.dashboardUrl!)
    await page.getByText('All servers are linked.').waitFor()
    t.notMatch(page.url(), /token/)
    t.equal(await page.locator('#mesh line.open').count(), 3)
    t.equal(await page.locator('canvas').count(), 2)
    cutLinks(b.node, ['c'])
    await page.getByText('No link: b – c').waitFor()
    t.equal(await page.locator('#mesh line.cut').count(), 1)
    cutLinks(b.node, [])

    await open('Storages')
    await row('Storages', MARKUP)
    await page.getByRole('button', { name: 'Next' }).press('Enter')
    await row('Storages', 'chest-39')
    await page.getByLabel('Search storages').fill('ST-17')
    await page.getByRole('heading', { name: 'Storages 1', exact: true }).waitFor()
    await page.getByRole('link', { name: 'chest-17' }).press('Enter')
    await row('Items', /dirt\s*a: 17\s*17/)
    c.node.storage('chest-17').deposit('diamond', 1_234, { by: 'player:Steve' })
    await row('Items', /diamond\s*c: 1,234\s*1,234/)

    await open('History')
    await row('History', MARKUP)
    await page.getByRole('searchbox', { name: 'Player' }).fill('steve')
    await page
      .getByRole('table', { name: 'History' })
      .getByText('minecraft:dirt')
      .first()
      .waitFor({ state: 'detached' })
    await row('History', /c\s*player:Steve\s*deposit\s*1,234/)
    await open('Anchors')
    await row('Anchors', MARKUP)
    await row('Transfers', /end-1.*end-2/)
    t.equal(await page.locator('img').count(), 0)
    const [transfer] = (await a.node.transfers.list()).entries
    const owner = await until(() => a.node.transfers.status(transfer!.id).owner)
    const elsewhere = await openPage(t)
    await elsewhere.page.goto((owner === 'a' ? b : a).admin.dashboardUrl!)
    await elsewhere.open('Anchors')
    await elsewhere.row('Transfers', new RegExp(`${owner}\\s*idle`))
    await elsewhere.page.close()
    await open('Conflicts')
    await page.getByText('No operation has taken effect twice.').waitFor()

    const player = new Login(b.node, new SaveFile())
    const session = await b.node.saves.open({ player: MARKUP }, player.callbacks)
    player.isFailing = true
    await t.rejects(session.save())
    await open('Overview')
    await row('Saves that fail', `player:${MARKUP}`)
    await page.getByText('Players online: 1', { exact: true }).waitFor()
    t.match(await page.locator('#verdict').textContent(), /^Warning.*On b: 1 of 1 sessions cannot save/)
    t.equal(await page.locator('img').count(), 0)
    player.isFailing = false

    await Promise.all([b.node.stop(), c.node.stop()])
    await page.setViewportSize(PHONE)
    await page.emulateMedia({ colorScheme: 'dark' })
    await open('Overview')
    await page.getByText('Stopped cleanly: b, c. All running servers are linked.').waitFor()
    t.match(await page.locator('#verdict').textContent(), /^Failure.*no majority/)
    t.ok(
      Number(await page.evaluate('document.documentElement.scrollWidth - innerWidth')) <= 0,
      'it fits a phone',
    )
    t.same(complaints, [])
    t.same(
      requests.filter((url) => !url.startsWith(a.admin.url!)),
      [],
    )
    await page.close()
  },
)

t.test('the map names every server legibly at any size', { skip: withoutChromium }, async (t) => {
  const { admin } = await servedAlone(t)
  const { complaints, illegible, page, picture } = await openPage(t)
  const answered = page.waitForResponse(/v1\/overview/)
  await page.goto(admin.dashboardUrl!)
  const real: Given<'overview'> = await (await answered).json()
  for (const [size, hubCount] of [
    [3, 0],
    [6, 0],
    [16, 0],
    [20, 5],
    [200, 15],
  ] as const) {
    const names = Array.from({ length: size }, (_, index) => `survival-${size}-${index}`)
    const hubs = names.slice(0, hubCount).map((server_id, hub) => ({
      server_id,
      edges: names.filter((_, index) => index >= hubCount && index % hubCount === hub),
    }))
    const servers = names.map((server_id, index) => ({
      ...real.servers[0]!,
      ...{ server_id, self: index === 0, linked_with: names },
      ...(index === size - 1 && { away: true, status: 'dead' }),
      keeper: index === 1,
    }))
    const writes = names.map((server_id, count) => ({ server_id, count }))
    const json = { ...real, hubs, servers, writes, leader: names[1], tier: hubCount > 0 ? 'core' : 'flat' }
    await page.route(/v1\/overview/, (route) => route.fulfill({ json }))
    await page.getByText(`cannot reach ${names.at(-1)}.`).waitFor()
    for (const viewport of [DESKTOP, PHONE]) {
      await page.setViewportSize(viewport)
      t.same((await page.locator('.name').allTextContents()).sort(), names.toSorted())
      t.same(await illegible('.name'), [], `${size} servers at ${viewport.width} pixels`)
      await picture(`map-${size}-${viewport.width}`)
    }
    for (const { edges, server_id } of hubs) {
      const list = page.getByRole('list', { name: `Edges of ${server_id}`, exact: true })
      t.same(await list.locator('.name').allTextContents(), edges)
    }
  }
  const rows = page.getByRole('table', { name: 'Servers' }).locator('tbody tr')
  t.same(await rows.filter({ hasText: 'keeper' }).locator('.whole').allTextContents(), ['survival-200-1'])
  t.match(await rows.first().textContent(), /-199dead/, 'the server in trouble comes first')
  t.equal(
    await page.locator('.u-legend').last().locator('.u-series').count(),
    7,
    'time, five servers, others',
  )
  t.same(complaints, [])
  await page.close()
})

t.test(
  'History shows a server that has left, and names what its copy lacks',
  { skip: withoutChromium },
  async (t) => {
    const { a, c } = await servedThree(t, (name) => ({ keeper: name === 'b' }))
    c.node.storage('guild').deposit('diamond', 5, { by: 'backpack', scope: { player: 'oscar' } })
    c.node.storage('pipe').deposit('dirt', 1, { by: 'machine:pump' })
    await c.node.stop({ depart: true })
    const { complaints, open, page, picture, row } = await openPage(t)
    await page.goto(a.admin.dashboardUrl!)
    await open('History')
    await row('History', /c\s*backpack\s*deposit, for player:oscar\s*5/)
    await page.getByText('The server c had machines, whose lines are not copied.').waitFor()
    await picture('history-gone')
    t.same(complaints, [])
    await page.close()
  },
)

t.test(
  'History has ranges, pages and sums, and shows money and large items',
  { skip: withoutChromium },
  async (t) => {
    const { admin, node } = await servedAlone(t, { itemScales: { 'shop:coins': 2 } })
    const box = { id: 'shulker_box', components: { custom_name: 'Loot of Steve', lore: 'x'.repeat(2_000) } }
    for (let index = 1; index <= 60; index++)
      node.storage(`chest-${index}`).deposit('dirt', index, { by: 'Alex' })
    node.storage('bank').deposit(box, 1, { by: 'player:Steve' })
    node.storage('bank').deposit('shop:coins', '1234.56', { by: 'player:Steve' })
    await node.storage('bank').withdraw('shop:coins', '0.05', { by: 'player:Steve' })
    await node.flush()
    const { complaints, illegible, open, page, picture, row } = await openPage(t)
    const next = page.getByRole('button', { name: 'Next' })
    await page.setViewportSize(PHONE)
    await page.goto(admin.dashboardUrl!)

    await open('History')
    await row('History', /deposit\s*1,234\.56\s*shop:coins/)
    await row('History', /withdraw\s*0\.05/)
    await row('History', /shulker_box Loot of Steve #\w{8}\s*bank/)
    t.same(await illegible('td'), [], 'every cell is on the screen of a phone')
    await picture('history-phone')
    await page.getByText('Older lines follow').waitFor()
    await next.click()
    await row('History', /chest-1$/)
    t.equal(await page.locator('tbody tr').count(), 13)
    t.equal(await page.getByText('Older lines follow').count(), 0)

    await page.getByLabel('Before').fill('2001-01-01T00:00')
    await page.getByText('No matching line').waitFor()
    await page.getByRole('button', { name: 'Last hour' }).click()
    await row('History', 'shop:coins')
    await page.getByLabel('From').fill('2101-01-01T00:00')
    await page.getByText('No matching line').waitFor()
    await page.getByRole('button', { name: 'Any time' }).click()

    await page.setViewportSize(DESKTOP)
    await page.getByLabel('Show').selectOption('by')
    await row('Sums', /player:Steve\s*shop:coins\s*1,234\.56\s*0\.05\s*\+1,234\.51/)
    await row('Sums', /Alex\s*minecraft:dirt\s*1,830/)
    await picture('history-sums')
    await page.getByLabel('Show').selectOption('item')
    await row('Sums', /^minecraft:dirt\s*1,830/)
    await page.getByLabel('Show').selectOption('storage')
    await page.getByText('There are 62 sums').waitFor()
    await next.click()
    await row('Sums', /^chest-1\s*minecraft:dirt/)

    await open('Storages')
    await page.getByText('count money in its smallest unit').waitFor()
    await page.getByRole('link', { name: 'bank' }).click()
    await row('Items', /shop:coins\s*a: 1,234\.51\s*1,234\.51/)
    await row('Items', 'Loot of Steve')

    const cases = {
      total: 1,
      entries: [{ id: 'w', storage: 'bank', item: 'shop:coins', amount: '250', made_at_ms: 0 }],
    }
    const attempts = [{ server_id: 'a', operation: 'deposit 1999 shop:coins' }]
    const duplicates = {
      total: 1,
      entries: [{ storage: 'bank', operation_id: 'pay', state: 'unresolved', attempts }],
    }
    await page.route(/v1\/attention/, (route) =>
      route.fulfill({ json: { conflicts: cases, compensations: cases, duplicates } }),
    )
    await open('Conflicts')
    await row('Conflicts', /2\.50\s*shop:coins/)
    await row('Duplicates', 'deposit 19.99 shop:coins on a')

    const servers = [
      { serverId: 'b', state: 'truncated', keptSinceMs: 1 },
      { serverId: 'c', state: 'no-ledger' },
    ] as const
    const lacking = toWire({ servers, shortfalls: servers.flatMap(shortfallsOf) })
    await page.route(/v1\/ledger\/sums/, (route) =>
      route.fulfill({ json: { sums: [], total: 0, gaps: 2, ...lacking } }),
    )
    await open('History')
    await page.getByLabel('Show').selectOption('by')
    for (const warning of [
      /server b has more .* narrow the search/,
      /server c keeps no ledger/,
      /server b has removed lines/,
      /gaps of the ledgers/,
    ])
      await page.getByText(warning).waitFor()
    t.same(complaints, [])
    await page.close()
  },
)

t.test(
  'Supply leads from an inflating item to the player who mints it',
  { skip: withoutChromium },
  async (t) => {
    const { a, b, c } = await servedThree(t, () => ({ itemScales: { 'shop:coins': 2 } }))
    const supply = () => a.json(['storage', 'supply'])
    await until(async () => (await supply()).hour_ms !== null)
    a.node.storage('bank').deposit('shop:coins', '310.50', { by: 'Alex' })
    a.node.storage('bank').deposit('diamond', 12, { by: 'Alex' })
    b.node.storage('stash').deposit('diamond', 2_304, { by: 'Mallory' })
    await c.node.storage('chest').deposit('diamond', 1_728, { by: 'Mallory' }).reached('STRONG', PATIENT)
    const { complaints, illegible, open, page, picture, row } = await openPage(t)
    await page.goto(a.admin.dashboardUrl!)
    await open('Supply')
    await row('Supply', /diamond\s*4,044\s*\+4,044\s*\+4,044\s*stash 2,304\s*Mallory \+4,032/)
    await row('Supply', /shop:coins\s*310\.50/)
    t.match(await page.locator('tbody tr').first().textContent(), /diamond/)
    await page.getByText('This server has counted for only').waitFor()
    await page.getByRole('link', { name: 'minecraft:diamond' }).click()
    await row('Largest holders', /chest\s*1,728/)
    await row('Largest net deposits', /Alex\s*\+12/)
    await picture('supply-item')
    await page.setViewportSize(PHONE)
    t.same(await illegible('td, nav a'), [])
    await picture('supply-phone')
    await page.getByRole('link', { name: 'Mallory' }).first().click()
    await row('Sums', /Mallory\s*chest\s*minecraft:diamond\s*1,728/)
    t.same(complaints, [])
    await page.close()
  },
)
