import type { Probe, ProbeEventName, ProbeEvents } from '../../src/base/ports/probe.js'

/** Receives an event of a node, with the number of its server. */
export type ProbeListener<Name extends ProbeEventName> = (event: ProbeEvents[Name], server: number) => void

/** Passes each event that the nodes of a run report to all its listeners. */
export class Probes {
  readonly #listeners = new Map<ProbeEventName, ProbeListener<ProbeEventName>[]>()

  on<Name extends ProbeEventName>(name: Name, listener: ProbeListener<Name>): void {
    const listeners = this.#listeners.get(name) ?? []
    this.#listeners.set(name, listeners)
    listeners.push(listener as ProbeListener<ProbeEventName>)
  }

  /** The probe for one process of a server. Listeners must be added before this call. */
  of(server: number): Probe {
    const methods = [...this.#listeners].map(([name, listeners]) => {
      const report = (event: ProbeEvents[ProbeEventName]) => {
        for (const listener of listeners) listener(event, server)
      }
      return [name, report]
    })
    return Object.fromEntries(methods) as Probe
  }
}
