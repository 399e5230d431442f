import { setFlagsFromString } from 'node:v8'
import { Worker } from 'node:worker_threads'
import type { Benchmark } from './benchmark.js'
import type { Report } from './report.js'
import type { ScaleNews, ScaleResult } from './scale-run.js'

const SIZES = (process.env.SILO_BENCH_SERVERS ?? '10,100,1000').split(',').map(Number)
/**
 * The nodes take turns in one heap, so the garbage of each lives a thousand times as long as in a process of its own.
 * With the default young generation most of it would be promoted, so each size runs in a thread with a larger one.
 */
const HEAP = { maxYoungGenerationSizeMb: 768, maxOldGenerationSizeMb: 12_288 }

/**
 * Meshes of whole nodes in virtual time, beside the cost of linking every server with every other. It takes nine minutes and 11 GB of
 * memory, nearly all of it for the largest mesh, and `SILO_BENCH_SERVERS` selects other sizes.
 *
 * It starts three servers one after another, and then triples the mesh every three seconds. Each new server gets the addresses of three
 * of the oldest √N, in rotation, where N is the size before its wave.
 */
export const scale: Benchmark = {
  description: 'links, traffic and healing of meshes of 10, 100 and 1,000 servers, in virtual time',
  defaultSeconds: 1,
  async run({ report }) {
    // V8 takes the slow progress of a large mesh for idleness, and would compact gigabytes every two minutes.
    setFlagsFromString('--no-memory-reducer')
    let last = {}
    for (const size of SIZES) last = await measureInThread(size, report)
    return last
  },
}

async function measureInThread(size: number, report: Report): Promise<ScaleResult> {
  const worker = new Worker(new URL('./scale-run.js', import.meta.url), {
    workerData: size,
    resourceLimits: HEAP,
  })
  try {
    return await new Promise((resolve, reject) => {
      worker.on('message', (news: ScaleNews) =>
        typeof news === 'string' ? report.line(news) : resolve(news),
      )
      worker.on('error', reject)
      worker.on('exit', () => reject(new Error(`the run of ${size} servers ended without a result`)))
    })
  } finally {
    await worker.terminate()
  }
}
