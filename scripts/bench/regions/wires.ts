import { once } from 'node:events'
import { type AddressInfo, connect, createServer, Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'

export const REGIONS = ['us', 'eu', 'asia'] as const
export type Region = (typeof REGIONS)[number]
/** By the port of a target, that of the wire which leads there from one region. */
export type Routes = Record<number, number>

const ROUND_TRIPS_MS: Readonly<Record<string, number>> = { 'eu us': 90, 'asia us': 150, 'asia eu': 250 }

export const roundTripMs = (...regions: [Region, Region]): number =>
  ROUND_TRIPS_MS[regions.sort().join(' ')] ?? 0

/** Opens a delaying proxy for the rest of this process, and returns its port. A connection costs a round trip, and nothing is lost. */
export async function openWire(tripMs: number, port: number, host = '127.0.0.1'): Promise<number> {
  const server = createServer((near) => {
    const far = connect(port, host)
    carry(near, far, tripMs / 2, performance.now() + tripMs)
    carry(far, near, tripMs / 2, 0)
  })
  await once(server.listen(0, '127.0.0.1').unref(), 'listening')
  return (server.address() as AddressInfo).port
}

function carry(source: Socket, target: Socket, delayMs: number, openAtMs: number): void {
  let delivered = Promise.resolve()
  const later = (deliver: () => unknown) => {
    const dueMs = Math.max(performance.now(), openAtMs) + delayMs
    delivered = delivered.then(async () => {
      const leftMs = dueMs - performance.now()
      if (leftMs > 0.5) await sleep(leftMs)
      deliver()
    })
  }
  source.setNoDelay(true)
  source.on('data', (data) => later(() => target.writable && target.write(data)))
  source.on('error', () => later(() => target.destroy()))
  source.on('close', () => later(() => target.end()))
}

/** Leads this process's connections through its wires. A server advertises one address, whose distance depends on who dials it. */
export function dialThrough(routes: Routes): void {
  const direct = Socket.prototype.connect
  Socket.prototype.connect = function (this: Socket, ...given: unknown[]) {
    const [first, ...rest] = given.flat()
    const options = (typeof first === 'object' ? first : { port: first }) as { port?: unknown }
    const port = routes[Number(options.port)]
    if (port === undefined) throw new Error(`no wire leads to port ${options.port}`)
    const listeners = rest.filter((each) => typeof each === 'function')
    return Reflect.apply(direct, this, [{ ...options, host: '127.0.0.1', port }, ...listeners])
  }
}
