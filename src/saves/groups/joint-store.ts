/**
 * What a store must offer to write a *cut*, the saves of several sessions that are stored atomically. Each save is
 * compared and swapped by its *mark*, which serves as its version.
 */

import type { NewSave, SaveMoment } from '../save-options.js'

/** One save's part of a cut. */
export interface JointSwap<Address> {
  readonly address: Address
  readonly expected: string
  readonly mark: string
  readonly json: string
}

/**
 * A database, folder or in-memory table that can replace several saves at once. Two saves can join a cut if they have
 * the same instance.
 */
export interface JointStore<Address = unknown> {
  /** For messages, such as "a pool of PostgreSQL". It has no secrets. */
  readonly name: string
  /** The most bytes of JSON in one call of `swapAll`, if the store has a limit of its own. */
  readonly maxBytes?: number | undefined
  /** Set if a game's own driver makes the writes, and may try each of them several times. */
  readonly mayRepeatWrites?: boolean
  /** Returns why this particular save cannot be part of a cut, with the remedy, or undefined if it can. */
  whyUnsupported?(address: Address): string | undefined
  /**
   * Durably stores all the saves if each stored one has the expected mark or the new one, and otherwise stores none and returns
   * false. A repetition is therefore harmless, and it must be a real write, which standbys confirm.
   * @throws SaveCallbackError or DiskError in an outage. After any error, the saves may or may not be stored, but never in part.
   */
  swapAll(swaps: readonly JointSwap<Address>[], signal: AbortSignal): Promise<boolean>
}

/** The place of one save in a joint store. */
export interface JointSave<Address = unknown> {
  readonly store: JointStore<Address>
  readonly address: Address
  /** Does what follows any write of the save, such as keeping an earlier copy. It never rejects. */
  stored(save: NewSave<unknown> & { readonly json: string }, moment: SaveMoment): Promise<void>
}

const JOINT = Symbol.for('silo-mesh.joint-save')

/**
 * A cut bypasses the `write` of its sessions. The place is therefore attached to that very function, so that a game which
 * wraps it, perhaps to encrypt its saves, is refused rather than bypassed.
 */
export function withJointSave<Write extends object>(write: Write, joint: JointSave | undefined): Write {
  return Object.assign(write, { [JOINT]: joint })
}

export function jointSaveOf(write: object): JointSave | undefined {
  return (write as { [JOINT]?: JointSave })[JOINT]
}
