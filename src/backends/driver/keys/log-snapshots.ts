import type { CellPiece, LogPage } from '../../../base/ports/backend.js'
import type { Call } from '../session-keeper.js'
import type { LogCodec } from './log-codec.js'
import type { LogEnd } from './log-copy.js'

/** Snapshots of the strong keys are stored as cell pieces, under a name that no real partition has. */
const SNAPSHOTS = 'strong-keys'
const PIECE_BYTES = 512 * 1024

interface Stored extends LogEnd {
  readonly name: string
  readonly pieces: number
  readonly isWhole: boolean
}

export interface FoundSnapshot {
  readonly end: LogEnd
  readonly bytes: Uint8Array
}

/** Leaves a snapshot in the backend. @throws BackendCallError */
export async function storeSnapshot(
  call: Call,
  { authenticator }: LogCodec,
  end: LogEnd,
  bytes: Uint8Array,
): Promise<void> {
  const count = Math.max(1, Math.ceil(bytes.length / PIECE_BYTES))
  const replica = nameOf(end, count)
  for (let from = 0; from < count; from++) {
    const part = bytes.subarray(from * PIECE_BYTES, (from + 1) * PIECE_BYTES)
    const tagged = authenticator.authenticate(placeOf(replica, from), part)
    const piece: CellPiece = { partition: SNAPSHOTS, replica, from, to: from + 1, bytes: tagged }
    await call(({ cells }) => cells.offer([piece]))
  }
}

/**
 * Removes the snapshots before an index, which no reader needs any more.
 * @throws BackendCallError
 */
export async function forgetSnapshots(call: Call, before: number): Promise<void> {
  for (const { index, name } of await storedSnapshots(call))
    if (index < before) await call(({ cells }) => cells.forget(SNAPSHOTS, name))
}

/** @throws BackendCallError */
export async function forgetSnapshot(call: Call, end: LogEnd): Promise<void> {
  for (const { index, name, term } of await storedSnapshots(call))
    if (index === end.index && term === end.term) await call(({ cells }) => cells.forget(SNAPSHOTS, name))
}

/**
 * Loads the latest complete snapshot at or after `least.index` that matches the log, or the one that `least.term`
 * announces at that index. Returns undefined if there is none, or if it was replaced during the read.
 * @throws BackendCallError
 */
export async function loadSnapshot(
  call: Call,
  codec: LogCodec,
  page: LogPage,
  least: { readonly index: number; readonly term?: number },
): Promise<FoundSnapshot | undefined> {
  const found = (await storedSnapshots(call)).filter(({ index, isWhole }) => isWhole && index >= least.index)
  for (const stored of found.sort((left, right) => right.index - left.index)) {
    const isAnnounced = stored.index === least.index && stored.term === least.term
    if (!isAnnounced && !(await isInLog(call, codec, page, stored))) continue
    const bytes = await read(call, codec, stored)
    if (bytes) return { end: { index: stored.index, term: stored.term }, bytes }
  }
  return undefined
}

/**
 * Whether a snapshot matches the log, since a server that lost a race may have left an orphan. A snapshot just
 * before the log's first command has nothing to be compared with.
 */
async function isInLog(
  call: Call,
  codec: LogCodec,
  page: LogPage,
  { index, term }: LogEnd,
): Promise<boolean> {
  if (index === page.first - 1) return true
  const { commands } = await call(({ keys }) => keys.read({ from: index, maxBytes: 1 }))
  return commands[0] !== undefined && codec.decode(index, commands[0])?.term === term
}

async function read(
  call: Call,
  { authenticator }: LogCodec,
  { name, pieces }: Stored,
): Promise<Uint8Array | undefined> {
  const parts: Uint8Array[] = []
  while (parts.length < pieces) {
    const query = { partition: SNAPSHOTS, replica: name, after: parts.length, maxBytes: PIECE_BYTES }
    const found = await call(({ cells }) => cells.read(query))
    if (found.length === 0) return undefined
    for (const { bytes, from } of found) {
      const part = authenticator.verify(placeOf(name, from), bytes)
      if (!part || from !== parts.length) return undefined
      parts.push(part)
    }
  }
  return Uint8Array.from(Buffer.concat(parts))
}

async function storedSnapshots(call: Call): Promise<Stored[]> {
  const positions = await call(({ cells }) => cells.positions(SNAPSHOTS))
  return positions.flatMap(({ replica: name, to }) => {
    const [index, term, pieces] = name.split('-').map(Number)
    const isName = Number.isSafeInteger(index) && Number.isSafeInteger(term) && Number.isSafeInteger(pieces)
    return isName ? [{ name, index: index!, term: term!, pieces: pieces!, isWhole: to === pieces }] : []
  })
}

function nameOf({ index, term }: LogEnd, pieces: number): string {
  return `${index}-${term}-${pieces}`
}

function placeOf(name: string, from: number): string {
  return `snapshot ${name} ${from}`
}
