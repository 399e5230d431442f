/**
 * Measures what operating a large node costs: a scrape, an open dashboard, and an import, an export and a backup of a
 * million rows. The commands and the dashboard's requests come from other processes, as they do in production.
 */
import { execFile } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { monitorEventLoopDelay } from 'node:perf_hooks'
import { setTimeout as delay } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { serveAdmin } from '../src/admin.js'
import { MeshNode } from '../src/index.js'

const STORAGES = 100_000
const ROWS = 1_000_000
const WATCH_MS = 10_000
const PROGRAM = fileURLToPath(new URL('../../bin/silo-mesh.js', import.meta.url))

/** Polls every view of the dashboard at once, each four times a second, which is more than a browser does. */
const DASHBOARD = `
  const [url, token] = process.env.DASHBOARD.split('/#token=')
  const paths = ['overview', 'storage-pages', 'storage-pages?search=r-77', 'storages/player-7/rights', 'ledger/mesh?by=nobody&loose=true']
  await Promise.all(paths.map(async (path) => {
    for (const end = Date.now() + ${WATCH_MS}; Date.now() < end; await new Promise((go) => setTimeout(go, 250))) {
      const response = await fetch(url + '/v1/' + path, { headers: { authorization: 'Bearer ' + token } })
      if (!response.ok) throw new Error(await response.text())
      await response.text()
    }
  }))`

const runNode = (words: string[], env = process.env) => promisify(execFile)(process.execPath, words, { env })

async function measure(title: string, work: () => Promise<unknown>): Promise<void> {
  const delays = monitorEventLoopDelay({ resolution: 1 })
  const startMs = performance.now()
  const before = process.cpuUsage()
  delays.enable()
  await work()
  delays.disable()
  const ms = (nanoseconds: number) => `${(nanoseconds / 1e6).toFixed(1)} ms`
  const seconds = ((performance.now() - startMs) / 1000).toFixed(1)
  const { system, user } = process.cpuUsage(before)
  console.log(
    `${title}: ${seconds} s, ${((system + user) / 1e6).toFixed(1)} s of the server's CPU; event loop delay p99 ${ms(delays.percentile(99))}, longest ${ms(delays.max)}`,
  )
}

const directory = mkdtempSync(join(tmpdir(), 'silo-mesh-operations-'))
const dataDir = join(directory, 'server')
const node = await MeshNode.start({
  clusterId: 'bench',
  serverId: 'a',
  secret: new Uint8Array(32),
  dataDir,
})
try {
  const admin = await serveAdmin(node, { http: '127.0.0.1:0' })
  const silo = (...words: string[]) => runNode([PROGRAM, ...words, '--data-dir', dataDir])
  const file = join(directory, 'items.csv')
  const row = (index: number) =>
    `player-${Math.floor((index * STORAGES) / ROWS)},item_${index % 997},${1 + (index % 64)}\n`
  writeFileSync(
    file,
    `storage,item,quantity\n${Array.from({ length: ROWS }, (_, index) => row(index)).join('')}`,
  )

  await measure(`import of ${ROWS} rows into ${STORAGES} storages`, () => silo('storage', 'import', file))
  await measure('export', () => silo('storage', 'export', '--output', join(directory, 'export.csv')))
  await measure('backup', () => silo('backup', 'create', join(directory, 'backup')))
  await measure('supply', () => silo('storage', 'supply'))
  await measure('dashboard closed', () => delay(WATCH_MS))
  const env = { DASHBOARD: admin.dashboardUrl! }
  await measure('dashboard open', () => runNode(['--input-type=module', '--eval', DASHBOARD], env))

  const scrapesMs: number[] = []
  for (let count = 0; count < 200; count++) {
    const startMs = performance.now()
    await (await fetch(`${admin.url}/metrics`)).text()
    scrapesMs.push(performance.now() - startMs)
  }
  console.log(`scrape, with its HTTP client: median ${scrapesMs.sort((a, b) => a - b)[100]!.toFixed(1)} ms`)
} finally {
  await node.stop()
  rmSync(directory, { recursive: true })
}
