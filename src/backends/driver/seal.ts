import { proofMatches, proofOf } from '../../mesh/link/proof.js'

/** What a seal adds to each row of a backend. */
const SEAL_BYTES = 16
const LABEL = 'silo-mesh stored row 1'

/**
 * Authenticates backend rows with an HMAC keyed by the mesh secret, so that servers detect a row that was altered or
 * moved. It does not detect replay: an older row for the same place also has a valid seal.
 */
export class Seal {
  /** Says which mesh a store belongs to, and gives nothing of the secret away. */
  readonly mark: string

  constructor(
    private readonly secret: Uint8Array,
    private readonly clusterId: string,
  ) {
    this.mark = Buffer.from(this.of('mark', new Uint8Array(0))).toString('hex')
  }

  /** `place` names the row in its cluster. */
  close(place: string, bytes: Uint8Array): Uint8Array {
    const sealed = new Uint8Array(bytes.length + SEAL_BYTES)
    sealed.set(bytes)
    sealed.set(this.of(place, bytes), bytes.length)
    return sealed
  }

  /** Verifies and strips the seal. Returns undefined if the row was altered. */
  open(place: string, sealed: Uint8Array): Uint8Array | undefined {
    const end = sealed.length - SEAL_BYTES
    if (end < 0) return undefined
    const bytes = sealed.subarray(0, end)
    return proofMatches(this.of(place, bytes), sealed.subarray(end)) ? bytes : undefined
  }

  private of(place: string, bytes: Uint8Array): Uint8Array {
    const parts = [LABEL, this.clusterId, place].map((text) => Buffer.from(text))
    return proofOf(this.secret, [...parts, bytes]).subarray(0, SEAL_BYTES)
  }
}
