import { execFile } from 'node:child_process'
import { setTimeout as sleep } from 'node:timers/promises'
import { promisify } from 'node:util'
import { buildJava } from '../play/java-build.js'
import { Sidecar } from '../play/sidecar.js'
import type { Benchmark } from './benchmark.js'
import { startRedis } from './redis-server.js'
import { milliseconds, rounded } from './report.js'
import { median, percentile } from './statistics.js'

const TICKS_A_SECOND = 20

/** The milliseconds of each tick, as integrations/java/bench prints them. Redis's are absent if it is not installed. */
interface Samples {
  readonly mesh: number[]
  /** The part of a tick in which the game's thread makes its calls. */
  readonly calls: number[]
  readonly redis?: number[]
  readonly unchecked?: number[]
}

/**
 * Ticks of 500 deposits and 500 withdrawals from the Java client, with the ledger, from the first call until the
 * last result is durable and delivered. Redis gets the same tick as one pipeline, with `appendfsync always`.
 */
export const gameApi: Benchmark = {
  description: '1,000 durable, scoped operations a tick from Java, beside a Redis pipeline',
  defaultSeconds: 30,
  async run({ report, seconds, workplace }) {
    const classPath = buildJava(await workplace.directory('java'), ['bench'])
    const redis = await startRedis(workplace, 'fsync-always')
    const node = await Sidecar.create('bench', await workplace.directory('node'))
    await node.command('init', '--cluster', 'bench', '--server', 'bench', '--listen', '127.0.0.1:0')
    workplace.onClose(() => node.program.kill())
    for (node.start(); !node.isUp; await sleep(20)) if (node.program.failure) throw node.program.failure

    const ticks = Math.max(2, Math.round(seconds * TICKS_A_SECOND))
    const args = [
      '-cp',
      classPath,
      'Ticks',
      node.url,
      node.tokenFile,
      String(ticks),
      String(redis?.port ?? 0),
    ]
    const { stdout } = await promisify(execFile)('java', args, { maxBuffer: 64 * 1024 * 1024 })
    const { calls, mesh, redis: checked, unchecked } = JSON.parse(stdout) as Samples

    const spread = (samples?: number[]) =>
      samples
        ? `median ${milliseconds(median(samples))}, p99 ${milliseconds(percentile(samples, 0.99))}`
        : 'redis-server is not installed'
    const ratio = (samples?: number[]) => (samples ? rounded(median(mesh) / median(samples), 2) : null)
    report.line(`${ticks} ticks of 500 deposits and 500 withdrawals, durable before the answer`)
    report.rows([
      ['game API, with a scope', spread(mesh)],
      ["  of which the game's calls", spread(calls)],
      ['Redis, withdrawing by a script', spread(checked)],
      ['Redis, HINCRBY without a check', spread(unchecked)],
      ["our median to Redis's", `${ratio(checked) ?? '-'} and ${ratio(unchecked) ?? '-'}`],
    ])
    return {
      ticks,
      tick_p50_ms: rounded(median(mesh), 2),
      tick_p99_ms: rounded(percentile(mesh, 0.99), 2),
      calls_p50_ms: rounded(median(calls), 2),
      redis_p50_ms: checked ? rounded(median(checked), 2) : null,
      redis_unchecked_p50_ms: unchecked ? rounded(median(unchecked), 2) : null,
      time_ratio: ratio(checked),
      unchecked_time_ratio: ratio(unchecked),
    }
  },
}
