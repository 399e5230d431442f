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
  /** The takes of the players who were on a server when it crashed, until it is back. */
  readonly takesAfterCrash = new Share()
  /** All takes again, of which those fail that lack their rights and have to wait for another server. */
  readonly takesAtOnce = new Share()
  readonly trades = new Share()
  readonly locks = new Share()
  /** The longest of `loginsWithStore`, whether it succeeded or not. */
  longestLoginMs = 0
}
