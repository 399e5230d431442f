/** A command counts as recent for this long. */
const RECENT_MS = 5_000
/** At most one read is remembered in this time, which bounds their number. */
const STEP_MS = 250

/**
 * Tells which commands of the log have certainly been appended in the last seconds. A forwarded command names the last one that
 * its sender had, so this bounds its age without comparing two clocks. Otherwise a mailbox could deliver a write long after its
 * sender has given up, crashed or been retired. Pure.
 */
export class RecentCommands {
  private reads: { readonly beganMs: number; readonly end: number }[] = []

  /** A read that began at this time has found the log to end here. All later commands are younger than that. */
  read(beganMs: number, end: number): void {
    const last = this.reads.at(-1)
    if (last && beganMs - last.beganMs < STEP_MS) return
    this.reads = [...this.reads.filter((read) => beganMs - read.beganMs <= RECENT_MS), { beganMs, end }]
  }

  has(index: number, nowMs: number): boolean {
    return this.reads.some(({ beganMs, end }) => end < index && nowMs - beganMs <= RECENT_MS)
  }
}
