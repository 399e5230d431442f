import { proofMatches, proofOf } from '../../mesh/link/proof.js'

/** What a tag adds to each row of a backend. */
const TAG_BYTES = 16
const LABEL = 'silo-mesh stored row 1'

/**
 * Authenticates backend rows with an HMAC keyed by the mesh secret, so that servers detect a row that was altered or
 * moved. It does not detect replay: an older row for the same place also has a valid tag.
 */
export class Authenticator {
  /** Says which mesh a store belongs to, and gives nothing of the secret away. */
  readonly mark: string

  constructor(
    private readonly secret: Uint8Array,
    private readonly clusterId: string,
  ) {
    this.mark = Buffer.from(this.of('mark', new Uint8Array(0))).toString('hex')
  }

  /** `place` names the row in its cluster. */
  authenticate(place: string, bytes: Uint8Array): Uint8Array {
    const tagged = new Uint8Array(bytes.length + TAG_BYTES)
    tagged.set(bytes)
    tagged.set(this.of(place, bytes), bytes.length)
    return tagged
  }

  /** Verifies and strips the tag. Returns undefined if the row was altered. */
  verify(place: string, tagged: Uint8Array): Uint8Array | undefined {
    const end = tagged.length - TAG_BYTES
    if (end < 0) return undefined
    const bytes = tagged.subarray(0, end)
    return proofMatches(this.of(place, bytes), tagged.subarray(end)) ? bytes : undefined
  }

  private of(place: string, bytes: Uint8Array): Uint8Array {
    const parts = [LABEL, this.clusterId, place].map((text) => Buffer.from(text))
    return proofOf(this.secret, [...parts, bytes]).subarray(0, TAG_BYTES)
  }
}
