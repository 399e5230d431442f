import { definitionHash } from '../../base/model/items/large-item.js'
import { hashString } from '../../base/util/text-hash.js'
import {
  actorTerms,
  earliestMsOf,
  folded,
  type LedgerFilter,
  latestMsOf,
  namesWanted,
  SEARCHED_FIELDS,
  type StoredEntry,
  searchTerms,
} from './entry.js'

/** A block ends with the line that makes it this long, so a search looks at about 40 lines for each one that it finds. */
const BLOCK_BYTES = 8 * 1024
/** The newest stretch of a search is one block, which may fill a page. Each earlier one may be twice as long, up to this. */
const MAX_STRETCH_BYTES = 256 * 1024
/** The Bloom filter's size, 512 bytes per block. With 200 names in a block, about one query in a thousand is a false positive. */
const FILTER_BITS = 1 << 12
const HASHES = 4
/** An encoded block is so many doubles, followed by its filter. */
const BLOCK_NUMBERS = 7
const ENCODED_BLOCK_BYTES = 8 * BLOCK_NUMBERS + FILTER_BITS / 8
/** The most names of one field that a growing digest remembers. It then forgets them all, and hashes them again. */
const MAX_SEEN_NAMES = 8_192

type Field = (typeof SEARCHED_FIELDS)[number] | 'scope' | 'run' | 'definition'

/** Consecutive lines of a file. */
export interface Stretch {
  readonly offset: number
  end: number
  /** The position and the time of the entry before it. */
  readonly position: number
  readonly timeMs: number
}

interface Block extends Stretch {
  earliestMs: number
  latestMs: number
  hasGaps: boolean
  readonly bits: Uint8Array
}

/**
 * Answers, without reading a file of the ledger, which of its blocks can hold an entry that passes a filter. For each block,
 * a Bloom filter holds the names in its lines (Bloom 1970). All its hashes derive from two (Kirsch and Mitzenmacher 2006). An
 * error of the filter only causes an unnecessary read.
 */
export class SegmentDigest {
  private readonly blocks: Block[] = []
  /** Most lines repeat names, which need not be hashed again. Each map holds up to `MAX_SEEN_NAMES`, until `complete`. */
  private readonly seen = new Map<Field, Map<string, readonly number[]>>()
  private timeMs = 0

  /** `position` is the one before the file's first entry. */
  constructor(private position: number) {}

  /** The digest of a finished file, from what `encode` has returned. */
  static decode(bytes: Buffer): SegmentDigest {
    const digest = new SegmentDigest(0)
    for (let at = 0; at < bytes.length; at += ENCODED_BLOCK_BYTES) {
      const number = (index: number) => bytes.readDoubleLE(at + 8 * index)
      digest.blocks.push({
        offset: number(0),
        end: number(1),
        position: number(2),
        timeMs: number(3),
        earliestMs: number(4),
        latestMs: number(5),
        hasGaps: number(6) === 1,
        bits: bytes.subarray(at + 8 * BLOCK_NUMBERS, at + ENCODED_BLOCK_BYTES),
      })
    }
    return digest
  }

  encode(): Buffer {
    const bytes = Buffer.alloc(this.blocks.length * ENCODED_BLOCK_BYTES)
    let at = 0
    for (const { bits, earliestMs, end, hasGaps, latestMs, offset, position, timeMs } of this.blocks) {
      for (const number of [offset, end, position, timeMs, earliestMs, latestMs, Number(hasGaps)])
        at = bytes.writeDoubleLE(number, at)
      bytes.set(bits, at)
      at += bits.length
    }
    return bytes
  }

  /** Takes the entries in their order, each with the offset behind its line. */
  add(entry: StoredEntry, position: number, end: number): void {
    const block = this.openBlock()
    block.end = end
    block.earliestMs = Math.min(block.earliestMs, earliestMsOf(entry))
    block.latestMs = Math.max(block.latestMs, latestMsOf(entry))
    this.position = position
    this.timeMs = entry.timeMs
    if (entry.type === 'gap') {
      block.hasGaps = true
      return
    }
    const { by, definition, item, origin, scopes, undoes } = entry
    // The terms of a loose search include the whole folded name, so they serve exact searches too.
    for (const field of ['item', 'storage'] as const)
      this.put(block, field, entry[field], () => searchTerms(entry, field))
    for (const actor of [by, undoes?.by])
      if (actor !== undefined) this.put(block, 'by', actor, () => actorTerms(actor))
    for (const scope of scopes ?? []) {
      this.put(block, 'scope', scope, () => [folded(scope)])
      this.put(block, 'by', scope, () => actorTerms(scope))
    }
    if (origin) this.put(block, 'run', origin.run, () => [folded(origin.run)])
    if (definition !== undefined) this.put(block, 'definition', item, () => [definitionHash(item) ?? ''])
  }

