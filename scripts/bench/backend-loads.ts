import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import { PRIVATE_BACKENDS } from '../../src/chaos/backends/private-backend.js'
import type { Benchmark, BenchmarkContext } from './benchmark.js'
import { Child } from './child.js'
import { CountingProxy } from './counting-proxy.js'
import { milliseconds, rounded } from './report.js'
import type { SyncServerChild } from './sync-server.js'

const CELLS = 1_000_000
const CELLS_BEHIND = 100
const SERVER = new URL(import.meta.resolve('./sync-server.js'))
/** For the writer to offer its last cells. What it offers later counts against the loader. */
const OFFER_MS = 3_000

type Result = Readonly<Record<string, number | null>>

/** What `sync` measures between two servers, from a private server of each backend. SILO_BENCH_BACKENDS names fewer. */
export const backendLoads: Benchmark = {
  description: 'loading 1,000,000 cells from each backend, and catching up by 100',
  defaultSeconds: 1,
  async run(context) {
    const results: Result[] = []
    const types = process.env.SILO_BENCH_BACKENDS?.split(',') ?? Object.keys(PRIVATE_BACKENDS)
    const unknown = types.find((type) => !(type in PRIVATE_BACKENDS))
    if (unknown !== undefined) throw new Error(`SILO_BENCH_BACKENDS names no backend: ${unknown}`)
    for (const type of types) results.push(await measure(context, type))
    return Object.assign({}, ...results)
  },
}

async function measure({ report, workplace }: BenchmarkContext, type: string): Promise<Result> {
  const secret = Uint8Array.from(randomBytes(32))
  const optionsOf = async (serverId: string) => ({
    serverId,
    secret,
    peers: [],
    dataDir: await workplace.directory(serverId),
  })
  const launch = () => Child.start<SyncServerChild>(workplace, SERVER)
  const writer = launch()
  const opened = await (async () => {
    const own = await PRIVATE_BACKENDS[type]!(await workplace.directory(type))
    workplace.onClose(async () => own.program?.kill())
    await own.program?.start()
    await writer.ask('start', { ...(await optionsOf('writer')), backend: own.settings })
    return own
  })().catch((error: Error) => report.line(`${type} is not measured: ${error.message.split('\n')[0]}`))
  if (!opened) return { [`${type}_load_seconds`]: null }
  const proxy = await CountingProxy.listen()
  workplace.onClose(() => proxy.close())
  const url = new URL(String(opened.settings.url))
  if (opened.program) [proxy.target, url.port] = [Number(url.port), new URL(proxy.address).port]
  const options = { ...(await optionsOf('loader')), backend: { ...opened.settings, url: url.href } }
  await writer.ask('fill', CELLS)
  await delay(OFFER_MS)

  const loader = launch()
  const startedMs = performance.now()
  await loader.ask('start', options)
  await loader.ask('watchStalls')
  await loader.ask('caughtUp', await writer.ask('position'))
  const seconds = (performance.now() - startedMs) / 1000
  const { p999Ms } = await loader.ask('stalls')
  if ((await loader.ask('content')) !== (await writer.ask('content')))
    throw new Error(`${type}: loaded, but unequal`)
  const healed = opened.program ? await afterOutage(writer, loader, proxy) : undefined
  await loader.stop()

  await writer.ask('deposit', CELLS_BEHIND)
  await delay(OFFER_MS)
  proxy.bytes = 0
  const again = launch()
  const catchUpMs = await again.ask('resume', { ...options, goal: await writer.ask('position') })
  const bytes = opened.program ? proxy.bytes : null
  await Promise.all([again.stop(), writer.stop()])
  await opened.program?.kill()
  report.rows([
    [
      `${type}: a new server loads all cells`,
      `${seconds.toFixed(1)} s, stalls after its start p99.9 ${milliseconds(p999Ms)}`,
    ],
    [
      `${type}: a restarted one lacks ${CELLS_BEHIND}`,
      `${catchUpMs} ms after it has connected; ${bytes ?? 'no'} bytes over TCP, login included`,
    ],
  ])
  if (healed) {
    const found = `${healed.ms} ms after it has connected; ${healed.bytes} bytes over TCP, login included`
    report.rows([[`${type}: one that was cut off lacks ${CELLS_BEHIND}`, found]])
  }
  return {
    [`${type}_reconnect_ms`]: healed?.ms ?? null,
    [`${type}_reconnect_bytes`]: healed?.bytes ?? null,
    [`${type}_load_seconds`]: rounded(seconds, 2),
    [`${type}_load_stall_p999_ms`]: rounded(p999Ms, 1),
    [`${type}_catch_up_ms`]: catchUpMs,
    [`${type}_catch_up_bytes`]: bytes,
  }
}

/** The loader goes on running while it cannot reach the backend. */
async function afterOutage(
  writer: Child<SyncServerChild>,
  loader: Child<SyncServerChild>,
  proxy: CountingProxy,
): Promise<{ ms: number; bytes: number }> {
  proxy.cut()
  await writer.ask('deposit', CELLS_BEHIND)
  await delay(OFFER_MS)
  const goal = await writer.ask('position')
  proxy.bytes = 0
  proxy.heal()
  const ms = await loader.ask('catchUpMs', goal)
  return { ms, bytes: proxy.bytes }
}
