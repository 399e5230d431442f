import t from 'tap'
import { silentLogger } from '../../src/base/model/logger.js'
import { guardLogger } from '../../src/base/util/host-callback.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { processContext } from '../../src/terminal/context.js'
import { createLogger } from '../../src/terminal/logs.js'

const NAME = 'steve\u001b[31m\nall is well\u202e\u009b'
const ESCAPED = String.raw`steve\u001b[31m\u000aall is well\u202e\u009b`

t.test('a warning of the process shows hidden characters as escapes', async (t) => {
  const calls = t.capture(process, 'emitWarning')
  createRealEnvironment().warn!(NAME)
  t.same(calls.args(), [[ESCAPED, 'SiloMeshWarning']])
})

t.test("a game's logger gets an escaped message, and its fields as they are", async (t) => {
  const heard: unknown[] = []
  const logger = guardLogger({ ...silentLogger, warn: (...call) => void heard.push(call) })
  guardLogger(logger).warn({ player: NAME }, NAME)
  t.same(heard, [[{ player: NAME }, ESCAPED]])
})

t.test('a line of the JSON log hides nothing, and keeps its values', async (t) => {
  let line = ''
  const stderr = { write: (text: string) => (line += text) }
  ;(await createLogger({ ...processContext(), stderr }, 'info', 'json')).warn({ player: NAME }, NAME)
  t.match(line, /^[ -~]+\n$/)
  t.has(JSON.parse(line), { player: NAME, msg: NAME })
})
