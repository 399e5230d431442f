import { ConflictError, FrameError, LockLostError, NoQuorumError } from '../../base/model/errors.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { jsonSafe } from '../../base/util/json-safe.js'
import { nextPoll } from '../../base/util/polls.js'
import { hashString } from '../../base/util/text-hash.js'
import type { LeasePool, LeaseUse } from '../group/lease-pool.js'
import type { StrongKeys } from '../group/strong-keys.js'
import type { RegistryFeed } from './feed.js'
import { lastSegment, OWNER_PREFIX, ownerKey } from './keys.js'
import { type Transfer, transferOf } from './transfer.js'
import type { TransferHosts } from './transfer-hosts.js'
import { TRANSFERS } from './transfer-records.js'
import { text } from './values.js'

/** The most claims and releases that one server may have in flight. */
export const MAX_OWNERSHIP_CHANGES = 64
/** How often shares are recomputed. A timer is needed because servers come and go without changing the strong keys. */
export const OWNERSHIP_INTERVAL_MS = 1_000
/** Changes within this window are handled together. */
const SETTLE_MS = 20
const CHANGE_TIMEOUT_MS = 5_000
/** The most unowned transfers scanned per turn of the event loop. */
const MAX_SCANNED = 20_000
/** The most of those that are read from the strong keys for the first time, which takes a few milliseconds. */
const MAX_READ = 256

/** A transfer that this server, and no other, has to run. */
export interface OwnedTransfer {
  /** The transfer, as it was last changed. */
  readonly transfer: Transfer
  /** Larger than that of every earlier owner of this transfer. */
  readonly fencingToken: bigint
  /** Fires when this server loses ownership, at which point it must stop running the transfer. */
  readonly signal: AbortSignal
}

export interface OwnershipEvents {
  acquired: OwnedTransfer
  /** The transfer has changed; token and signal are the same. */
  updated: OwnedTransfer
  lost: { readonly transferId: string; readonly reason: string }
}

export interface OwnershipOptions {
  readonly store: StrongKeys
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly leases: LeasePool
  readonly feed: RegistryFeed
  readonly serverId: string
  /** Ids of the servers that are alive as seen here, with or without this one. */
  readonly liveServers: () => Iterable<string>
  /** Which servers can run a transfer. */
  readonly hosts: TransferHosts
  readonly logger: Logger
}

interface Owned extends OwnedTransfer {
  readonly controller: AbortController
}

interface HeldUse extends LeaseUse {
  unlisten: () => void
}

type Listener<Name extends keyof OwnershipEvents> = (event: OwnershipEvents[Name]) => void

/**
 * Decides which transfers this server runs.
 *
 * A transfer's owner is the server named in the key `transfer-owner/<id>`. A server creates that key only if it is
 * absent, and attaches it to its own lease. It then owns the transfer until it releases it, the transfer is deleted
 * or the lease expires.
 *
 * Each server claims unowned transfers up to its fair share, ceil(transfers / live servers), and releases any
 * excess. Servers that disagree about who is alive merely aim for different shares. A transfer that involves a
 * world's storage is distributed among that world's hosts.
 *
 * Ownership follows the strong keys, not the result of a call. A claim with an unknown outcome may still take effect; when
 * a key with this server's name and lease appears, the transfer belongs to this server.
 */
export class TransferOwnership {
  /** All transfers, each removed when it is deleted. */
  private readonly ids = new Set<string>()
  /** Those of `ids` that no server owns, until one does. */
  private readonly unowned = new Set<string>()
  /** Those of `ids` that this server owns, until it loses or releases them. */
  private readonly mine = new Map<string, Owned>()
  /** The lease slots of the transfers that this server owns or may turn out to own. Each is removed with that ownership. */
  private readonly uses = new Map<string, HeldUse>()
  /** The transfers whose claim or release is in flight, at most `MAX_OWNERSHIP_CHANGES`. */
  private readonly changing = new Set<string>()
  /**
   * The transfers released locally, with the create revision of the owner key that has yet to be deleted. Each is removed
   * when that key is gone.
   */
  private readonly releasing = new Map<string, number>()
  private readonly listeners = {
    acquired: new Set<Listener<'acquired'>>(),
    updated: new Set<Listener<'updated'>>(),
    lost: new Set<Listener<'lost'>>(),
  }
  private readonly ends: (() => void)[] = []
  private timer: Timer | undefined
  private settleTimer: Timer | undefined
  private running = false

  constructor(private readonly options: OwnershipOptions) {}

  /** Must be called after the feed has started. */
  start(): void {
    const { feed, store } = this.options
    this.running = true
    this.ends.push(
      feed.listen(({ type, previous, current }) => {
        if (type !== 'transfer') return
        const id = lastSegment((current ?? previous)!.key)
        if (current) this.ids.add(id)
        else this.ids.delete(id)
        this.observe(id)
        if (current && previous) this.updated(id)
        this.settle()
      }),
      store.watch(OWNER_PREFIX, (change) => {
        if (change.kind === 'reset') for (const id of this.ids) this.observe(id)
        else {
          for (const event of change.events) {
            this.observe(lastSegment(event.kind === 'put' ? event.current.key : event.key))
          }
        }
        this.settle()
      }),
    )
    for (const id of feed.transferIds()) this.ids.add(id)
    for (const id of this.ids) this.observe(id)
    this.tick()
  }

