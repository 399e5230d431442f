/** Runs several test files in one process, and tells the runner what each of them cost and whether it failed. */
import '../dist/test/without-async-hooks.js'
import t from 'tap'
import { cpuSeconds, report } from './test-cpu-time.mjs'

export function runTogether(names) {
  const fileOf = new Map()
  let loading
  let accountedSeconds = cpuSeconds()
  const account = (name, hasFailed) => {
    const seconds = cpuSeconds()
    report({ name, hasFailed, cpuSeconds: seconds - accountedSeconds })
    accountedSeconds = seconds
  }
  t.on('subtestAdd', (test) => fileOf.set(test, loading))
  t.on('subtestEnd', (test) => {
    const name = fileOf.get(test)
    if (name !== undefined) account(name, !test.passing())
  })
  // The imports are wrapped in a test, so that tap does not end while a file is still looking for its server.
  t.test('the files load', async () => {
    for (const name of names) {
      loading = name
      await import(`../dist/test/${name}.test.js`)
      account(name, false)
    }
  })
}
