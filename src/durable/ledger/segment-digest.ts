import { hashString } from '../../base/util/text-hash.js'
import {
  folded,
  type LedgerEntry,
  type LedgerFilter,
  type LedgerLine,
  SEARCHED_FIELDS,
  searchTerms,
} from './entry.js'

/**
 * The Bloom filter's size, 16 KiB per file. With 5,000 names in a file, about one query in a hundred or fewer is a
 * false positive.
 */
const FILTER_BITS = 1 << 17
const HASHES = 4
/** The most names of one field that a growing digest remembers. It then forgets them all, and hashes them again. */
const MAX_SEEN_NAMES = 4_096

type Field = (typeof SEARCHED_FIELDS)[number] | 'scope'

/**
 * Answers, without reading a file of the ledger, whether no entry in it can pass a filter. A Bloom filter holds the
 * names in its lines (Bloom 1970). All its hashes derive from two (Kirsch and Mitzenmacher 2006). An error of the
 * filter only causes an unnecessary read.
 */
export class SegmentDigest {
  private earliestMs = Number.POSITIVE_INFINITY
  private latestMs = Number.NEGATIVE_INFINITY
  private hasGaps = false
  /** Most lines repeat names, which need not be hashed again. Each set holds up to `MAX_SEEN_NAMES`, until `complete`. */
  private readonly seen: Record<Field, Set<string | undefined>> = {
    item: new Set(),
    storage: new Set(),
    by: new Set(),
    scope: new Set(),
  }
  private readonly bits = new Uint32Array(FILTER_BITS / 32)

  add(entry: LedgerEntry): void {
    this.earliestMs = Math.min(this.earliestMs, entry.timeMs)
    this.latestMs = Math.max(this.latestMs, entry.timeMs)
    if (entry.type === 'gap') {
      this.hasGaps = true
      return
    }
    for (const field of SEARCHED_FIELDS) {
      const seen = this.seen[field]
      if (seen.has(entry[field]) && !entry.undoes) continue
      if (seen.size >= MAX_SEEN_NAMES) seen.clear()
      seen.add(entry[field])
      // The terms of a loose search include the whole folded name, so they serve exact searches too.
      for (const term of searchTerms(entry, field)) this.put(field, term)
    }
    for (const scope of entry.scopes ?? []) this.addScope(entry, scope)
  }

  private addScope(line: LedgerLine, scope: string): void {
    const seen = this.seen.scope
    if (seen.has(scope)) return
    if (seen.size >= MAX_SEEN_NAMES) seen.clear()
    seen.add(scope)
    this.put('scope', folded(scope))
    for (const term of searchTerms(line, 'by')) this.put('by', term)
  }

  /** Frees what only `add` needs, once the file no longer grows. */
  complete(): void {
    for (const seen of Object.values(this.seen)) seen.clear()
  }

  /** Returns false only if no entry in the file can match. */
  mayHold({ item, storage, by, scope, sinceMs, untilMs }: LedgerFilter): boolean {
    if (sinceMs !== undefined && this.latestMs < sinceMs) return false
    if (untilMs !== undefined && this.earliestMs >= untilMs) return false
    // Gaps match every filter.
    if (this.hasGaps) return true
    return (
      this.has('item', item) && this.has('storage', storage) && this.has('by', by) && this.has('scope', scope)
    )
  }

  private put(field: string, name: string): void {
    for (const bit of bitsOf(field, name)) this.bits[bit >>> 5]! |= 1 << (bit & 31)
  }

  private has(field: string, name: string | undefined): boolean {
    if (name === undefined) return true
    for (const bit of bitsOf(field, folded(name)))
      if ((this.bits[bit >>> 5]! & (1 << (bit & 31))) === 0) return false
    return true
  }
}

function bitsOf(field: string, name: string): number[] {
  const first = hashString(hashString(0, field), name)
  // An odd step is coprime to the filter size, so it can reach every bit.
  const second = hashString(first, name) | 1
  const bits: number[] = []
  for (let count = 0; count < HASHES; count++)
    bits.push(((first + Math.imul(count, second)) >>> 0) % FILTER_BITS)
  return bits
}
