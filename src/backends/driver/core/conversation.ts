import type { Numbered, Packet } from './packet.js'

/** A longer message goes in parts. With its envelope a part stays below `MAX_MESSAGE_BYTES`. */
export const MAX_PART_BYTES = 192 * 1024
/** Most packets, and about the most bytes, that are under way and not acknowledged. */
export const MAX_PACKETS_UNDER_WAY = 128
export const MAX_BYTES_UNDER_WAY = 1024 * 1024
/** `drained` is called once no more than this is left. */
const LOW_WATER_BYTES = 16 * 1024
/** The retransmission timeout is three round trips within these limits, with exponential backoff. */
const MIN_RESEND_MS = 200
const MAX_RESEND_MS = 4_000
/** After this many transmissions of a packet with no response at all, new packets are held back. */
const SILENT_AFTER_TIMES = 3
/** The peer counts as gone after this long without a response. */
export const NO_ANSWER_MS = 15_000

export interface ConversationPorts {
  post(packet: Packet): void
  /** Whole messages, in order, each once. */
  deliver(message: Uint8Array): void
  /** Called when a large backlog has been almost fully acknowledged. */
  drained(): void
  /** Called once, when the conversation has ended. */
  ended(reason: string): void
}

interface UnderWay {
  readonly packet: Numbered
  readonly firstMs: number
  sentMs: number
  times: number
}

/**
 * One side of a reliable, ordered stream over packets that may be lost, duplicated and reordered. The sender
 * retransmits unacknowledged packets, and the receiver orders them by sequence number. Pure: no time and no IO.
 */
export class Conversation {
  /** While delivery is paused, packets are not acknowledged, which applies backpressure to the sender. */
  private isPaused = true
  private isOver = false
  private owesAnswer = false
  private bytesWaiting = 0
  private bytesUnderWay = 0
  private wantsDrain = false
  private lastNumber = 0
  private delivered = 0
  private roundTripMs = 0
  private heardMs: number
  private readonly queue: Numbered[] = []
  /** The packets that the other side has yet to acknowledge. Beyond `MAX_PACKETS_UNDER_WAY`, the others wait. */
  private readonly underWay = new Map<number, UnderWay>()
  /** Packets that came early, or that wait for their turn; none is more than `MAX_PACKETS_UNDER_WAY` ahead. */
  private readonly arrived = new Map<number, Numbered>()
  private parts: Uint8Array[] = []

  constructor(
    private readonly ports: ConversationPorts,
    private readonly maxMessageBytes: number,
    nowMs: number,
  ) {
    this.heardMs = nowMs
  }

  /** Bytes that the other side has not acknowledged. */
  get bufferedBytes(): number {
    return this.bytesWaiting
  }

  send(message: Uint8Array, nowMs: number): void {
    for (let from = 0; from < message.length; from += MAX_PART_BYTES) {
      const bytes = message.subarray(from, from + MAX_PART_BYTES)
      const more = from + MAX_PART_BYTES < message.length
      this.queue.push({ kind: 'part', number: ++this.lastNumber, more, bytes })
    }
    this.bytesWaiting += message.length
    if (this.bytesWaiting > LOW_WATER_BYTES) this.wantsDrain = true
    this.sendQueued(nowMs)
  }

  /** Sends the end of the stream. The conversation ends once the peer has acknowledged everything. */
  end(nowMs: number): void {
    this.queue.push({ kind: 'end', number: ++this.lastNumber })
    this.sendQueued(nowMs)
  }

  pause(): void {
    this.isPaused = true
  }

  resume(): void {
    this.isPaused = false
    this.deliver()
  }

  receive(packet: Packet, nowMs: number): void {
    if (this.isOver) return
    this.heardMs = nowMs
    if (packet.kind === 'reset') this.finish('the other side has ended the conversation')
    else if (packet.kind === 'received') this.acknowledged(packet.upTo, nowMs)
    else if (packet.kind === 'part' || packet.kind === 'end') {
      this.owesAnswer = true
      const ahead = packet.number - this.delivered
      if (ahead > 0 && ahead <= MAX_PACKETS_UNDER_WAY) this.arrived.set(packet.number, packet)
      this.deliver()
    }
  }

