import { FrameError } from '../../../base/model/errors.js'
import { definitionHash } from '../../../base/model/items/large-item.js'
import {
  type Definition,
  encodeDefinition,
  encodeDefinitionRequest,
  MAX_HASHES_ASKED,
} from '../../../state/codec/definition-codec.js'
import { type Delta, isCounterCell } from '../../../state/model/cell.js'
import { DELTA_BYTES } from '../../../state/model/limits.js'
import type { CatchUps } from './catch-ups.js'
import type { Peer } from './peer.js'
import type { ReplicatorPorts } from './ports.js'

/**
 * Deltas of one peer that may wait for definitions: more than can be on their way when it is asked. What comes beyond them
 * is refused, and requested again later. One delta may always wait, however large it is.
 */
export const MAX_WAITING_BYTES = 4 * 1024 * 1024
/** Definitions that one peer may wait for: more than so many bytes of deltas can name. */
export const MAX_DEFINITIONS_WANTED = 128 * 1024
/** Waiting deltas that are merged in one turn; the rest follows on later turns. */
const DELTAS_PER_TURN = 2

/** A delta that names definitions which are not here, or that came behind such a one. */
export interface WaitingDelta {
  readonly delta: Delta
  readonly bytes: Uint8Array
  /** Hashes of the definitions that it still waits for. */
  readonly missing: Set<string>
}

/**
 * Brings the definitions of large items to this server before the cells that name them (invariant D6). A delta that
 * names an unknown one waits, and its sender is asked for the text. Each text is asked of one server at a time, so it
 * comes once, whatever number of peers send cells of the item.
 *
 * A peer that has removed the item since has no definition any more. Its delta is merged then, and the item is not shown:
 * the removal arrives later, or the definition comes from another peer.
 */
export class DefinitionExchange {
  /** Hash → the server that was asked for it and has not answered. A lost link removes its own. */
  private readonly asked = new Map<string, string>()

  constructor(
    private readonly ports: ReplicatorPorts,
    private readonly peers: ReadonlyMap<string, Peer>,
    private readonly catchUps: CatchUps,
    /** Merges a delta that had to wait. */
    private readonly merge: (peer: Peer, delta: Delta, bytes: Uint8Array) => void,
  ) {}

  /** Whether the delta has to wait, or was refused. If not, it can be merged now. */
  holds(peer: Peer, delta: Delta, bytes: Uint8Array): boolean {
    const missing = this.isOfUse(peer, delta) ? this.missingIn(peer, delta) : []
    if (missing.length === 0 && peer.waiting.length === 0) return false
    if (peer.waiting.length > 0 && peer.waitingBytes + bytes.length > MAX_WAITING_BYTES) {
      peer.needsReset = true
      return true
    }
    peer.waitingBytes += bytes.length
    peer.waiting.push({ delta, bytes: Uint8Array.from(bytes), missing: new Set(missing) })
    this.ask(peer, missing)
    return true
  }

  /** A delta that does not fit here needs no definitions. Behind others that wait, nobody knows yet. */
  private isOfUse(peer: Peer, { partition: name, replica, from, to, repair }: Delta): boolean {
    const partition = this.ports.partitions.get(name)
    if (!partition) return false
    const known = partition.known(replica)
    return peer.waiting.length + this.catchUps.countOf(peer) > 0 || (from <= known && (to > known || repair))
  }

  private missingIn(peer: Peer, { cells }: Delta): string[] {
    const missing: string[] = []
    for (const cell of cells) {
      const hash = isCounterCell(cell) ? definitionHash(cell.key) : undefined
      if (hash !== undefined && !this.ports.definitions.has(hash) && !peer.lacks.has(hash)) missing.push(hash)
    }
    return missing
  }

