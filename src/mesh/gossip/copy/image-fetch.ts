import { expectArray, expectBytes, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { decodeTuple } from '../../../base/codec/safe-cbor.js'
import { MAX_PARTED_BYTES, type WireTuple, type WireValue } from '../../../base/codec/wire-value.js'
import { FrameError } from '../../../base/model/errors.js'
import { definitionHash } from '../../../base/model/items/large-item.js'
import type { Scheduler, Timer } from '../../../base/ports/environment.js'
import { Image, MAX_IMAGE_BYTES } from '../../../durable/dormant/image.js'
import type { PackCopies } from '../../../durable/dormant/pack-copies.js'
import { type PackRecord, packRecordFromTuple } from '../../../durable/dormant/pack-records.js'
import { definitionFromTuple, MAX_HASHES_ASKED } from '../../../state/codec/definition-codec.js'
import { MAX_PACKS } from '../../../state/packed/merge-rule.js'
import type { Partition } from '../../../state/partition/partition.js'
import { expectReplica } from '../core/messages.js'
import type { Peer } from '../core/peer.js'
import { CopyStep, encodeCopyStep, REQUESTS_AHEAD } from './messages.js'

/** A source that answers nothing for so long is given up. */
const PATIENCE_MS = 10_000

/** How far a new server has copied the packs of a peer. */
export interface CopyProgress {
  readonly source: string
  readonly phase: 'receiving' | 'checking' | 'installing'
  /** The bytes of the packs that are here, and of all that the source has named so far. */
  readonly bytes: number
  readonly totalBytes: number
}

export interface FetchPorts {
  readonly scheduler: Scheduler
  readonly copies: PackCopies
  /** The size of one answer. */
  readonly chunkBytes: number
  isLinked(): boolean
  nextId(): number
  /** Called for each answer. */
  progressed(): void
}

/** One attempt to fetch images over one link. Its signal fires, with a text as the reason, when the attempt is given up. */
export class ImageFetch {
  readonly progress: { -readonly [Field in keyof CopyProgress]: CopyProgress[Field] }
  /** Whether some bytes came from an earlier attempt, so that damage need not be this source's fault. */
  isResumed = false
  /** The stacks that the source has named, one for each partition. */
  readonly records: PackRecord[] = []
  private readonly ended = new AbortController()
  /** By id, at most `REQUESTS_AHEAD` of each partition. Each is removed by its answer, or with the attempt. */
  private readonly requests = new Map<number, (answer: WireTuple) => void>()
  private timer: Timer | undefined

  constructor(
    readonly peer: Peer,
    private readonly ports: FetchPorts,
  ) {
    this.progress = { source: peer.server, phase: 'receiving', bytes: 0, totalBytes: 0 }
  }

  get signal(): AbortSignal {
    return this.ended.signal
  }

  end(reason: string): void {
    this.ended.abort(reason)
    this.timer?.cancel()
    for (const resolve of this.requests.values()) resolve([])
    this.requests.clear()
  }

  /** What has arrived is still of use without the link, so the attempt ends only if it needs an answer. */
  checkLink(): void {
    if (this.requests.size > 0 && !this.ports.isLinked()) this.end('its link has closed')
  }

  answered(id: number, values: WireTuple): void {
    const resolve = this.requests.get(id)
    if (!resolve) return
    this.requests.delete(id)
    this.timer?.cancel()
    this.timer = undefined
    this.watch()
    resolve(values)
    this.ports.progressed()
  }

  /**
   * Returns undefined if the source has no packs of the partition.
   * @throws FrameError if it sends something unfit; DiskError; the signal's reason
   */
  async fetch(partition: Partition): Promise<Image | undefined> {
    const { copies } = this.ports
    const image = new Image(partition)
    this.progress.phase = 'receiving'
    const last = await this.fetchDeltas(image)
    if (!last) return undefined
    const record = packRecordFromTuple(decodeTuple(expectBytes(last[1], MAX_PARTED_BYTES, 'packs.record')))
    const sizes = expectArray(last[2], MAX_PACKS, 'packs.sizes').map((size) => expectUint(size, 'packs.size'))
    const marks = [...this.records, record].flatMap(({ packs }) => packs.map(({ mark }) => mark))
    if (
      record.partition !== partition.name ||
      sizes.length !== record.packs.length ||
      new Set(marks).size < marks.length
    )
      throw new FrameError('the list of packs is malformed')
    for (const row of expectArray(last[3], image.writes.size, 'packs.removed')) {
      const [replica, number] = expectTuple(row, 2, 'packs.removed')
      const writes = image.writes.get(expectReplica(replica, 'packs.removed'))
      if (writes) writes.removedTo = expectUint(number, 'packs.removed', writes.to)
    }
    this.records.push(record)
    for (const size of sizes) this.progress.totalBytes += size
    // The newest packs come first, because the source's next packing may take them in.
    for (const [level, { mark }] of [...record.packs.entries()].reverse())
      await copies.receive(mark, (held) => this.chunks(partition, mark, held, sizes[level]!))
    this.progress.phase = 'checking'
    image.addStack(record, await copies.check(record, this.signal))
    await this.fetchTexts(image)
    return image
  }

  /** Returns the answer that names the packs. */
  private async fetchDeltas(image: Image): Promise<WireTuple | undefined> {
    const ask = (isFirst: boolean) => this.request(CopyStep.deltas, image.partition, isFirst)
    const ahead = [ask(true)]
    for (let count = 0; ; count++) {
      const answer = await ahead.shift()!
      if (count === 0 && answer.length === 0 && !this.signal.aborted) return undefined
      this.require(answer.length > 0, 'its state has changed too much meanwhile')
      for (const delta of expectArray(answer[0], MAX_PARTED_BYTES, 'packs.deltas'))
        image.addDelta(expectBytes(delta, MAX_PARTED_BYTES, 'packs.delta'))
      this.require(image.bytes <= MAX_IMAGE_BYTES, 'too much of its state lies outside its packs')
      if (answer.length > 1) return answer
      while (ahead.length < REQUESTS_AHEAD) ahead.push(ask(false))
    }
  }

  private async *chunks(
    partition: Partition,
    mark: number,
    held: number,
    size: number,
  ): AsyncIterable<Uint8Array> {
    const { chunkBytes } = this.ports
    const ahead: Promise<WireTuple>[] = []
    this.isResumed ||= held > 0
    this.progress.bytes += Math.min(held, size)
    for (let asked = held, got = held; got < size; got += chunkBytes) {
      for (; asked < size && ahead.length < REQUESTS_AHEAD; asked += chunkBytes)
        ahead.push(this.request(CopyStep.read, partition, mark, asked))
      const [answer] = await ahead.shift()!
      this.require(answer !== undefined, 'it has replaced one of its packs meanwhile')
      const chunk = expectBytes(answer, chunkBytes, 'packs.chunk')
      if (chunk.length !== Math.min(chunkBytes, size - got)) throw new FrameError('a pack is cut short')
      this.progress.bytes += chunk.length
      yield chunk
    }
  }

  private async fetchTexts(image: Image): Promise<void> {
    const hashes = [...new Set(Array.from(image.largeKeys, (key) => definitionHash(key)!))]
    for (let next = 0; next < hashes.length; ) {
      const asked = hashes.slice(next, next + MAX_HASHES_ASKED)
      const [answer] = await this.request(CopyStep.texts, image.partition, asked)
      const texts = expectArray(answer ?? [], asked.length, 'packs.texts')
      this.require(texts.length > 0, 'it no longer lends its packs')
      for (const bytes of texts) {
        const { hash, text } = definitionFromTuple(
          decodeTuple(expectBytes(bytes, MAX_PARTED_BYTES, 'packs.text')),
        )
        if (hash !== hashes[next++]) throw new FrameError('a text was not asked for')
        this.require(text !== undefined, 'it has removed a large item meanwhile')
        image.addText(hash, text)
      }
      this.require(image.bytes <= MAX_IMAGE_BYTES, 'too much of its state lies outside its packs')
    }
  }

  /** Ends the attempt unless the condition holds. An earlier reason takes precedence. */
  private require(holds: boolean, reason: string): asserts holds {
    if (holds) return
    this.end(reason)
    this.signal.throwIfAborted()
  }

  /** The answer is empty once the attempt has ended. */
  private request(step: number, { name }: Partition, ...values: WireValue[]): Promise<WireTuple> {
    if (this.signal.aborted) return Promise.resolve([])
    const id = this.ports.nextId()
    return new Promise((resolve) => {
      this.requests.set(id, resolve)
      this.watch()
      this.peer.link.sendControl(encodeCopyStep(step, id, [name, this.ports.chunkBytes, ...values]))
      this.checkLink()
    })
  }

  private watch(): void {
    if (this.requests.size > 0)
      this.timer ??= this.ports.scheduler.after(PATIENCE_MS, () => this.end('it does not answer'))
  }
}
