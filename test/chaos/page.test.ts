import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { type Browser, chromium, type Page } from 'playwright-core'
import t from 'tap'
import { judge } from '../../src/chaos/core/judge/judge.js'
import { writeReport } from '../../src/chaos/report/write-report.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { temporaryDirectory } from '../cli/harness.js'
import { executablePath, withoutChromium } from './chromium.js'
import { example } from './judge/example.js'

/** Where to put pictures for people to look at; none without it. */
const PICTURES = process.env.CHAOS_PICTURES
const SIZES = { desktop: { width: 1280, height: 900 }, phone: { width: 390, height: 844 } }

const TITLE = 'the report opens in a browser, asks nobody for anything, and shows every server'

t.test(TITLE, { skip: withoutChromium }, async (t) => {
  const directory = await temporaryDirectory(t)
  const lines = [100, 500].map((at) => ({ type: 'raft', server: 's1', at, term: 1, commit: at }) as const)
  const login = {
    type: 'login',
    id: 'l',
    player: 'ann',
    server: 's1',
    start: 100,
    end: 110,
    outcome: 'failed',
  } as const
  const history = example({ lines: [...lines, login], quantities: { '<b>gold</b>': 5 } })
  const name = 'run.html'
  await writeReport(createRealEnvironment().disk, { directory, name }, history, judge(history))
  const path = join(directory, name)
  t.notMatch(readFileSync(path, 'utf8'), /<b>gold/, 'names are text')
  t.equal(readFileSync(join(directory, 'run.svg'), 'utf8').match(/<polyline/g)?.length, 3)
  t.equal(readFileSync(join(directory, 'run.png')).toString('latin1', 1, 4), 'PNG')
  const browser = await chromium.launch({ executablePath: executablePath! })
  t.teardown(() => browser.close())
  for (const colorScheme of ['light', 'dark'] as const) {
    for (const [size, viewport] of Object.entries(SIZES)) {
      const { page, complaints } = await open(browser, path, { colorScheme, viewport })
      t.match(
        await page.locator('#verdict').textContent(),
        /^0 items lost, 5 duplicated\. Failed.*5 of vault\/<b>gold/,
      )
      t.equal(await page.locator('.lane canvas').count(), history.run.servers.length + 3)
      t.same(await page.locator('#ledger td').allTextContents(), ['825', '0', '825', '825', '825', '825'])
      t.same(await page.locator('#accepted small').allTextContents(), ['side A', 'side B', 'side B'])
      for (const server of [...history.run.servers, 'term', 'commit'])
        t.ok(await page.locator('.lane h3', { hasText: server }).isVisible(), `${server} has a lane`)
      const refused = await page.locator('dt:text-is("refused") + dd').textContent()
      t.same([refused, await page.locator('#refusals td').first().textContent()], ['1', '1'])
      t.match(await page.locator('aside h2').allTextContents(), [/^Faults/, /^Checks/])
      t.notMatch(await page.locator('.legend').textContent(), /leads/, 'no server has led')
      const overflow = await page.evaluate('document.documentElement.scrollWidth - innerWidth')
      t.ok(Number(overflow) <= 0, `${size}: no scrolling to the side`)
      const whole = await page.locator('#range').textContent()
      const fault = page.locator('button[data-fault="0"]')
      t.match(await fault.textContent(), /^[\d.]+ s to [\d.]+ s: /, 'a fault has its beginning and its end')
      await fault.focus()
      await page.keyboard.press('Enter')
      t.not(await page.locator('#range').textContent(), whole, 'the time of a fault, by keyboard')
      await page.locator('#whole').click()
      t.equal(await page.locator('#range').textContent(), whole)
      t.same(complaints, [])
      if (PICTURES !== undefined)
        writeFileSync(join(PICTURES, `${size}-${colorScheme}.png`), await page.screenshot({ fullPage: true }))
      await page.close()
    }
  }
})

async function open(
  browser: Browser,
  path: string,
  options: Parameters<Browser['newPage']>[0],
): Promise<{ readonly page: Page; readonly complaints: readonly string[] }> {
  const page = await browser.newPage(options)
  const complaints: string[] = []
  const url = pathToFileURL(path).href
  page.on('console', (message) => complaints.push(message.text()))
  page.on('pageerror', (error) => complaints.push(String(error)))
  page.on('request', (request) => {
    if (request.url() !== url) complaints.push(request.url())
  })
  await page.goto(url)
  return { page, complaints }
}
