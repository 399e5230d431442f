import type { ReplicaId } from '../../../base/model/identity.js'

const LATE_MS = 30_000

/** The donors that have lately let a request for any item time out. A stalled server looks alive, so they are asked last. */
export class LateDonors {
  /** Each is removed by its next grant, or by the first timeout of any donor after `LATE_MS`. */
  private readonly untilMs = new Map<ReplicaId, number>()

  has(donor: ReplicaId, nowMs: number): boolean {
    return (this.untilMs.get(donor) ?? nowMs) > nowMs
  }

  timedOut(donor: ReplicaId, atMs: number): void {
    for (const [other, untilMs] of this.untilMs) if (untilMs <= atMs) this.untilMs.delete(other)
    this.untilMs.set(donor, atMs + LATE_MS)
  }

  granted(donor: ReplicaId): void {
    this.untilMs.delete(donor)
  }
}
