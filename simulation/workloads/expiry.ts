import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import { keptOf } from '../run/kept.js'
import { type Run, textOf } from '../run/run.js'
import { hasCode } from './counters.js'
import { events } from './events.js'
import type { Workload } from './workload.js'

const REFUSALS = new Set(['NOT_RUNNING', 'DISK_FULL', 'JOURNAL_FAILED', 'OVERLOADED'])
const OPERATIONS_PER_SECOND = 3
const MAX_RETRIES = 4
/** Retries come within this many retentions after the first try. */
const RETRY_RETENTIONS = 1.5
const VALUES_PER_SECOND = 1
/** Times to live of values that are set in the healed mesh. */
const CALM_TIME_TO_LIVE_MS = 10_000
const AMOUNT = 5n
const STORAGE = 'vault'
/**
 * What is kept is gone everywhere after so many retentions, and this long: crashes take up to half of the running time of
 * a start.
 */
const GONE_RETENTIONS = 2
const GONE_MS = CALM_TIME_TO_LIVE_MS + 6_000

/** Operations that are tried again at any server, and events, while what is kept for them expires. */
export const expiry: Workload = {
  name: 'expiry',
  begin(run) {
    events.begin(run)
    const random = run.cluster.kernel.random.fork('workload-expiry')
    const { node, safetyMs } = run.options
    const retryMs = node.operationRetentionMs! * RETRY_RETENTIONS
    for (let number = 0; number < (VALUES_PER_SECOND * safetyMs) / 1000; number++) {
      const draw = random.fork(`value-${number}`)
      const server = draw.pick(run.cluster.servers)
      const timeToLiveMs = draw.integer(500, 10_000)
      run.cluster.after(draw.uniform() * safetyMs, () =>
        setValue(run, server, `timed-${number}`, timeToLiveMs, false),
      )
    }
    const count = Math.ceil((OPERATIONS_PER_SECOND * safetyMs) / 1000)
    for (let number = 0; number < count; number++) {
      const draw = random.fork(number)
      const atMs = draw.uniform() * safetyMs
      const home = draw.pick(run.cluster.servers)
      run.cluster.after(atMs, () => ask(run, home, `once-${number}`))
      for (let retry = draw.integer(1, MAX_RETRIES); retry > 0; retry--) {
        const server = draw.chance(0.5) ? home : draw.pick(run.cluster.servers)
        run.cluster.after(atMs + draw.uniform() * retryMs, () => ask(run, server, `once-${number}`))
      }
    }
  },
  finish(run) {
    for (const server of run.cluster.servers)
      setValue(run, server, `calm-${server.number}`, CALM_TIME_TO_LIVE_MS, true)
    const { node } = run.options
    const waitMs = GONE_RETENTIONS * Math.max(node.retentionMs!, node.operationRetentionMs!) + GONE_MS
    for (const server of run.cluster.servers) {
      const waited = new Promise<void>((resolve) => run.cluster.after(waitMs, resolve))
      run.ask(server, 'forget everything', waited, () => {
        const [kept] = server.node === undefined ? [] : keptOf(server.node)
        if (kept !== undefined) run.fail('K2', `${server.name} keeps ${kept} for ever`, server.number)
      })
    }
  },
}

function setValue(
  run: Run,
  server: Server<MeshNode>,
  key: string,
  timeToLiveMs: number,
  isCalm: boolean,
): void {
  run.cluster.within(server, (node) => {
    try {
      const receipt = node.state.set(key, Uint8Array.of(1), { timeToLiveMs })
      run.timedValues.push({ key, setUs: run.nowUs, timeToLiveMs, isCalm })
      run.ask(server, `set ${key}`, receipt.durable, (error) => {
        if (error !== undefined && !hasCode(error, REFUSALS))
          run.fail('O2', `set: ${textOf(error)}`, server.number)
      })
    } catch (error) {
      if (!hasCode(error, REFUSALS)) run.fail('O2', `set refused: ${textOf(error)}`, server.number)
    }
  })
}

/** Deposits an item of its own under its id: at most once where the first try is known, for as long as ids are kept. */
function ask(run: Run, server: Server<MeshNode>, operationId: string): void {
  run.cluster.within(server, (node) => {
    const storage = node.storage(STORAGE)
    const item = `sim:${operationId.replace('-', '_')}`
    const before = storage.visible(item)
    try {
      const receipt = storage.deposit(item, AMOUNT, { operationId })
      if (storage.visible(item) === before) return
      const repeated = run.repeated.get(operationId) ?? { firstUs: run.nowUs, effects: 0 }
      run.repeated.set(operationId, { ...repeated, effects: repeated.effects + 1 })
      if (before > 0n) run.checked('K1')
      if (before > 0n && run.nowUs < keptUntilUs(run, repeated.firstUs))
        run.fail('K1', `${operationId} took effect again within its retention`, server.number)
      const what = { kind: 'deposit', storage: STORAGE, item, amount: AMOUNT } as const
      const entry = run.ledger.record({ ...what, server: server.number, atUs: run.nowUs })
      // Of two deposits that did not know of each other, one is taken back.
      entry.isOptional = repeated.effects > 0
      run.ask(server, operationId, receipt.durable, (error) => {
        if (error === undefined) entry.durableUs = run.nowUs
        else if (!hasCode(error, REFUSALS)) run.fail('O2', `${operationId}: ${textOf(error)}`, server.number)
      })
    } catch (error) {
      if (!hasCode(error, REFUSALS)) run.fail('O2', `${operationId}: ${textOf(error)}`, server.number)
    }
  })
}

/** No server's clock has counted the whole retention before. */
function keptUntilUs({ options }: Run, firstUs: number): number {
  return firstUs + (options.node.operationRetentionMs! * 1_000) / (1 + options.maxClockDrift)
}
