/** How many of some attempts have failed. */
export class Share {
  all = 0
  failed = 0

  note(hasFailed: boolean): void {
    this.all += 1
    if (hasFailed) this.failed += 1
  }
}

/** What the players have noticed. An attempt counts in the tally of the moment at which it began. */
export class Tally {
  readonly logins = new Share()
  /** The logins at servers that could reach the store of saves. */
  readonly loginsWithStore = new Share()
  readonly takes = new Share()
  readonly trades = new Share()
  readonly locks = new Share()
  /** The longest of `loginsWithStore`, whether it succeeded or not. */
  longestLoginMs = 0
}
