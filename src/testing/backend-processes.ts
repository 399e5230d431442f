import assert from 'node:assert/strict'
import { ForkedProgram } from '../platform/forked-program.js'
import type { CheckBackend } from './backend-conformance.js'
import type { BackendProcessHandlers } from './backend-process.js'

/** Servers that share nothing but the store: no memory, no links and no clock of their own process. */
export function checkProcesses(check: CheckBackend, program: string | URL): void {
  check('servers in processes of their own deposit, borrow, settle and audit', async (bench) => {
    const start = (id: string) =>
      new ForkedProgram<BackendProcessHandlers>({ id, module: program }).launch([
        bench.place,
        bench.clusterId,
        id,
      ])
    const [one, two] = [start('one'), start('two')]
    try {
      for (const server of [one, two])
        await bench.until('the processes hear each other', async () => (await server.ask('met')) === '2')
      await one.ask('deposit', 100)
      await bench.until('the other process sees 100', async () => (await two.ask('quantity')) === '100')
      assert.equal(await two.ask('withdraw', 60), 'confirmed')
      await bench.until('the first process sees 40', async () => (await one.ask('quantity')) === '40')
      await bench.until('the audit is balanced', async () => (await one.ask('audit')) === 'balanced 2')
      await two.kill()
      await one.ask('deposit', 2)
      await one.ask('stop')
      const three = start('three')
      try {
        await bench.until('a later process sees 42', async () => (await three.ask('quantity')) === '42')
      } finally {
        await three.kill()
      }
    } finally {
      await one.kill()
      await two.kill()
    }
  })
}
