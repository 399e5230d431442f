import { chromium } from 'playwright-core'
import t from 'tap'
import { cutLinks } from '../../src/node/internals.js'
import { executablePath, withoutChromium } from '../chaos/chromium.js'
import { servedThree } from './served.js'

const QUIET = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
]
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

    const browser = await chromium.launch({ executablePath: executablePath!, args: QUIET })
    t.teardown(() => browser.close())
    const page = await browser.newPage()
    page.setDefaultTimeout(90_000)
    const complaints: string[] = []
    const requests: string[] = []
    page.on('console', (message) => message.type() === 'error' && complaints.push(message.text()))
    page.on('pageerror', (error) => complaints.push(error.message))
    page.on('request', (request) => requests.push(request.url()))
    const row = (table: string, hasText: string | RegExp) =>
      page.getByRole('table', { name: table }).getByRole('row').filter({ hasText }).first().waitFor()
    const open = async (name: string) => {
      await page.getByRole('navigation').getByRole('link', { name }).focus()
      await page.keyboard.press('Enter')
    }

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
    await open('Conflicts')
    await page.getByText('No operation has taken effect twice.').waitFor()

    await Promise.all([b.node.stop(), c.node.stop()])
    await page.setViewportSize({ width: 390, height: 844 })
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
