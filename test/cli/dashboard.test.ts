import t from 'tap'
import type { Given } from '../../src/admin/routes.js'
import { cutLinks } from '../../src/node/internals.js'
import { withoutChromium } from '../chaos/chromium.js'
import { DESKTOP, openPage, PHONE } from './browser.js'
import { eventually, servedAlone, servedThree } from './served.js'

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
    await page.getByLabel('Player').fill('steve')
    await page
      .getByRole('table', { name: 'History' })
      .getByText('minecraft:dirt')
      .first()
      .waitFor({ state: 'detached' })
    await row('History', /c\s*player:Steve\s*deposit\s*1,234/)
    await open('Anchors')
    await row('Anchors', MARKUP)
    await row('Transfers', /end-1\s*end-2/)
    t.equal(await page.locator('img').count(), 0)
    const [transfer] = (await a.node.transfers.list()).entries
    const owner = await eventually(() => a.node.transfers.status(transfer!.id).owner)
    const elsewhere = await openPage(t)
    await elsewhere.page.goto((owner === 'a' ? b : a).admin.dashboardUrl!)
    await elsewhere.open('Anchors')
    await elsewhere.row('Transfers', `known only to ${owner}`)
    await elsewhere.page.close()
    await open('Conflicts')
    await page.getByText('No operation has taken effect twice.').waitFor()

    await Promise.all([b.node.stop(), c.node.stop()])
    await page.setViewportSize(PHONE)
    await page.emulateMedia({ colorScheme: 'dark' })
    await open('Overview')
    await page.getByText('Split: a cannot reach b, c.').waitFor()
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
  t.match(await rows.first().textContent(), /-199dead/, 'the server in trouble comes first')
  t.equal(
    await page.locator('.u-legend').last().locator('.u-series').count(),
    7,
    'time, five servers, others',
  )
  t.same(complaints, [])
  await page.close()
})
