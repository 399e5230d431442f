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
/** The most item definitions requested from one peer. It exceeds what the waiting deltas can refer to. */
export const MAX_DEFINITIONS_WANTED = 128 * 1024
/** Waiting deltas that are merged in one turn; the rest follows on later turns. */
const DELTAS_PER_TURN = 2

/** A delta that refers to missing definitions, or that is queued behind one that does. */
export interface WaitingDelta {
  readonly delta: Delta
  readonly bytes: Uint8Array
  /** Hashes of the definitions that it still waits for. */
  readonly missing: Set<string>
}

/**
 * Fetches the definitions of large items before the cells that refer to them are merged (invariant D6). A delta with
 * an unknown definition is buffered, and its sender is asked for the text. Each text is requested from one server at
 * a time, so it is transferred once however many peers send cells of the item.
 *
 * A peer that has since removed the item no longer has the definition. Its delta is then merged, but the item stays
 * hidden until the removal arrives or another peer supplies the definition.
 */
export class DefinitionExchange {
  /** By hash, the server with an unanswered request for it. Losing a link removes that server's entries. */
  private readonly asked = new Map<string, string>()

  constructor(
    private readonly ports: ReplicatorPorts,
    private readonly peers: ReadonlyMap<string, Peer>,
    private readonly catchUps: CatchUps,
    /** Merges a delta that had to wait. */
    private readonly merge: (peer: Peer, delta: Delta, bytes: Uint8Array) => void,
  ) {}

  /** Returns true if the delta was buffered or refused. Otherwise it can be merged now. */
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

  /**
   * Whether the delta may be mergeable, since otherwise it needs no definitions. Behind other buffered deltas that
   * cannot be known yet, so it is assumed.
   */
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
    // Nothing can be merged while the journal is full, so drop the definition and request it again later.
    if (this.ports.store(bytes) === undefined) return
    for (const key of this.ports.definitions.take(hash, text))
      for (const partition of this.ports.partitions.values()) partition.nowShown(key)
    for (const other of this.peers.values()) this.arrived(other, hash)
  }

  private arrived(peer: Peer, hash: string): void {
    for (const { missing } of peer.waiting) missing.delete(hash)
    this.resume(peer)
  }

  /** Merges the deltas that are no longer blocked, in arrival order. */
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

  /**
   * Requests the missing definitions from peers that may have them. Called periodically, and when a server can no
   * longer answer.
   */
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

  /** Forgets which definitions peers lacked, since they may have them by now. Called periodically. */
  forgetLacks(): void {
    for (const { lacks } of this.peers.values()) lacks.clear()
  }

  /** Reissues the requests sent to a server whose link has opened or closed, since they will not be answered. */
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
