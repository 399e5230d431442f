import type { Environment, Listener } from '../../base/ports/environment.js'

export interface RoutedEnvironment extends Environment {
  /** Returns the port at which this process listens, or undefined before it does. */
  readonly port: () => number | undefined
  setClockOffset(offsetMs: number): void
  addRoutes(routes: Readonly<Record<string, string>>): void
}

/** Wraps a real environment so that it dials through the proxies and its wall clock can be shifted. */
export function routedEnvironment(
  real: Environment,
  firstRoutes: Readonly<Record<string, string>>,
): RoutedEnvironment {
  const routes = { ...firstRoutes }
  let listener: Listener | undefined
  let clockOffsetMs = 0
  return {
    ...real,
    network: {
      keyPair: (seed) => real.network.keyPair(seed),
      dial: async (options) => {
        const proxy = routes[options.address]
        if (proxy === undefined) return real.network.dial(options)
        // A proxy of the harness stands for the wire: it refuses a connection only when its server's process is gone.
        const channel = await real.network.dial({ ...options, address: proxy })
        return Object.assign(channel, { directAddress: options.address })
      },
      listen: async (options) => {
        listener = await real.network.listen(options)
        return listener
      },
    },
    clock: { ...real.clock, wallMs: () => real.clock.wallMs() + clockOffsetMs },
    port: () => (listener ? Number(new URL(listener.address).port) : undefined),
    addRoutes: (added) => void Object.assign(routes, added),
    setClockOffset: (offsetMs) => {
      clockOffsetMs = offsetMs
    },
  }
}
