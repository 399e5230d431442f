import { readFileSync } from 'node:fs'
import t from 'tap'
import * as timings from '../../../src/base/model/timings.js'
import { ArrivalHistory } from '../../../src/mesh/gossip/core/failure-detector.js'
import { DEAD_PHI } from '../../../src/mesh/gossip/gossip-driver.js'
import { NODE_OPTIONS } from '../../../src/node/config/node-options.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const read = (path: string) => readFileSync(new URL(`../../../../${path}`, import.meta.url), 'utf8')
const java = (file: string) => read(`integrations/java/src/main/java/silomesh/${file}.java`)

/** The silence after which the failure detector gives up a server whose heartbeats had been regular. */
function deadAfterMs({
  acceptablePauseMs,
  heartbeatIntervalMs: intervalMs,
}: timings.DetectorTimings): number {
  const history = new ArrivalHistory(0, { intervalMs, acceptablePauseMs, suspectPhi: 0, deadPhi: DEAD_PHI })
  for (let beat = 1; beat <= 10; beat++) history.heard(beat * intervalMs)
  let silentMs = 0
  while (history.phi(10 * intervalMs + silentMs) < DEAD_PHI) silentMs += intervalMs / 10
  return silentMs
}

t.test('the failure detector decides before a silent link closes or a name is given up', async (t) => {
  for (const heartbeatIntervalMs of [50, 1_000, 60_000])
    for (const acceptablePauseMs of [0, 2_000, 60_000, 3_600_000]) {
      const detector = { heartbeatIntervalMs, acceptablePauseMs }
      const limits = [timings.silentLinkMs(detector), timings.nameFreedMs(detector)]
      t.ok(deadAfterMs(detector) < Math.min(...limits), JSON.stringify(detector))
    }
})

t.test('each step of a stop ends before the limit around it', async (t) => {
  const javaKillsMs = Number(/STOP_TIMEOUT_MS = ([\d_]+)/.exec(java('EmbeddedNode'))![1]!.replaceAll('_', ''))
  const limits = [timings.HAND_OVER_MS, timings.PACK_AT_STOP_MS, timings.SUPERVISED_STOP_MS, javaKillsMs]
  t.strictSame(
    limits,
    [...new Set(limits)].sort((left, right) => left - right),
  )
})

t.test('the steps of a stop and of a departure fit into the grace periods', async (t) => {
  const snapshotMs = timings.SUPERVISED_STOP_MS - timings.PACK_AT_STOP_MS
  const departureMs = Object.values(timings.DEPARTURE_STEPS_MS).reduce((sum, ms) => sum + ms)
  t.ok(timings.LAST_SAVES_MS + timings.SUPERVISED_STOP_MS <= timings.STOP_GRACE_MS)
  const justStartedMs = timings.NUMBERING_MS + NODE_OPTIONS.rejoinGraceMs.default
  t.ok(justStartedMs + departureMs + snapshotMs <= timings.DEPARTURE_GRACE_MS, `${departureMs} ms`)
})

t.test('the manual and the files for deployment advise those periods', async (t) => {
  const [stop, departure] = [timings.STOP_GRACE_MS / 1_000, timings.DEPARTURE_GRACE_MS / 1_000]
  t.match(read('deploy/compose.yml'), `stop_grace_period: ${departure}s`)
  for (const unit of ['silo-mesh', 'silo-mesh-game'])
    t.match(read(`deploy/${unit}@.service`), `TimeoutStopSec=${departure}\n`)
  t.match(read('docs/operations/deploying.md'), `kill_timeout: ${timings.DEPARTURE_GRACE_MS}`)
  t.match(read('docs/operations/deploying.md'), `terminationGracePeriodSeconds: ${departure}\``)
  t.match(read('docs/operations/running.md'), `**${stop} s for a stop, and ${departure} s for a departure**`)
  const page = read('docs/internals/stopping.md')
  t.match(page, `| **${stop} s** | **${departure} s** |`)
  t.strictSame(
    [...page.matchAll(/\| ([\d.]+) s \|$/gm)].map(([, seconds]) => 1_000 * Number(seconds)),
    Object.values(timings.DEPARTURE_STEPS_MS),
  )
})

t.test('a server that stays away loses its saves before its place', async (t) => {
  t.ok(timings.TAKE_OVER_AFTER_MS < timings.TAKE_OVER_SILENT_AFTER_MS)
  t.ok(timings.SILENT_LINK_FLOOR_MS < timings.TAKE_OVER_SILENT_AFTER_MS, 'a dead link is dialled again first')
  t.ok(timings.TAKE_OVER_SILENT_AFTER_MS < timings.RETIRE_AFTER_MS)
})

t.test('an undo can repeat a lost request for rights', async (t) => {
  t.ok(timings.BORROW_TIMEOUT_MS < timings.UNDO_BORROW_MS)
})

t.test('a pause that the option accepts is not cut short', async (t) => {
  await using mesh = new TestMesh()
  const lobby = await mesh.start('lobby', { acceptablePauseMs: 60_000 })
  await mesh.start('mine', { acceptablePauseMs: 60_000 })
  await mesh.pass(10_000)
  const status = () => lobby.members.list().find(({ serverId }) => serverId === 'mine')!.status
  for (let second = 0; second < 58; second++) await mesh.freeze('mine', 1_000)
  t.equal(status(), 'alive')
  for (let second = 0; second < 20; second++) await mesh.freeze('mine', 1_000)
  t.equal(status(), 'dead')
})