  private ask(peer: Peer, hashes: Iterable<string>): void {
    const open = [...new Set(hashes)].filter((hash) => !this.asked.has(hash))
    for (const hash of open) this.asked.set(hash, peer.server)
    for (let first = 0; first < open.length; first += MAX_HASHES_ASKED)
      peer.link.sendControl(encodeDefinitionRequest(open.slice(first, first + MAX_HASHES_ASKED)))
  }

  /** `bytes` is the message, journalled as it came. */
  onDefinition(peer: Peer, { hash, text }: Definition, bytes: Uint8Array): void {
    if (this.asked.get(hash) !== peer.server) return
    this.asked.delete(hash)
    if (text === undefined) {
      peer.lacks.add(hash)
      this.arrived(peer, hash)
      this.askOthers()
      return
    }
    // While the journal takes no more, nothing can be merged either. It is requested again later.
    if (this.ports.store(bytes) === undefined) return
    for (const key of this.ports.definitions.take(hash, text))
      for (const partition of this.ports.partitions.values()) partition.nowShown(key)
    for (const other of this.peers.values()) this.arrived(other, hash)
  }

  private arrived(peer: Peer, hash: string): void {
    for (const { missing } of peer.waiting) missing.delete(hash)
    this.resume(peer)
  }

  /** Merges what need not wait any more, in the order in which it came. */
  private resume(peer: Peer): void {
    for (let merged = 0; this.peers.get(peer.server) === peer; merged++) {
      const next = peer.waiting[0]
      if (next === undefined || next.missing.size > 0) return
      if (merged === DELTAS_PER_TURN) {
        this.ports.soon(() => this.resume(peer))
        return
      }
      // An item may have been removed meanwhile, and its definition with it.
      const missing = this.missingIn(peer, next.delta)
      if (missing.length > 0) {
        for (const hash of missing) next.missing.add(hash)
        this.ask(peer, missing)
        return
      }
      peer.waiting.shift()
      peer.waitingBytes -= next.bytes.length
      this.merge(peer, next.delta, next.bytes)
    }
  }

  /** Now and then, and when a server cannot answer any more: what is still missing is asked of those who may have it. */
  askOthers(): void {
    for (const peer of this.peers.values()) {
      for (const { missing } of peer.waiting) if (missing.size > 0) this.ask(peer, missing)
    }
    const { missing } = this.ports.definitions
    if (missing.size === 0) return
    for (const peer of this.peers.values()) {
      this.ask(
        peer,
        [...missing.keys()].filter((hash) => !peer.lacks.has(hash)),
      )
    }
  }

  /** A round of anti-entropy. */
  tick(): void {
    this.askOthers()
    if (this.catchUps.isEmpty && [...this.peers.values()].every(({ waiting }) => waiting.length === 0))
      this.ports.definitions.dropUnnamed()
  }

  /** From time to time: a peer that lacked a definition may have it by now. */
  forgetLacks(): void {
    for (const { lacks } of this.peers.values()) lacks.clear()
  }

  /** A link to that server has come or gone: what was asked of it before will not be answered. */
  linkChanged(server: string): void {
    for (const [hash, asked] of this.asked) if (asked === server) this.asked.delete(hash)
    this.askOthers()
  }

  /** @throws FrameError when the peer wants more than it can need */
  onRequest(peer: Peer, hashes: readonly string[]): void {
    for (const hash of hashes) peer.wanted.add(hash)
    if (peer.wanted.size > MAX_DEFINITIONS_WANTED)
      throw new FrameError(`definition_request: more than ${MAX_DEFINITIONS_WANTED} hashes`)
  }

  /** Sends about a delta's worth of what the peer wants. Returns false when its link is full. */
  send(peer: Peer): boolean {
    let bytes = 0
    for (const hash of peer.wanted) {
      const message = encodeDefinition({ hash, text: this.ports.definitions.get(hash) })
      if (!peer.link.sendBulk(message)) return false
      peer.wanted.delete(hash)
      bytes += message.length
      if (bytes >= DELTA_BYTES) break
    }
    return true
  }
}