  /** Gives up all transfers locally. The owner keys disappear when `LeasePool.stop` revokes the leases. */
  stop(): void {
    this.running = false
    this.timer?.cancel()
    this.settleTimer?.cancel()
    for (const end of this.ends.splice(0)) end()
    for (const id of [...this.mine.keys()]) this.lose(id, 'this server is stopping')
  }

  /** Returns the owned transfers by id. It checks the clock first, to exclude any whose lease may have expired. */
  owned(): ReadonlyMap<string, OwnedTransfer> {
    this.options.leases.check()
    return this.mine
  }

  /** The server that owns a transfer, as the strong keys have it here; its lease may be about to end. */
  ownerOf(transferId: string): string | undefined {
    const owner = this.options.store.get(ownerKey(transferId))
    return owner && text(owner.value)
  }

  /**
   * Adds a listener and returns a function that removes it. Exceptions are logged and do not affect other listeners.
   */
  on<Name extends keyof OwnershipEvents>(name: Name, listener: Listener<Name>): () => void {
    const listeners = this.listeners[name] as Set<Listener<Name>>
    listeners.add(listener)
    return () => listeners.delete(listener)
  }

  private emit<Name extends keyof OwnershipEvents>(name: Name, event: OwnershipEvents[Name]): void {
    for (const listener of [...this.listeners[name]] as Listener<Name>[]) {
      try {
        listener(event)
      } catch (error) {
        this.options.logger.error({ error, event: name }, 'a listener of transfer ownership has thrown')
      }
    }
  }

  /** Reconciles the local state of one transfer with the strong keys. */
  private observe(id: string): void {
    if (!this.running) return
    const owner = this.options.store.get(ownerKey(id))
    if (this.ids.has(id) && owner === undefined) this.unowned.add(id)
    else this.unowned.delete(id)
    if (this.releasing.has(id) && this.releasing.get(id) !== owner?.createRevision) this.releasing.delete(id)
    const claimed =
      owner !== undefined &&
      this.ids.has(id) &&
      !this.releasing.has(id) &&
      text(owner.value) === this.options.serverId
    const token = claimed && this.useOf(id, owner.lease) ? BigInt(owner.createRevision) : undefined
    const held = this.mine.get(id)
    if (held && held.fencingToken !== token) {
      this.lose(id, this.ids.has(id) ? 'another server may take it' : 'the transfer is deleted')
    }
    if (token !== undefined && !this.mine.has(id)) this.adopt(id, token)
    if (owner === undefined && !this.ids.has(id) && !this.changing.has(id)) this.endUse(id)
  }

  private adopt(id: string, fencingToken: bigint): void {
    const transfer = this.read(id)
    if (transfer === undefined) return
    const controller = new AbortController()
    const owned: Owned = jsonSafe({ transfer, fencingToken, signal: controller.signal, controller })
    this.mine.set(id, owned)
    this.emit('acquired', owned)
  }

  private updated(id: string): void {
    const owned = this.mine.get(id)
    const transfer = owned && this.read(id)
    if (transfer === undefined || transfer.version === owned!.transfer.version) return
    const now: Owned = { ...owned!, transfer }
    this.mine.set(id, now)
    this.emit('updated', now)
  }

  private lose(id: string, reason: string): void {
    const owned = this.mine.get(id)
    if (owned === undefined) return
    this.mine.delete(id)
    owned.controller.abort(new LockLostError(`transfer ${id} is not this server's any more: ${reason}`))
    this.emit('lost', { transferId: id, reason })
  }

  /**
   * Returns the lease slot for an existing owner key, or undefined if the lease is lost or belongs to another
   * server. A claim with an unknown outcome may commit late, so the slot may have to be allocated now.
   */
  private useOf(id: string, lease: number): LeaseUse | undefined {
    const use = this.uses.get(id)
    if (use?.lease.id === lease) return use.lease.isValid() ? use : undefined
    const found = this.options.leases.useOf(lease)
    if (found === undefined) return undefined
    this.endUse(id)
    return this.keep(id, found)
  }

  private keep(id: string, { lease, end }: LeaseUse): LeaseUse {
    const use: HeldUse = { lease, end, unlisten: () => undefined }
    this.uses.set(id, use)
    use.unlisten = lease.onLost(({ message }) => {
      this.lose(id, message)
      this.endUse(id)
    })
    return use
  }

  private endUse(id: string): void {
    const use = this.uses.get(id)
    if (use === undefined) return
    this.uses.delete(id)
    use.unlisten()
    use.end()
  }

  private read(id: string): Transfer | undefined {
    const entry = TRANSFERS.find(this.options.store, id)
    try {
      return entry && transferOf(entry)
    } catch (error) {
      if (!(error instanceof FrameError)) throw error
      this.options.logger.warn({ transfer: id, error }, 'a transfer cannot be read by this version')
      return undefined
    }
  }

