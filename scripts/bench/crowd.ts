import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import type { Benchmark } from './benchmark.js'
import { Child } from './child.js'
import type { CrowdServerChild } from './crowd-server.js'
import { milliseconds, rounded } from './report.js'

const SERVERS = 100
const PROCESSES = 4

/** What `scale` shows in virtual time, on real sockets and disks. Everybody starts at once, with one known address. */
export const crowd: Benchmark = {
  description: `${SERVERS} journalled servers on real sockets, in ${PROCESSES} processes`,
  defaultSeconds: 180,
  async run({ report, seconds, workplace }) {
    const secret = Uint8Array.from(randomBytes(32))
    const file = new URL(import.meta.resolve('./crowd-server.js'))
    const children = Array.from({ length: PROCESSES }, () => Child.start<CrowdServerChild>(workplace, file))
    const childOf = (serverId: string) => children[Number(serverId.split('-')[1]) % PROCESSES]!
    const optionsOf = async (number: number, peers: string[]) => {
      const serverId = `game-${number}`
      return { serverId, secret, peers, found: number === 0, dataDir: await workplace.directory(serverId) }
    }
    const survey = async () => (await Promise.all(children.map((child) => child.ask('survey')))).flat()
    const startMs = performance.now()
    const elapsedSeconds = () => rounded((performance.now() - startMs) / 1_000, 1)

    const seed = await children[0]!.ask('start', [await optionsOf(0, [])])
    const others = await Promise.all(
      Array.from({ length: SERVERS - 1 }, (_, index) => optionsOf(index + 1, seed)),
    )
    await Promise.all(
      children.map((child) =>
        child.ask(
          'start',
          others.filter(({ serverId }) => childOf(serverId) === child),
        ),
      ),
    )
    const ready = elapsedSeconds()

    const isSettled = ({ alive, links, tier }: Awaited<ReturnType<typeof survey>>[number]) =>
      alive === SERVERS && (tier === 'core' || links <= 3)
    while (!(await survey()).every(isSettled)) {
      if (elapsedSeconds() > seconds) throw new Error(`the tiers have not settled within ${seconds} s`)
      await delay(500)
    }
    const settled = elapsedSeconds()

    const edges = (await survey()).filter(({ tier }) => tier === 'edge').map(({ serverId }) => serverId)
    const [giver, taker] = [edges[0]!, edges.at(-1)!]
    await childOf(giver).ask('deposit', giver)
    const takingMs = performance.now()
    const kind = await childOf(taker).ask('withdraw', taker)
    const withdrawalMs = performance.now() - takingMs
    report.line(this.description)
    report.rows([
      ['all are ready after', `${ready} s`],
      [`all see each other alive, and ${edges.length} edges have at most 3 links, after`, `${settled} s`],
      [`a withdrawal between two edges is ${kind} after`, milliseconds(withdrawalMs)],
    ])
    return { servers: SERVERS, ready_s: ready, settled_s: settled, withdrawal_ms: rounded(withdrawalMs, 1) }
  },
}
