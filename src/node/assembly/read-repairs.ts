import { REPAIRS_BY } from '../../durable/ledger/entry.js'
import type { HistoryParts } from '../../history/history-parts.js'
import { readLines } from '../../history/read-lines.js'
import type { MoveLine, Repairs } from '../../items/checkpoints/core/lacked-moves.js'
import { MAX_CLOCK_STEP_MS } from '../../saves/core/openings.js'

/** How long each question to another server's ledger may take. */
const LIMIT = { timeoutMs: 10_000 }

/** See `CheckpointParts.repairsSince`. */
export async function readRepairs(core: HistoryParts, sinceMs: number): Promise<Repairs> {
  const filter = { loose: true, sinceMs: Math.max(0, sinceMs - MAX_CLOCK_STEP_MS) }
  const readings = await Promise.all(REPAIRS_BY.map((by) => readLines(core, { ...filter, by }, LIMIT)))
  const entries = readings.flatMap((reading) => reading.entries)
  return {
    lines: entries.flatMap((entry): MoveLine[] =>
      entry.type !== 'gap' && entry.outcome === 'durable' ? [entry] : [],
    ),
    // The reading of the scope has met every lasting lack of lines.
    doubts: readings
      .flatMap(({ shortfalls }) => shortfalls)
      .filter(({ cause }) => cause === 'away' || cause === 'truncated')
      .map(({ cause, message, serverId }) => ({
        serverId,
        message: `server ${message}`,
        isAway: cause === 'away',
      })),
  }
}
