import { encodeMessage } from '../../../base/codec/encode.js'
import { expectArray, expectString, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { MAX_SERVER_ID_LENGTH, type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import { MAX_PARTITION_LENGTH } from '../../../state/model/limits.js'
import { expectReplica } from './messages.js'
import type { Peer } from './peer.js'
import { MAX_HOPS } from './router.js'

/** One server's acknowledgement on its way to the writer. */
export interface Holding {
  readonly holder: string
  readonly partition: string
  readonly replica: ReplicaId
  readonly number: number
  readonly hopsLeft: number
}

/** The acknowledgements in one message, and the most that wait for one. */
export const MAX_HOLDINGS = 512
/** How long a relay collects acknowledgements. The edges of a hub answer one delta within about this time. */
export const COLLECT_MS = 10
/** After a batch for many writers the next one is collected for longer: two milliseconds a message, up to this. */
const LONGEST_COLLECT_MS = 100

/** The acknowledgements that wait for a route to their writer. */
export const MAX_UNROUTED_HOLDINGS = 8_192
/** A round without a route counts as so many hops, so that an acknowledgement waits for four rounds at most. */
const HOPS_PER_ROUND = MAX_HOPS / 4

export interface AcknowledgementRelayPorts {
  nextHop(server: string): Peer | undefined
  after(delayMs: number, task: () => void): void
}

/**
 * Routes acknowledgements to their writers in batches, in a mesh with tiers. Flooding them would cost the square of the
 * mesh's size for each write. A writer asks again for those that get lost.
 */
export class AcknowledgementRelay {
  /** One batch for each next hop. It is sent within 100 ms, or at once when it has `MAX_HOLDINGS`. */
  private readonly batches = new Map<Peer, Holding[]>()
  /** A new server's first delta outruns its first heartbeat, so for a moment there is no route back to it. */
  private unrouted: Holding[] = []
  private isCollecting = false
  /** The messages that the last collection ended with. */
  private lastMessages = 0

  constructor(private readonly ports: AcknowledgementRelayPorts) {}

  /** The acknowledgement leaves with the next flush. */
  add(holding: Holding): void {
    if (holding.hopsLeft <= 0) return
    const hop = this.ports.nextHop(serverOfReplica(holding.replica))
    if (hop === undefined) {
      if (this.unrouted.length < MAX_UNROUTED_HOLDINGS) this.unrouted.push(holding)
      return
    }
    const batch = this.batches.get(hop) ?? []
    this.batches.set(hop, batch)
    if (batch.push(holding) >= MAX_HOLDINGS) this.send(hop, batch)
  }

  /** Call in each round of anti-entropy. */
  retry(): void {
    const { unrouted } = this
    this.unrouted = []
    for (const holding of unrouted) this.add({ ...holding, hopsLeft: holding.hopsLeft - HOPS_PER_ROUND })
    this.flush()
  }

  flushSoon(): void {
    if (this.isCollecting || this.batches.size === 0) return
    this.isCollecting = true
    this.ports.after(Math.min(LONGEST_COLLECT_MS, Math.max(COLLECT_MS, 2 * this.lastMessages)), () => {
      this.isCollecting = false
      this.lastMessages = this.batches.size
      this.flush()
    })
  }

  /** A relay's own acknowledgements join the others that it is collecting, which would otherwise leave early. */
  flushUnlessCollecting(): void {
    if (!this.isCollecting) this.flush()
  }

  private flush(): void {
    for (const [hop, batch] of this.batches) this.send(hop, batch)
  }

  private send(hop: Peer, batch: readonly Holding[]): void {
    this.batches.delete(hop)
    const rows = batch.map((row) => [row.holder, row.partition, row.replica, row.number, row.hopsLeft - 1])
    hop.link.sendControl(encodeMessage([MessageType.holdings, rows]))
  }
}

/** @throws FrameError */
export function holdingsFromTuple(tuple: WireTuple): Holding[] {
  return expectArray(expectTuple(tuple, 2, 'holdings')[1], MAX_HOLDINGS, 'holdings').map((value) => {
    const fields = expectTuple(value, 5, 'holding')
    return {
      holder: expectString(fields[0], MAX_SERVER_ID_LENGTH, 'holding.holder'),
      partition: expectString(fields[1], MAX_PARTITION_LENGTH, 'holding.partition'),
      replica: expectReplica(fields[2], 'holding.replica'),
      number: expectUint(fields[3], 'holding.number'),
      hopsLeft: expectUint(fields[4], 'holding.hops_left', MAX_HOPS),
    }
  })
}
