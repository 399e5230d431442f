import { InvalidArgumentError } from '../../base/model/errors.js'

/** In place of a position, marks a server whose lines come from copies, and must go on doing so although it may have returned. */
export const AWAY = -2

/** Where the next page of a search begins, and the choices of sources to which it must keep. */
export interface PageCursor {
  /** For each server, the position in its own ledger before which the next page lies. */
  readonly inLedger: Map<string, number>
  /** The same for the copies of each keeper that the first page has used. */
  readonly inCopies: Map<string, number>
  /** For a server whose own ledger has supplied lines, when the run of those lines began. */
  readonly runBeganMs: Map<string, number>
  /** For a server that is away, the keeper whose copy of it comes first. */
  readonly preferredKeeper: Map<string, string>
}

/** Without an argument, it makes the cursor of a first page. */
export function copyOfCursor(cursor?: PageCursor): PageCursor {
  return {
    inLedger: new Map(cursor?.inLedger),
    inCopies: new Map(cursor?.inCopies),
    runBeganMs: new Map(cursor?.runBeganMs),
    preferredKeeper: new Map(cursor?.preferredKeeper),
  }
}

export function isFirstPage({ inCopies, inLedger }: PageCursor): boolean {
  return inLedger.size + inCopies.size === 0
}

/**
 * The text is a flat list of paths and numbers, because a client may bring it to a server of any version. No server's name
 * has a slash.
 */
export function writeCursor({ inCopies, inLedger, preferredKeeper, runBeganMs }: PageCursor): string {
  const pairs = [
    ...inLedger,
    ...[...inCopies].map(([keeper, position]) => [`${keeper}/copies`, position]),
    ...[...runBeganMs].map(([server, beganMs]) => [`${server}/own`, beganMs]),
    ...[...preferredKeeper].map(([server, keeper]) => [`${server}/from/${keeper}`, 0]),
  ]
  return Buffer.from(JSON.stringify(pairs)).toString('base64url')
}

/** @throws InvalidArgumentError */
export function readCursor(text: string | undefined): PageCursor {
  const cursor = copyOfCursor()
  for (const [path, number] of text === undefined ? [] : pairsIn(text)) {
    const [server = '', field, keeper = ''] = String(path).split('/')
    if (field === undefined) cursor.inLedger.set(server, number)
    else if (field === 'copies') cursor.inCopies.set(server, number)
    else if (field === 'own') cursor.runBeganMs.set(server, number)
    else if (field === 'from') cursor.preferredKeeper.set(server, keeper)
  }
  return cursor
}

function pairsIn(text: string): Map<unknown, number> {
  try {
    const pairs = new Map<unknown, number>(JSON.parse(Buffer.from(text, 'base64url').toString()))
    if ([...pairs.values()].every((each) => Number.isSafeInteger(each) && each >= AWAY)) return pairs
  } catch {
    // Refused below, like a cursor with bad positions.
  }
  throw new InvalidArgumentError('ledger: before is the value `next` of an earlier page')
}