  private tick(): void {
    if (!this.running) return
    this.timer = nextPoll(this.options.environment.scheduler, OWNERSHIP_INTERVAL_MS, () => this.tick())
    this.balance(true)
  }

  private settle(): void {
    if (!this.running) return
    this.settleTimer ??= this.options.environment.scheduler.after(SETTLE_MS, () => {
      this.settleTimer = undefined
      this.balance(false)
    })
  }

  /**
   * Releases and claims transfers to reach the fair share. Right after a change, a server claims only the transfers
   * whose id hashes to it, so that servers do not all race for the same ones. On the next tick it claims any that
   * are still unowned.
   */
  private balance(everything: boolean): void {
    if (!this.running) return
    const { hosts, leases, liveServers, serverId } = this.options
    leases.check()
    // Listing a thousand servers on every tick is wasted where there is nothing to share.
    const live = [...new Set([...(this.ids.size > 0 ? liveServers() : []), serverId])].sort()
    const share = Math.ceil(this.ids.size / live.length)
    for (const [id, revision] of this.releasing) this.change(id, () => this.release(id, revision))
    const free = this.giveUp(share)
    let scanned = 0
    let read = 0
    let claiming = [...this.changing].filter((id) => !this.releasing.has(id)).length
    for (const id of this.unowned) {
      if (this.changing.size >= MAX_OWNERSHIP_CHANGES || ++scanned > MAX_SCANNED) break
      if (!hosts.knows(id) && ++read > MAX_READ) break
      const able = hosts.of(id)
      if (able === undefined && free + claiming >= share) continue
      const position = (able ?? live).indexOf(serverId)
      if (position < 0) continue
      if (!everything && (hashString(0, id) >>> 0) % (able ?? live).length !== position) continue
      if (this.change(id, () => this.claim(id))) claiming += 1
    }
  }

  /**
   * Releases the transfers that this server cannot run, and the unrestricted ones beyond its share. Returns how many
   * unrestricted transfers it keeps.
   */
  private giveUp(share: number): number {
    const { hosts, serverId } = this.options
    const mine = [...this.mine].map(([id, { fencingToken }]) => ({
      id,
      fencingToken,
      able: hosts.of(id),
    }))
    let free = mine.filter(({ able }) => able === undefined).length
    for (const { able, fencingToken, id } of mine) {
      if (able ? able.includes(serverId) : free <= share) continue
      if (this.changing.size >= MAX_OWNERSHIP_CHANGES) break
      if (!able) free -= 1
      const revision = Number(fencingToken)
      this.releasing.set(id, revision)
      this.lose(id, able ? 'other servers host its worlds' : 'it is above the fair share of this server')
      this.change(id, () => this.release(id, revision))
    }
    return free
  }

  /** Starts `work` unless the transfer already has a change in flight or the overall limit is reached. */
  private change(id: string, work: () => Promise<void>): boolean {
    if (this.changing.has(id) || this.changing.size >= MAX_OWNERSHIP_CHANGES) return false
    this.changing.add(id)
    work()
      .then(() => this.settle())
      .catch((error: unknown) => {
        this.options.logger.debug(
          { transfer: id, error },
          'ownership of a transfer did not change, trying again',
        )
      })
      .finally(() => {
        this.changing.delete(id)
        this.observe(id)
      })
      .catch((error: unknown) => {
        this.options.logger.error(
          { transfer: id, error },
          'the ownership of a transfer could not be reported',
        )
      })
    return true
  }

  private async claim(id: string): Promise<void> {
    if (this.read(id) === undefined) return
    this.options.leases.check()
    const use = this.uses.get(id) ?? this.keep(id, await this.options.leases.use())
    let certain = false
    try {
      const { succeeded } = await this.options.store.transact(
        {
          comparisons: [
            { key: ownerKey(id), target: 'exists', exists: false },
            { key: TRANSFERS.keyIn(this.options.store, id), target: 'exists', exists: true },
          ],
          success: [
            {
              kind: 'put',
              key: ownerKey(id),
              value: new TextEncoder().encode(this.options.serverId),
              lease: use.lease.id,
            },
          ],
        },
        { timeoutMs: CHANGE_TIMEOUT_MS },
      )
      certain = !succeeded
    } catch (error) {
      certain = error instanceof NoQuorumError || error instanceof ConflictError
      // The state machine may have refused the claim because the lease has expired.
      if (error instanceof ConflictError) await use.lease.verify()
      throw error
    } finally {
      // Keep the lease slot if the key may exist or still appear, possibly from an earlier claim.
      if (certain && !this.mine.has(id)) this.endUse(id)
    }
  }

  private async release(id: string, createRevision: number): Promise<void> {
    const { succeeded } = await this.options.store.transact(
      {
        comparisons: [
          { key: ownerKey(id), target: 'create-revision', operator: '=', operand: createRevision },
        ],
        success: [{ kind: 'delete', key: ownerKey(id) }],
      },
      { timeoutMs: CHANGE_TIMEOUT_MS },
    )
    // Whether or not the comparison succeeded, the key with that revision is gone.
    this.releasing.delete(id)
    if (succeeded) this.endUse(id)
  }
}
