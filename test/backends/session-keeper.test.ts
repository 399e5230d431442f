import { setImmediate as nextTurn } from 'node:timers/promises'
import t from 'tap'
import { SessionKeeper } from '../../src/backends/driver/session-keeper.js'
import { MemoryBackend } from '../../src/index.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'

t.test('a call that hangs ends with its session, and does not hold up the next one', async (t) => {
  const nothing = () => undefined
  const keeper = new SessionKeeper({
    backend: new MemoryBackend(),
    environment: createRealEnvironment(),
    logger: { debug: nothing, info: nothing, warn: nothing, error: nothing },
    clusterId: 'test',
    serverId: 'a',
    admit: async () => undefined,
    onNews: nothing,
    onUp: nothing,
    onDown: nothing,
  })
  t.teardown(() => keeper.stop())
  await keeper.start()
  const hanging = keeper.use((call) => call(() => new Promise(nothing))).then(() => 'ended')
  await keeper.use((call) => call(() => Promise.reject(new Error('the connection broke'))))
  t.equal(await Promise.race([hanging, nextTurn('hangs')]), 'ended')
})