  /** Frees what only `add` needs, once the file no longer grows. */
  complete(): void {
    this.seen.clear()
  }

  /** The stretches that can hold a matching entry before a position, the newest first. */
  stretchesFor(filter: LedgerFilter, before: number): Stretch[] {
    const { definitions, ranges, sinceMs, untilMs } = filter
    // A line must have one name of each of these lists.
    const wanted = [...SEARCHED_FIELDS, 'scope' as const].flatMap((field) => {
      const names = namesWanted(filter, field)
      return names.length === 0 ? [] : [names.map((name) => bitsOf(field, folded(name)))]
    })
    if (ranges) wanted.push([...ranges.keys()].map((run) => bitsOf('run', folded(run))))
    if (definitions) wanted.push(definitions.map((hash) => bitsOf('definition', hash)))
    const stretches: Stretch[] = []
    let mostBytes = BLOCK_BYTES / 2
    for (let index = this.blocks.length - 1; index >= 0; index--) {
      const block = this.blocks[index]!
      const { bits, earliestMs, end, hasGaps, offset, position, timeMs } = block
      if (position >= before) continue
      // A damage at the end of a block lasts until the first line of the next one.
      const next = hasGaps ? this.blocks[index + 1] : undefined
      const latestMs = Math.max(block.latestMs, next?.latestMs ?? 0)
      if ((sinceMs !== undefined && latestMs < sinceMs) || (untilMs !== undefined && earliestMs >= untilMs))
        continue
      // Gaps match every filter.
      if (!hasGaps && !hasOneOfEach(bits, wanted)) continue
      const later = stretches.at(-1)
      // A cursor that began in the middle of a damage would count it twice.
      if (later?.offset === end && (hasGaps || later.end - offset <= mostBytes))
        stretches[stretches.length - 1] = { offset, end: later.end, position, timeMs }
      else {
        stretches.push({ offset, end, position, timeMs })
        mostBytes = Math.min(2 * mostBytes, MAX_STRETCH_BYTES)
      }
    }
    return stretches
  }

  /** The block from which on all entries behind a position lie, or undefined if the file has no entry. */
  blockAfter(position: number): Stretch | undefined {
    return this.blocks.findLast((block) => block.position <= position) ?? this.blocks[0]
  }

  private openBlock(): Block {
    const last = this.blocks.at(-1)
    if (last && last.end - last.offset < BLOCK_BYTES) return last
    const offset = last?.end ?? 0
    const { position, timeMs } = this
    const times = { earliestMs: Number.POSITIVE_INFINITY, latestMs: Number.NEGATIVE_INFINITY }
    const bits = new Uint8Array(FILTER_BITS / 8)
    const block = { offset, end: offset, position, timeMs, ...times, hasGaps: false, bits }
    this.blocks.push(block)
    return block
  }

  private put({ bits }: Block, field: Field, name: string, termsOf: () => readonly string[]): void {
    let seen = this.seen.get(field)
    if (!seen || seen.size >= MAX_SEEN_NAMES) {
      seen = new Map()
      this.seen.set(field, seen)
    }
    let ofName = seen.get(name)
    if (!ofName) {
      const added: number[] = []
      for (const term of termsOf()) bitsOf(field, term, added)
      seen.set(name, added)
      ofName = added
    }
    for (const bit of ofName) bits[bit >>> 3]! |= 1 << (bit & 7)
  }
}

function hasOneOfEach(filter: Uint8Array, lists: readonly (readonly (readonly number[])[])[]): boolean {
  for (const names of lists) if (!names.some((name) => has(filter, name))) return false
  return true
}

function has(filter: Uint8Array, name: readonly number[]): boolean {
  for (const bit of name) if ((filter[bit >>> 3]! & (1 << (bit & 7))) === 0) return false
  return true
}

/** Appends the bits of a name to a list. */
function bitsOf(field: Field, name: string, bits: number[] = []): number[] {
  const first = hashString(hashString(0, field), name)
  // An odd step is coprime to the filter size, so it can reach every bit.
  const second = hashString(first, name) | 1
  for (let count = 0; count < HASHES; count++)
    bits.push((first + Math.imul(count, second)) & (FILTER_BITS - 1))
  return bits
}
