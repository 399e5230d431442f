/**
 * The databases of the Java client's tests. It prints a line with their URLs, or with the reason why they cannot run, and
 * runs until its standard input ends.
 */
import { once } from 'node:events'
import { startDatabases, withoutDatabases } from './private-databases.js'

const teardowns: (() => unknown)[] = []
try {
  const owner = { teardown: (task: () => unknown) => void teardowns.push(task) }
  console.log(withoutDatabases || Object.values(await startDatabases(owner)).join(' '))
  await once(process.stdin.resume(), 'end')
} finally {
  for (const task of teardowns.reverse()) await task()
}
