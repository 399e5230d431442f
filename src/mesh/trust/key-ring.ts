import type { Logger } from '../../base/model/logger.js'
import type { Disk } from '../../base/ports/environment.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { proofMatches, proofOf } from '../link/proof.js'
import type { Rotation } from './core/entries.js'
import { type MeshSecrets, mergeRotated, type OfGeneration } from './core/secrets.js'
import { findSecrets, ROTATED_NAME, writeSecrets } from './key-files.js'

/**
 * The key and the channel to which a proof is bound, so that it cannot be replayed by another server or on another
 * channel.
 */
export interface Prover {
  readonly handshakeHash: Uint8Array
  readonly publicKey: Uint8Array
}

export interface KeyRingOptions {
  readonly disk: Disk
  readonly dataDir: string | undefined
  readonly logger: Logger
}

/** What the strong keys hold instead of a secret. */
export function fingerprintOf(secret: Uint8Array): Uint8Array {
  return proofOf(secret, [Buffer.from('silo-mesh fingerprint 1')])
}

/** Whether the latest of these secrets is the one of that rotation. */
export function isSecretOf(rotation: Rotation, secrets: readonly OfGeneration[]): boolean {
  const last = secrets.at(-1)
  return (
    last?.generation === rotation.generation && sameBytes(fingerprintOf(last.bytes), rotation.fingerprint)
  )
}

/** The mesh secrets that this server has. */
export class KeyRing {
  /** Resolves when all added secrets have been written to the file. Never rejects. */
  saved: Promise<void> = Promise.resolve()
  /** Whether the disk has refused the latest secrets. */
  isUnsaved = false

  private constructor(
    private readonly options: KeyRingOptions,
    public secrets: MeshSecrets,
  ) {}

  /**
   * Opens the ring, adding the secrets that earlier runs received.
   * @throws ConfigError, DiskError
   */
  static async open(options: KeyRingOptions, { first, rotated }: MeshSecrets): Promise<KeyRing> {
    const { dataDir, disk } = options
    const kept = dataDir === undefined ? undefined : await findSecrets(disk, `${dataDir}/${ROTATED_NAME}`)
    return new KeyRing(options, { first, rotated: mergeRotated(kept?.rotated ?? [], rotated) })
  }

  /** The generation of the latest secret, or 0 for the founding secret. */
  get generation(): number {
    return this.secrets.rotated.at(-1)?.generation ?? 0
  }

  add(later: readonly OfGeneration[]): void {
    const { dataDir, disk, logger } = this.options
    this.secrets = { ...this.secrets, rotated: mergeRotated(this.secrets.rotated, later) }
    if (dataDir === undefined) return
    this.saved = this.saved.then(async () => {
      try {
        await writeSecrets(disk, `${dataDir}/${ROTATED_NAME}`, this.secrets)
        this.isUnsaved = false
      } catch (error) {
        this.isUnsaved = true
        logger.warn({ error }, 'the new mesh secret is not on disk: the next start gets it from a peer')
      }
    })
  }

  /** Whether one of them is a secret that this server has too. */
  sharesOne(others: readonly OfGeneration[]): boolean {
    return others.some(({ bytes }) => this.secrets.rotated.some((own) => proofMatches(own.bytes, bytes)))
  }

  proofs({ handshakeHash, publicKey }: Prover): OfGeneration[] {
    const parts = [Buffer.from('silo-mesh rotation proof 1'), handshakeHash, publicKey]
    return this.secrets.rotated.map(({ bytes, generation }) => ({ generation, bytes: proofOf(bytes, parts) }))
  }

  provesLatest(prover: Prover, given: readonly OfGeneration[]): boolean {
    const expected = this.proofs(prover).at(-1)
    return expected !== undefined && given.some(({ bytes }) => proofMatches(expected.bytes, bytes))
  }
}
