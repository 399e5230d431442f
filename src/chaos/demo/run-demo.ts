import type { CommandContext } from '../../terminal/context.js'
import { historyOf } from '../core/history/history.js'
import { moduleBeside } from '../harness/chaos-server.js'
import { collectHistory, converge, rest } from '../harness/finish.js'
import { MeshChaos } from '../harness/mesh-chaos.js'
import { onStage } from '../harness/run-scenario.js'
import { type Cast, PATIENCE_MS, type Stage } from '../harness/stage.js'
import { ChaosInputError } from '../input-error.js'
import type { DatabaseType } from '../players/database-pools.js'
import type { AuditRow } from './audit-verdict.js'
import { LOOT_DATA_SOURCE } from './loot.js'
import { type DemoResult, resultOf } from './result.js'
import { playDemo } from './scenario.js'
import type { DemoMethods } from './server-process.js'

const CAST: Cast = {
  cluster: 'demo',
  servers: ['lobby-1', 'lobby-2', 'lobby-3'],
  module: moduleBeside(import.meta.url, './server-process'),
  counted: 'operations acknowledged',
  hasPlayers: true,
}

export interface DemoOptions {
  /** How long the players play. */
  readonly seconds: number
  readonly seed: number
  /** One of `PRIVATE_BACKENDS`, which the demo starts for itself. Without it, links connect the servers. */
  readonly backend?: string
  /** A private database for the players' saves, which are in a folder otherwise. */
  readonly saves?: DatabaseType
  /** Whether to keep the directory with the data and the witness logs. */
  readonly keep: boolean
  /** Whether one server serves the dashboard. */
  readonly dashboard?: boolean
}

/** Plays the demo on the chaos harness. @throws ProcessFailure, or AbortedError on Ctrl-C */
export async function runDemo(context: CommandContext, options: DemoOptions): Promise<DemoResult> {
  context.stderr.write(`items and drop chances: ${LOOT_DATA_SOURCE}; seed ${options.seed}\n`)
  try {
    const { dashboard = false } = options
    const announce = (url: string) => context.stderr.write(`\nopen the dashboard: ${url}\n\n`)
    return await onStage(context, CAST, options, (stage) => play(stage, dashboard ? announce : undefined))
  } catch (error) {
    // A backend that cannot start fails the demo with its own error. CHAOS_INPUT has the exit code of `chaos`.
    throw error instanceof ChaosInputError ? (error.cause ?? error) : error
  }
}

async function play(stage: Stage, onDashboard: ((url: string) => void) | undefined): Promise<DemoResult> {
  const { options, progress } = stage
  const where = options.backend ? ` on ${options.backend}, with no link between them` : ''
  await progress.step(`three servers start${where}: ${CAST.servers.join(', ')}`, () => stage.open())
  // The demo kills the leader, which is usually the first server. Should it be this one, the same port is opened again.
  const host = CAST.servers.at(-1)!
  const serve = (port: number) => stage.server(host).calling<DemoMethods>().call('dashboard', { port })
  const url = onDashboard && (await serve(0))
  if (url) onDashboard(url)
  const onRestart = async (server: string) => url && server === host && serve(Number(new URL(url).port))
  const counts = await playDemo(new MeshChaos(stage), stage, onRestart)
  const atRest = await progress.step('everybody logs out, and every inventory is counted', () => rest(stage))
  return progress.step('all servers compare what is in their storages', async () => {
    const ending = await converge(stage, atRest)
    const audits = await readAudits(stage)
    const history = historyOf(await collectHistory(stage, { name: 'demo', title: 'the demo' }, ending))
    await stage.all((server) => server.stop())
    return resultOf(history, { counts, audits, seconds: Math.round(stage.now() / 100) / 10 })
  })
}

/** An audit takes time, and a transfer that moves an item meanwhile makes two audits differ. They are then read again. */
async function readAudits(stage: Stage): Promise<readonly (readonly AuditRow[])[]> {
  let audits: (readonly AuditRow[])[] = []
  await stage.becomes(PATIENCE_MS, async () => {
    audits = await stage.all((server) => server.calling<DemoMethods>().call('audit', undefined))
    return new Set(audits.map((rows) => JSON.stringify(rows))).size === 1
  })
  return audits
}
