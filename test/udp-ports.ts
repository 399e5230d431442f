import { randomInt } from 'node:crypto'
import { once } from 'node:events'
import { createServer } from 'node:net'

/** Below those of `freePort`, and those that the system gives out. */
const FIRST_PORT = 12_000
const BLOCK_PORTS = 40
const BLOCKS = 200

/** The first of 40 UDP ports that no other test on this machine uses: a TCP socket holds the same number. */
export async function udpPorts(): Promise<number> {
  for (;;) {
    const port = FIRST_PORT + BLOCK_PORTS * randomInt(BLOCKS)
    try {
      await once(createServer().listen(port, '127.0.0.1').unref(), 'listening')
      return port
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EADDRINUSE') throw error
    }
  }
}
