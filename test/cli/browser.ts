import { join } from 'node:path'
import { chromium } from 'playwright-core'
import type { Test } from 'tap'
import { executablePath } from '../chaos/chromium.js'

const QUIET = [
  '--disable-gpu',
  '--disable-quic',
  '--no-first-run',
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-sync',
]
export const DESKTOP = { width: 1100, height: 720 }
export const PHONE = { width: 390, height: 844 }

/** Runs in the page. Returns the texts that overlap another, leave the screen sideways, or are smaller than 10 pixels. */
const ILLEGIBLE = `(selector) => {
  const all = [...document.querySelectorAll(selector)].map((each) => [each.textContent, each.getBoundingClientRect()])
  const overlap = (a, b) => a !== b && a.left + 1 < b.right && b.left + 1 < a.right && a.top + 1 < b.bottom && b.top + 1 < a.bottom
  return all
    .filter(([text, box]) => text && (box.left < 0 || box.right > innerWidth || box.height < 10 || all.some(([, other]) => overlap(box, other))))
    .map(([text]) => text)
}`

/** Opens a browser for the dashboard, and records its requests and errors. */
export async function openPage(t: Test) {
  const browser = await chromium.launch({ executablePath: executablePath!, args: QUIET })
  t.teardown(() => browser.close())
  const context = await browser.newContext({ viewport: DESKTOP, timezoneId: 'UTC' })
  context.setDefaultTimeout(90_000)
  const page = await context.newPage()
  const complaints: string[] = []
  const requests: string[] = []
  page.on('console', (message) => message.type() === 'error' && complaints.push(message.text()))
  page.on('pageerror', (error) => complaints.push(error.message))
  page.on('request', (request) => requests.push(request.url()))
  return {
    page,
    complaints,
    requests,
    row: (name: string, hasText: string | RegExp) =>
      page.getByRole('table', { name }).getByRole('row').filter({ hasText }).first().waitFor(),
    open: async (name: string) => {
      await page.getByRole('navigation').getByRole('link', { name }).focus()
      await page.keyboard.press('Enter')
    },
    illegible: (selector: string) => page.evaluate<string[]>(`(${ILLEGIBLE})(${JSON.stringify(selector)})`),
    /** Saves a screenshot if SILO_TEST_PICTURES names a directory. */
    picture: async (name: string) => {
      const directory = process.env.SILO_TEST_PICTURES
      if (directory) await page.screenshot({ path: join(directory, `${name}.png`), fullPage: true })
    },
  }
}
