import type { History } from '../history/history.js'
import type { Operation } from '../history/records.js'

/** Enough points to fill a wide screen. */
const MAX_POINTS = 400
const SHORTEST_STEP_MS = 100

/** Rates and latencies of the operations, grouped by the interval in which they began. */
export interface TimeSeries {
  /** The start of each interval, in seconds. */
  readonly times: readonly number[]
  /** Operations a second, in the order of the servers. */
  readonly servers: readonly {
    readonly ok: readonly number[]
    readonly failed: readonly number[]
    readonly unknown: readonly number[]
  }[]
  /**
   * The 50th and 99th percentiles of the latency of successful operations in milliseconds, or null if there were
   * none.
   */
  readonly median: readonly (number | null)[]
  readonly slowest: readonly (number | null)[]
}

export function timeSeriesOf({ run, operations }: History): TimeSeries {
  const endMs =
    run.converged ?? run.rested ?? operations.reduce((last, { end = 0 }) => Math.max(last, end), 0)
  const beginMs = operations.reduce((first, { start }) => Math.min(first, start), endMs)
  const stepMs = Math.max(SHORTEST_STEP_MS, (endMs - beginMs) / MAX_POINTS)
  const count = Math.max(1, Math.ceil((endMs - beginMs) / stepMs) + 1)
  const steps = Array.from({ length: count }, (): Operation[] => [])
  for (const operation of operations) steps[Math.floor((operation.start - beginMs) / stepMs)]?.push(operation)
  const rate = (server: string, outcome: Operation['outcome']) =>
    steps.map((step) => {
      const own = step.filter((each) => each.server === server && each.outcome === outcome)
      return Math.round((own.length * 10_000) / stepMs) / 10
    })
  const spans = steps.map((step) =>
    step
      .flatMap(({ outcome, start, end }) => (outcome === 'ok' && end !== undefined ? [end - start] : []))
      .sort((left, right) => left - right),
  )
  const at = (share: number) => spans.map((span) => span[Math.floor(span.length * share)] ?? null)
  return {
    times: steps.map((_, index) => Math.round(beginMs + index * stepMs) / 1000),
    servers: run.servers.map((server) => ({
      ok: rate(server, 'ok'),
      failed: rate(server, 'failed'),
      unknown: rate(server, 'unknown'),
    })),
    median: at(0.5),
    slowest: at(0.99),
  }
}

export interface Leadership {
  readonly server: string
  readonly start: number
  readonly end: number
}

/**
 * Returns when each server believed that it was the Raft leader. Two periods overlap until the old leader sees the
 * new term. A server reports no election that took place before it began to serve, so its samples count too.
 */
export function leadershipsOf({ run, notices, faults, raft }: History): Leadership[] {
  const endOfRun =
    run.converged ?? run.rested ?? [...notices, ...raft].reduce((last, { at }) => Math.max(last, at), 0)
  return run.servers.flatMap((server) => {
    const outages = faults.filter(({ down }) => down.includes(server))
    const sampled = raft
      .filter(({ at }) => !outages.some(({ start, end }) => start <= at && at < end))
      .map(({ leader = '', ...sample }) => ({ ...sample, subject: leader }))
    const heard = [...notices.filter(({ type }) => type === 'leader'), ...sampled]
      .filter((each) => each.server === server)
      .sort((left, right) => left.at - right.at)
    const periods: Leadership[] = []
    for (const [index, { at, subject }] of heard.entries()) {
      if (subject !== server) continue
      const stops = outages.map(({ start }) => start).filter((start) => start > at)
      const end = Math.min(heard[index + 1]?.at ?? Math.max(at, endOfRun), ...stops)
      const start = periods.at(-1)?.end === at ? periods.pop()!.start : at
      periods.push({ server, start, end })
    }
    return periods
  })
}

export interface Accepted {
  readonly ok: number
  readonly all: number
}

/** For each fault and server: the operations that began meanwhile, and how many were accepted. */
export function acceptedDuringFaults({ run, faults, operations }: History): readonly (readonly Accepted[])[] {
  return faults.map(({ start, end }) => {
    const during = operations.filter((each) => each.start >= start && each.start <= end)
    return run.servers.map((server) => {
      const own = during.filter((each) => each.server === server)
      return { ok: own.filter(({ outcome }) => outcome === 'ok').length, all: own.length }
    })
  })
}

/** A member that has given no sample for so long is down or frozen. */
const SAMPLE_LASTS_MS = 1_000

/** Term or commit index of each server at those times, which are in seconds. */
export function raftSeriesOf(
  { raft, run }: History,
  times: readonly number[],
  field: 'term' | 'commit',
): (number | null)[][] {
  return run.servers.map((server) => {
    const samples = raft.filter((sample) => sample.server === server)
    let next = 0
    return times.map((time) => {
      while (next < samples.length && samples[next]!.at <= time * 1000) next += 1
      const sample = samples[next - 1]
      return sample && time * 1000 - sample.at < SAMPLE_LASTS_MS ? sample[field] : null
    })
  })
}
