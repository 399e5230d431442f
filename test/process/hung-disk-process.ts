/** A game server whose writes hang from its first message on. One of its threads is then really blocked, as a disk would block it. */
import { open } from 'node:fs/promises'
import type { Disk } from '../../src/base/ports/environment.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { startServer } from '../../src/server.js'

const [directory, fifo] = process.argv.slice(2) as [string, string]
const environment = createRealEnvironment()
let hang: Promise<unknown> | undefined

const real = environment.disk
const openAppend = real.openAppend.bind(real)
real.openAppend = async (...call: Parameters<Disk['openAppend']>) => {
  const file = await openAppend(...call)
  const append = file.append.bind(file)
  file.append = (...write) => (hang ? hang.then(() => append(...write)) : append(...write))
  return file
}

const server = await startServer({
  environment,
  dataDir: `${directory}/data`,
  saves: `${directory}/saves`,
  player: { create: () => ({ bag: {} }), inventory: ({ bag }) => bag },
})
await server.logIn('ann')
// Opening a pipe that nobody writes to never returns.
hang = open(fifo, 'r')
server.node.storage('vault').deposit('game:gem', 1)
process.stdout.write('hung\n')
