import type { Clock } from '../../base/ports/environment.js'
import { type AbsentServer, MAX_ABSENT_SERVERS } from '../../durable/subscribers/subscriber-log.js'

export interface AbsencesOptions {
  readonly clock: Clock
  readonly retentionMs: number
  /** The other servers that belong to the mesh at the start. */
  readonly members: Iterable<string>
  readonly isMember: (server: string) => boolean
  /** The latest run of a server that has been heard. */
  readonly runOf: (server: string) => { readonly starts: number; readonly uptimeMs: number }
}

interface Absence {
  /** Monotonic time, which may lie before the start of this process. */
  readonly sinceMs: number
  /** The count of its starts if it has stopped cleanly, and otherwise 0. */
  readonly stoppedStarts: number
}

/**
 * Tracks since when each server has not been heard, because its events may expire meanwhile. The failure detector cannot
 * tell, since it forgets a server after a day and at every restart.
 */
export class Absences {
  /** A server is removed when it is heard again, or has left the mesh. Beyond `MAX_ABSENT_SERVERS`, the first to have gone is forgotten. */
  private readonly byServer = new Map<string, Absence>()

  constructor(private readonly options: AbsencesOptions) {
    for (const server of options.members) this.left(server, false)
  }

  /** Continues from the `rows` of an earlier run, in which all other servers were heard at wall time `heardMs`. */
  resume(rows: readonly AbsentServer[], heardMs: number): void {
    const listed = new Map(rows.map((row) => [row[0], row]))
    const { offsetMs } = this
    for (const [server, known] of this.byServer) {
      const [, wallMs, stoppedStarts] = listed.get(server) ?? [server, heardMs, 0]
      const sinceMs = wallMs - offsetMs
      if (sinceMs < known.sinceMs) this.byServer.set(server, { sinceMs, stoppedStarts })
    }
  }

  left(server: string, isStopped: boolean): void {
    const { clock, runOf } = this.options
    this.byServer.set(server, {
      sinceMs: clock.monotonicMs(),
      stoppedStarts: isStopped ? runOf(server).starts : 0,
    })
    if (this.byServer.size > MAX_ABSENT_SERVERS) this.byServer.delete(this.byServer.keys().next().value!)
  }

  /** Ends an absence, and returns whether events may have expired during it. */
  returned(server: string): boolean {
    const { clock, retentionMs, runOf } = this.options
    const absence = this.byServer.get(server)
    this.byServer.delete(server)
    if (!absence || clock.monotonicMs() - absence.sinceMs <= retentionMs) return false
    // A stopped server publishes nothing, unless it has run again out of this one's reach.
    const { starts, uptimeMs } = runOf(server)
    return absence.stoppedStarts === 0 || starts > absence.stoppedStarts + 1 || uptimeMs > retentionMs
  }

  /** Ends the absences of servers that have left the mesh, and returns whether their last events may have expired unheard. */
  forgetDeparted(hasDeparted: (server: string) => boolean): boolean {
    const { clock, retentionMs } = this.options
    const ended = [...this.byServer].filter(([server]) => hasDeparted(server))
    for (const [server] of ended) this.byServer.delete(server)
    return ended.some(
      ([, { sinceMs, stoppedStarts }]) => stoppedStarts === 0 && clock.monotonicMs() - sinceMs > retentionMs,
    )
  }

  /** The absent members, for the journal. */
  rows(): AbsentServer[] {
    const { offsetMs } = this
    return [...this.byServer]
      .filter(([server]) => this.options.isMember(server))
      .map(([server, { sinceMs, stoppedStarts }]) => [
        server,
        Math.max(0, Math.floor(sinceMs + offsetMs)),
        stoppedStarts,
      ])
  }

  /** The wall time at which every member that may be running was last heard. */
  allHeardAtMs(): number {
    const silent = this.rows().flatMap(([, sinceMs, stoppedStarts]) => (stoppedStarts === 0 ? sinceMs : []))
    return Math.min(Math.floor(this.options.clock.wallMs()), ...silent)
  }

  /** Turns monotonic time into wall time. */
  private get offsetMs(): number {
    return this.options.clock.wallMs() - this.options.clock.monotonicMs()
  }
}
