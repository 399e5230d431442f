import { serverOfReplica } from '../../src/base/model/identity.js'
import type { Run } from './run.js'

/** Tracks which servers each successor has reclaimed, since its cells include the totals of all of them. */
export class Families {
  readonly #taken = new Map<string, Set<string>>()

  constructor(run: Run) {
    run.probes.on('foldBegun', ({ last }, server) => {
      const successor = run.serverId(server)
      const gone = serverOfReplica(last)
      if (gone === successor) return
      this.#taken.set(successor, new Set([...this.of(successor), ...this.of(gone)]))
    })
  }

  /** The server itself, and all that it has reclaimed, directly or not. */
  of(server: string): ReadonlySet<string> {
    return this.#taken.get(server) ?? new Set([server])
  }
}
