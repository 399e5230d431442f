import { cpSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import type { Environment } from '../../src/index.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { until } from '../until.js'
import { LoopbackMesh } from './loopback-mesh.js'

/** Longer than any test, so that no timer of this length ends by itself. */
const rejoinGraceMs = 3_600_000

/** A real environment that lists the delays of its pending timers. */
function watchedEnvironment(): { environment: Environment; pending(): number[] } {
  const real = createRealEnvironment()
  const timers = new Map<object, number>()
  const after = (delayMs: number, task: () => void) => {
    const timer = real.scheduler.after(delayMs, () => {
      timers.delete(timer)
      task()
    })
    timers.set(timer, delayMs)
    return {
      cancel() {
        timers.delete(timer)
        timer.cancel()
      },
    }
  }
  return {
    environment: { ...real, scheduler: { ...real.scheduler, after } },
    pending: () => [...timers.values()],
  }
}

t.test('a new server leaves no timer when it stops', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { environment, pending } = watchedEnvironment()
  const one = await mesh.start('one')
  const two = await mesh.startInMemory('two', { peers: [one.address], environment, rejoinGraceMs })
  await two.storage('vault').deposit('minecraft:dirt', 1).reached('STRONG', { timeoutMs: 600_000 })
  await two.stop()
  t.same(pending(), [])
})

t.test('nor does one that waits for its peers', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { environment, pending } = watchedEnvironment()
  const alone = await mesh.start('alone', { peers: ['ws://127.0.0.1:1'], environment })
  await alone.stop()
  t.same(pending(), [])
})

t.test('nor does one whose name another process has taken', async (t) => {
  const mesh = new LoopbackMesh(t)
  const { environment, pending } = watchedEnvironment()
  const { one, two } = await mesh.linked({ one: {}, two: {} })
  await two.stop()
  const dataDir = join(mesh.directory, 'copy')
  cpSync(join(mesh.directory, 'two'), dataDir, { recursive: true })
  const peers = [one.address]
  const copy = await mesh.start('two', { peers, dataDir })
  await copy.storage('vault').deposit('minecraft:dirt', 1).reached('STRONG', { timeoutMs: 600_000 })
  await copy.stop()
  const original = await mesh.start('two', { peers, environment })
  await until(() => original.storage('vault').quantity('minecraft:dirt'), { is: 1n })
  await original.stop()
  t.same(pending(), [])
})
