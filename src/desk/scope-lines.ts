import { parseMark } from '../durable/checkpoints/mark.js'
import type { HistoryParts } from '../history/history-parts.js'
import type { SaveToRead, ScopeLines } from '../items/checkpoints/core/lacked-moves.js'
import { readAroundMark } from './lines-after-mark.js'

/** How long each question to another server's ledger may take. */
const LIMIT = { timeoutMs: 10_000 }
const READINGS_AT_ONCE = 8

/** Reads the lines of a few scopes at a time. A rollback of the whole game concerns thousands, whose searches would time out in each other's way. */
export class ScopeLineReader {
  /** The end of the latest reading of each queue. Their callers are bounded by the saves that are being loaded. */
  private readonly queues: Promise<unknown>[] = []

  constructor(private readonly host: HistoryParts) {}

  /** See `CheckpointParts.linesSince`. */
  since(save: SaveToRead): Promise<ScopeLines> {
    const turn = this.queues.length < READINGS_AT_ONCE ? Promise.resolve() : this.queues.shift()!
    const reading = turn.then(() => readSince(this.host, save))
    this.queues.push(Promise.allSettled([reading]))
    return reading
  }
}

async function readSince(
  host: HistoryParts,
  { checkpoint: mark, isOfSession = false, sinceMs }: SaveToRead,
): Promise<ScopeLines> {
  const visits = [{ serverId: parseMark(mark.text)!.serverId, timeMs: sinceMs }]
  const checkpoint = { mark: mark.text, savedAtMs: sinceMs, isDatedByOwner: true, visits, isOfSession }
  const { asWritten, doubts, orderOfLine } = await readAroundMark(host, checkpoint, LIMIT)
  const lines = asWritten
    .filter(({ outcome }) => outcome === 'durable' || outcome === 'compensated')
    .map((line) => {
      const { follows, isGuess } = orderOfLine(line)
      return { ...line, mayFollow: follows || isGuess, mayPrecede: !follows || isGuess }
    })
  return {
    lines: lines.sort((left, right) => left.timeMs - right.timeMs),
    doubts,
  }
}
