import { rounded } from '../report.js'
import { processCpuMs } from '../thread-time.js'
import { Books } from './books.js'
import { type Claim, jainIndex, relativeShares, sum } from './fairness.js'
import type { Floor, Site } from './floor.js'
import type { Logistics } from './logistics.js'

export interface Figures {
  /** The mean of the kinds' Jain indexes, in the worst minute. */
  readonly jain: number
  /** The least that any machine got of any kind in any minute, as a multiple of its fair share. */
  readonly worst_share: number
  /** The most that a machine which pulses or renames itself got over the whole run, as such a multiple. Null if there is none. */
  readonly trick_share: number | null
  /** What the machines got, as a share of what they could have used. */
  readonly demand_met: number
  /** What the machines got, as a share of what was deposited. Null for a pool that began with a stock. */
  readonly delivered: number | null
  /** The mean content of the pool, in seconds of production. Null for a pool that began with a stock. */
  readonly idle_s: number | null
  readonly kb_per_s: number
  readonly frames_per_s: number
  /** For all servers together, with the game and the simulation of network and disks. */
  readonly cpu_ms_per_s: number
}

export interface Durations {
  readonly warmUpSeconds: number
  readonly seconds: number
}

const MINUTE_MS = 60_000
/** The interval at which idle stock is sampled. It does not divide a second, so that the samples meet every phase of a cycle. */
const SAMPLE_MS = 300
/** The count must be right after this many seconds in a row, because moves that are under way could hide a difference. */
const CALM_SECONDS = 3
const MOST_SECONDS_TO_REST = 120

/** Plays a factory, measures it after a warm-up, and then counts every item. @throws if the count is wrong */
export async function runFactory(floor: Floor, logistics: Logistics, durations: Durations): Promise<Figures> {
  const books = new Books(floor)
  const closing = new AbortController()
  const shifts = Promise.all(floor.sites.map((site) => work(site, logistics, closing.signal)))
  const measure = async () => {
    await logistics.pass(durations.warmUpSeconds * 1_000)
    const figures = await measureFor(durations.seconds, floor, books, logistics)
    closing.abort()
    await requireExactCount(floor, books, logistics)
    return figures
  }
  const [figures] = await Promise.all([measure(), shifts])
  return figures
}

/** Runs a server's cycles. A cycle does not wait for the calls of the one before, but their failure ends the run. */
function work(site: Site, logistics: Logistics, closing: AbortSignal): Promise<void> {
  return new Promise((resolve, reject) => {
    const cycle = async () => {
      if (closing.aborted) return resolve()
      logistics.after(site.cycleMs).then(cycle).catch(reject)
      for (const block of [...site.farms, ...site.machines]) block.work()
      await logistics.serve(site)
    }
    logistics.after(site.phaseMs).then(cycle).catch(reject)
  })
}

async function measureFor(
  seconds: number,
  floor: Floor,
  books: Books,
  logistics: Logistics,
): Promise<Figures> {
  const before = { ...books.totals(), ...logistics.traffic, cpuMs: processCpuMs() }
  const periods = Math.max(1, Math.floor((seconds * 1_000) / MINUTE_MS))
  const periodMs = (seconds * 1_000) / periods
  const minutes: Claim[][][] = []
  const idle: number[] = []
  const endRun = books.beginPeriod()
  while (minutes.length < periods) {
    const endPeriod = books.beginPeriod()
    for (let leftMs = periodMs; leftMs > 0; leftMs -= SAMPLE_MS) {
      await logistics.pass(Math.min(leftMs, SAMPLE_MS))
      const { deposited, received } = books.totals()
      idle.push(deposited - received)
    }
    minutes.push(endPeriod(periodMs))
  }

  const cpuMs = processCpuMs() - before.cpuMs
  const deposited = books.totals().deposited - before.deposited
  const received = books.totals().received - before.received
  const shares = minutes.map((kinds) => kinds.map(relativeShares))
  const tricks = endRun(seconds * 1_000).flatMap((rivals) =>
    relativeShares(rivals).filter((_, place) => rivals[place]!.isTricky),
  )
  const beganEmpty = floor.stock === 0
  return {
    jain: rounded(least(shares.map((kinds) => mean(kinds.map(jainIndex)))), 3),
    worst_share: rounded(least(shares.flat(2)), 2),
    trick_share: tricks.length > 0 ? rounded(Math.max(...tricks), 2) : null,
    demand_met: rounded(received / sum(minutes.flat(2).map(({ wanted }) => wanted)), 3),
    delivered: beganEmpty ? rounded(received / deposited, 3) : null,
    idle_s: beganEmpty ? rounded(mean(idle) / (deposited / seconds), 1) : null,
    kb_per_s: rounded((logistics.traffic.bytes - before.bytes) / 1_000 / seconds, 2),
    frames_per_s: Math.round((logistics.traffic.frames - before.frames) / seconds),
    cpu_ms_per_s: rounded(cpuMs / seconds, 1),
  }
}

/** Lets the stopped factory come to rest, until every server has exactly what the books say of every kind. */
async function requireExactCount(floor: Floor, books: Books, logistics: Logistics): Promise<void> {
  let wrong: string | undefined
  let calmSeconds = 0
  for (let second = 0; second < MOST_SECONDS_TO_REST; second++) {
    await logistics.pass(1_000)
    const item = floor.items.find((each) =>
      logistics.pooled(each).some((count) => count !== books.expected(each)),
    )
    if (item !== undefined)
      wrong = `${books.expected(item)} ${item}, but has ${logistics.pooled(item).join(', ')}`
    calmSeconds = item === undefined ? calmSeconds + 1 : 0
    if (calmSeconds === CALM_SECONDS) return
  }
  throw new Error(`items were lost or doubled: the pool should have ${wrong}`)
}

function mean(values: readonly number[]): number {
  return sum(values) / values.length
}

function least(values: readonly number[]): number {
  return values.reduce((one, other) => Math.min(one, other))
}
