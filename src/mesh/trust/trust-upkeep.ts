import { SiloMeshError } from '../../base/model/errors.js'
import type { Timer } from '../../base/ports/environment.js'
import { nextPoll } from '../../base/util/polls.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import {
  BINDING_PREFIX,
  RETIREMENT_PREFIX,
  ROTATION_KEY,
  TRUST_PREFIX,
} from '../../consensus/kv/group-keys.js'
import { change, type Plan } from '../../consensus/registry/attempts.js'
import { put } from '../../consensus/registry/values.js'
import { decodeRetirement } from '../membership/core/retirement.js'
import { encodeBinding } from './core/entries.js'
import { planRotation } from './rotation.js'
import type { TrustParts } from './trust-parts.js'

export interface TrustUpkeepOptions {
  /** The key of this server outlives its process. */
  readonly keepsKey: boolean
  /** It belongs to a strong group, and may write there. */
  readonly canWrite: () => boolean
  readonly canRotate: boolean
  /** Called when the roles of servers may have changed. */
  readonly onChanged: () => void
}

const LOOK_EVERY_MS = 1_000
/** A server that lacks the secret in this many consecutive checks assumes that no server has it. */
const LOOKS_WITHOUT_SECRET = 10

/**
 * Binds this server's key to its name. Rotates again when the secret of a rotation does not arrive: the server that drew it
 * has crashed, or the strong keys have gone back.
 */
export class TrustUpkeep {
  private timer: Timer | undefined
  private unwatch: (() => void) | undefined
  private looksWithoutSecret = 0

  constructor(
    private readonly parts: TrustParts,
    private readonly options: TrustUpkeepOptions,
  ) {}

  start(): void {
    const { exchange, store } = this.parts
    this.unwatch = store.watch(TRUST_PREFIX, () => {
      exchange.refresh()
      this.options.onChanged()
    })
    this.lookLater()
  }

  stop(): void {
    this.timer?.cancel()
    this.unwatch?.()
    this.unwatch = undefined
  }

  private lookLater(): void {
    if (this.unwatch)
      this.timer = nextPoll(this.parts.environment.scheduler, LOOK_EVERY_MS, () => void this.look())
  }

  private async look(): Promise<void> {
    const { exchange, logger } = this.parts
    const { canRotate, canWrite } = this.options
    this.looksWithoutSecret = exchange.hasSecret ? 0 : this.looksWithoutSecret + 1
    try {
      if (canWrite() && this.planBinding()) await change(this.parts, 'binding', {}, () => this.planBinding())
      if (canWrite() && canRotate && this.looksWithoutSecret >= LOOKS_WITHOUT_SECRET) await this.rotateAgain()
    } catch (error) {
      const level = error instanceof SiloMeshError ? 'debug' : 'error'
      logger[level]({ error }, 'the strong keys did not take an update of trust; retrying')
    }
    this.lookLater()
  }

  private planBinding(): Plan | undefined {
    const { entries, exchange, publicKey, ring, serverId, store, view } = this.parts
    const bound = entries.binding(serverId)
    const isOwn = bound !== undefined && sameBytes(bound.publicKey, publicKey)
    if (!this.options.keepsKey || (isOwn && !bound.isOnlyInvited)) return undefined
    if (bound && !isOwn && !view.isReleased(serverId, bound.publicKey)) return undefined
    if (!exchange.hasSecret && ring.generation <= (entries.rotation()?.generation ?? 0)) return undefined
    const retired = store.get(RETIREMENT_PREFIX + serverId)
    if (retired && decodeRetirement(retired.value).last >= store.replica) return undefined
    const key = BINDING_PREFIX + serverId
    return {
      comparisons: [key, RETIREMENT_PREFIX + serverId, ROTATION_KEY].map((one) => entries.unchanged(one)),
      operations: [put(key, encodeBinding({ publicKey, role: bound?.role ?? 'voter' }))],
    }
  }

  private async rotateAgain(): Promise<void> {
    const { entries, exchange, logger } = this.parts
    const lacked = entries.rotation()
    this.looksWithoutSecret = 0
    const isDue = () => !exchange.hasSecret && entries.rotation() === lacked
    const done = await change(this.parts, 'rotation', {}, () =>
      isDue() ? planRotation(this.parts) : undefined,
    )
    if (done) logger.warn({}, 'no linked server had the mesh secret: this server has rotated it again')
  }
}
