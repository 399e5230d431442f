import { isForwarding } from '../../../src/backends/driver/keys/forwarding.js'
import type { Backend, ServerMessage } from '../../../src/index.js'
import type { TestMesh } from '../../../src/testing.js'

/** One server's way to a backend. A test may change it at any time. */
export interface Way {
  roundTripMs: number
  isDown?: boolean
  /** Changes, repeats or drops a message about a forwarded command. */
  alter?: ((message: ServerMessage) => ServerMessage[]) | undefined
}

/** The backend as that server sees it, in virtual time. */
export function delayedBackend(mesh: TestMesh, backend: Backend, server: string, way: Way): Backend {
  const travel = async () => {
    await mesh.sleep(server, way.roundTripMs / 2)
    if (way.isDown) throw new Error('the backend is down')
  }
  const delayed = <Calls extends object>(calls: Calls): Calls => {
    const slow = Object.entries(calls).map(([name, call]) => [
      name,
      (...values: unknown[]) => travel().then(() => call(...values).finally(travel)),
    ])
    return Object.fromEntries(slow)
  }
  return {
    name: backend.name,
    async connect(options) {
      if (way.isDown) throw new Error('the backend is down')
      const { cells, keys, messages, ...session } = await backend.connect(options)
      const send = (all: readonly ServerMessage[]) =>
        messages.send(all.flatMap((each) => (way.alter && isForwarding(each.bytes) ? way.alter(each) : each)))
      return {
        ...session,
        cells: delayed(cells),
        keys: delayed(keys),
        messages: delayed({ ...messages, send }),
      }
    },
  }
}
