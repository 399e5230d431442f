/**
 * Keeps one inventory from being part of two saves, each of which would store its items. A container's *holder* is the game's
 * own object behind it, such as a record of counts or an array of slots.
 */

import { InvalidArgumentError } from '../../base/model/errors.js'

/** The sessions that had each holder at their last look. It spans the process, since several nodes may run in one. */
const CLAIMS = new WeakMap<object, readonly Custody[]>()

/** One session's claims to its holders. */
export class Custody {
  private hasEnded = false

  constructor(
    private readonly scope: string,
    /** Asks the game for the session's present holders. */
    private readonly holders: () => readonly object[],
  ) {}

  /**
   * Claims the holders at a login. With `mustBeNew`, that of an ended session is refused too, because it still has the items of
   * that save. A refused login claims nothing, and so does not disturb the other session.
   * @throws InvalidArgumentError
   */
  claimAtLogin({ mustBeNew }: { readonly mustBeNew: boolean }): void {
    const holders = this.holders()
    for (const holder of holders) {
      const other = CLAIMS.get(holder)?.find(
        (each) => each.scope !== this.scope && (each.hasEnded ? mustBeNew : each.has(holder)),
      )
      if (other) throw this.sharingError(other)
    }
    for (const holder of holders) CLAIMS.set(holder, [this])
  }

  /**
   * Renews the claims before a save. A holder may have passed from one state to another. If both still have it, neither is saved.
   * @throws InvalidArgumentError
   */
  renew(): void {
    for (const holder of this.holders()) {
      const claims = CLAIMS.get(holder) ?? []
      if (claims.length === 1 && claims[0] === this) continue
      const others = claims.filter((each) => each.scope !== this.scope && !each.hasEnded && each.has(holder))
      CLAIMS.set(holder, [...others, this])
      if (others[0]) throw this.sharingError(others[0])
    }
  }

  /** Whether the holder has passed to a session that is still saved, whose items must then stay. */
  isWithAnother(holder: object): boolean {
    const claims = CLAIMS.get(holder) ?? []
    return claims.length > 0 && !claims.includes(this) && claims.some((each) => !each.hasEnded)
  }

  /** The session will take no further snapshot. */
  end(): void {
    this.hasEnded = true
  }

  private has(holder: object): boolean {
    try {
      return this.holders().includes(holder)
    } catch {
      // That session's own saves report the failure. Until it is repaired, its last claim stands.
      return true
    }
  }

  private sharingError(other: Custody): InvalidArgumentError {
    return new InvalidArgumentError(
      `${this.scope} and ${other.scope} have the same inventory object, which would double any item that it holds. Make new objects for each load, for example with structuredClone()`,
    )
  }
}
