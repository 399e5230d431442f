import t from 'tap'
import { until } from '../until.js'

t.test('a wait that never ends fails with the last value', async (t) => {
  let looks = 0n
  const mesh = { pass: async () => undefined }
  const options = { mesh, stepMs: 10, timeoutMs: 30, what: 'the count' }
  await t.rejects(
    until(() => ++looks, { ...options, is: 0n }),
    { message: 'after 30 ms, the count is still 4n instead of 0n' },
  )
  t.equal(await until(() => ++looks, { ...options, is: 6n }), 6n)
})