  /** Sends one cumulative acknowledgement. Call it after a batch of packets. */
  answer(): void {
    if (!this.owesAnswer) return
    this.owesAnswer = false
    this.ports.post({ kind: 'received', upTo: this.delivered })
  }

  tick(nowMs: number): void {
    const resendMs = Math.min(MAX_RESEND_MS, Math.max(MIN_RESEND_MS, 3 * this.roundTripMs))
    const [oldest] = this.underWay.values()
    for (const each of this.underWay.values()) {
      if (Math.min(nowMs - each.firstMs, nowMs - this.heardMs) > NO_ANSWER_MS) {
        this.finish('no answer over the backend')
        return
      }
      // As in TCP (RFC 6298, section 5), resend only the oldest packet to a silent peer, so that its mailbox does
      // not fill up.
      if (each !== oldest && this.heardMs <= each.sentMs) continue
      if (nowMs - each.sentMs < Math.min(MAX_RESEND_MS, resendMs * 2 ** (each.times - 1))) continue
      each.sentMs = nowMs
      each.times += 1
      this.ports.post(each.packet)
    }
  }

  /** Nothing is sent, delivered or reported any more. */
  abandon(): void {
    this.isOver = true
    this.queue.length = 0
    this.underWay.clear()
    this.arrived.clear()
    this.parts = []
    this.bytesWaiting = 0
  }

  private sendQueued(nowMs: number): void {
    const [oldest] = this.underWay.values()
    if (oldest && oldest.times >= SILENT_AFTER_TIMES && this.heardMs <= oldest.firstMs) return
    while (this.underWay.size < MAX_PACKETS_UNDER_WAY && this.bytesUnderWay < MAX_BYTES_UNDER_WAY) {
      const packet = this.queue.shift()
      if (packet === undefined) return
      this.underWay.set(packet.number, { packet, firstMs: nowMs, sentMs: nowMs, times: 1 })
      this.bytesUnderWay += sizeOf(packet)
      this.ports.post(packet)
    }
  }

  private acknowledged(upTo: number, nowMs: number): void {
    let hasEnded = false
    for (const [number, { packet, sentMs, times }] of this.underWay) {
      if (number > upTo) break
      this.underWay.delete(number)
      this.bytesUnderWay -= sizeOf(packet)
      this.bytesWaiting -= sizeOf(packet)
      // Karn's algorithm: a retransmitted packet gives no round-trip sample, since the acknowledged copy is unknown.
      if (times === 1) this.roundTripMs += (nowMs - sentMs - this.roundTripMs) / 8
      hasEnded ||= packet.kind === 'end'
    }
    if (hasEnded) {
      this.finish('closed')
      return
    }
    this.sendQueued(nowMs)
    if (!this.wantsDrain || this.bytesWaiting > LOW_WATER_BYTES) return
    this.wantsDrain = false
    this.ports.drained()
  }

  private deliver(): void {
    while (!this.isPaused && !this.isOver) {
      const packet = this.arrived.get(this.delivered + 1)
      if (packet === undefined) return
      this.arrived.delete(packet.number)
      this.delivered = packet.number
      this.owesAnswer = true
      if (packet.kind === 'end') {
        this.answer()
        this.finish('closed by the other side')
      } else this.take(packet)
    }
  }

  private take({ bytes, more }: Numbered & { kind: 'part' }): void {
    this.parts.push(bytes)
    const length = this.parts.reduce((sum, part) => sum + part.length, 0)
    if (length > this.maxMessageBytes) {
      this.ports.post({ kind: 'reset' })
      this.finish('a message is too long')
      return
    }
    if (more) return
    const whole = new Uint8Array(length)
    let offset = 0
    for (const part of this.parts) {
      whole.set(part, offset)
      offset += part.length
    }
    this.parts = []
    this.ports.deliver(whole)
  }

  private finish(reason: string): void {
    if (this.isOver) return
    this.abandon()
    this.ports.ended(reason)
  }
}

function sizeOf(packet: Numbered): number {
  return packet.kind === 'part' ? packet.bytes.length : 0
}
