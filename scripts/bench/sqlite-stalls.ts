import { randomBytes } from 'node:crypto'
import { PRIVATE_BACKENDS } from '../../src/chaos/backends/private-backend.js'
import type { Benchmark } from './benchmark.js'
import { Child } from './child.js'
import { milliseconds, rounded } from './report.js'
import type { SyncServerChild } from './sync-server.js'

const SERVER = new URL(import.meta.resolve('./sync-server.js'))
const ITEMS = 10_000
const DEPOSITS_A_TICK = 100
const WARM_UP_SECONDS = 5

/** SQLite blocks the thread that calls it. This shows what the thread of a game feels of that. */
export const sqliteStalls: Benchmark = {
  description: 'stalls of two game servers that share a file of SQLite, compared with an idle process',
  defaultSeconds: 20,
  async run({ report, seconds, workplace }) {
    const secret = Uint8Array.from(randomBytes(32))
    const launch = () => Child.start<SyncServerChild>(workplace, SERVER)
    const [idle, ...servers] = [launch(), launch(), launch()]
    try {
      const { settings: backend } = await PRIVATE_BACKENDS.sqlite!(await workplace.directory('sqlite'))
      for (const [number, server] of servers.entries()) {
        const serverId = `game-${number}`
        await server.ask('start', {
          serverId,
          secret,
          peers: [],
          dataDir: await workplace.directory(serverId),
          backend,
        })
        await server.ask('fill', ITEMS)
      }
    } catch (error) {
      report.line(`sqlite is not measured: ${(error as Error).message.split('\n')[0]}`)
      return { sqlite_stall_p999_ms: null }
    }
    const play = (seconds: number) =>
      Promise.all(servers.map((server) => server.ask('play', { seconds, depositsATick: DEPOSITS_A_TICK })))
    await play(WARM_UP_SECONDS)
    for (const each of [idle, ...servers]) await each.ask('watchStalls')
    await play(seconds)
    const stalls = await Promise.all([idle, ...servers].map((each) => each.ask('stalls')))
    const [idleMs, ...serversMs] = stalls.map(({ p999Ms }) => p999Ms)
    const worstMs = Math.max(...serversMs)
    await Promise.all(servers.map((server) => server.stop()))
    report.line(`SQLite: two servers, each with ${DEPOSITS_A_TICK} deposits in each tick of 50 ms`)
    report.rows([
      ['stalls of the worse server, p99.9', milliseconds(worstMs)],
      ['stalls of an idle process, p99.9', milliseconds(idleMs!)],
    ])
    return { sqlite_stall_p999_ms: rounded(worstMs, 1), sqlite_idle_stall_p999_ms: rounded(idleMs!, 1) }
  },
}
