import { overlaps } from '../audit/copies/core/server-history.js'
import { MAX_LINES_ASKED } from '../audit/core/inquiry-messages.js'
import { type LedgerSource, lacksLines, type MeshLedgerEntry } from '../audit/mesh-ledger.js'
import { InvalidArgumentError } from '../base/model/errors.js'
import type { Limit } from '../base/util/deadline.js'
import { parseMark } from '../durable/checkpoints/mark.js'
import { scopeOfKey } from '../durable/checkpoints/scope.js'
import { Reversals } from '../durable/ledger/core/reversals.js'
import type { LedgerLine } from '../durable/ledger/entry.js'
import type { LedgerView } from './api/ledger-view.js'

/**
 * How far the time of a save may lie from the moment of its mark, by the clock of any server. It allows for a slow store and
 * for clocks that differ.
 */
const SAVE_TIME_SLACK_MS = 5 * 60_000
/** Within this time of a save, a small difference of two clocks would put a line on the wrong side of it. */
const CLOSE_MS = 5_000

type ServerLine = Extract<MeshLedgerEntry, LedgerLine>

/** What the ledgers of all servers say about a scope since one of its saves. */
export interface LinesAfterMark {
  /**
   * The operations that the save lacks, oldest first, with the undos and compensations that have reversed some of them. The
   * sum of `effectOf` over them is what has moved through storages since.
   */
  readonly lines: readonly ServerLine[]
  /** The sources that lack some of the span, and the gaps within it. The lines are complete only if both are empty. */
  readonly incomplete: readonly LedgerSource[]
  readonly gaps: readonly Exclude<MeshLedgerEntry, LedgerLine>[]
  /** The lines of other servers that lie so close to the save that only the clocks say on which side of it they belong. */
  readonly byClock: readonly ServerLine[]
}

/**
 * Finds the lines of a scope that follow the mark of a checkpoint, which was saved at about `savedAtMs`. Marks order the
 * lines of their own server exactly. Those of different servers have no order, so the time decides there.
 * @throws InvalidArgumentError, and as `LedgerView.search`
 */
export async function linesAfterMark(
  ledger: Pick<LedgerView, 'search'>,
  checkpoint: { readonly mark: string; readonly savedAtMs: number },
  limit: Limit,
): Promise<LinesAfterMark> {
  const { savedAtMs } = checkpoint
  const saved = parseMark(checkpoint.mark)
  if (!saved) throw new InvalidArgumentError('mark: no text of a checkpoint')
  const { scope, madeMs } = saved.facts
  const { entries, servers } = await readAll(ledger, scope, savedAtMs - SAVE_TIME_SLACK_MS, limit)
  const byClock: ServerLine[] = []
  const follows = (line: ServerLine): boolean => {
    if (line.timeMs > savedAtMs + SAVE_TIME_SLACK_MS) return true
    const followed = line.marks?.map(parseMark).find((mark) => mark?.facts.scope === scope)
    if (followed?.serverId === saved.serverId) return followed.facts.madeMs >= madeMs
    if (Math.abs(line.timeMs - savedAtMs) <= CLOSE_MS) byClock.push(line)
    return line.timeMs >= savedAtMs
  }
  const all = entries.filter((entry) => entry.type !== 'gap')
  const lines: ServerLine[] = []
  for (const serverId of new Set(all.map((line) => line.serverId))) {
    const reversals = new Reversals<ServerLine>()
    for (const line of all.toReversed())
      if (line.serverId === serverId && (isReversal(line) || (line.outcome === 'durable' && follows(line))))
        if (!reversals.holds(line)) lines.push(line)
    lines.push(...reversals.paired())
  }
  return {
    lines: lines.reverse().sort((left, right) => left.timeMs - right.timeMs),
    incomplete: servers.filter((source) => lacksLinesSince(source, savedAtMs)),
    gaps: entries.filter((entry) => entry.type === 'gap').filter(({ timeMs }) => timeMs >= savedAtMs),
    byClock,
  }
}

function lacksLinesSince({ missing = [], ...source }: LedgerSource, sinceMs: number): boolean {
  const isShort = (source.keptSinceMs ?? 0) > sinceMs
  return isShort || lacksLines(source) || missing.some((period) => overlaps(period, { sinceMs }))
}

function isReversal({ outcome, undoes }: LedgerLine): boolean {
  return undoes !== undefined || outcome === 'compensated'
}

async function readAll(
  ledger: Pick<LedgerView, 'search'>,
  scope: string,
  sinceMs: number,
  { signal, timeoutMs }: Limit,
) {
  const search = { scope: scopeOfKey(scope), sinceMs, limit: MAX_LINES_ASKED, timeoutMs }
  const entries: MeshLedgerEntry[] = []
  const servers = new Map<string, LedgerSource>()
  let before: string | undefined
  do {
    const page = await ledger.search({ ...search, ...(signal && { signal }), ...(before && { before }) })
    entries.unshift(...page.entries)
    before = page.next
    // The next page continues an answer that was cut for its size.
    for (const source of page.servers)
      if (source.state !== 'truncated' || !before) servers.set(JSON.stringify(source), source)
  } while (before)
  return { entries, servers: [...servers.values()] }
}
