import type { CheckpointParts } from './checkpoint-parts.js'
import {
  type AbandonmentJudge,
  type Doubt,
  doubtsOfRepairs,
  type LineJudge,
  type NetMove,
  netMoves,
  placeUndos,
  type SaveToRead,
  type ScopeLine,
} from './core/lacked-moves.js'

export interface OutdatedSave extends SaveToRead {
  readonly owner: string
  readonly lacks: LineJudge
  readonly mayBeAbandoned: AbandonmentJudge
  /** A checkpoint stays on its server, so another one's scope of that name is a different save. */
  readonly staysOnOwner?: boolean
}

export interface LackedLines {
  readonly lines: readonly ScopeLine[]
  readonly moves: readonly NetMove[]
  /** Unless it is empty, the save must not be corrected, since a missing take would make it give up too much. */
  readonly doubts: readonly Doubt[]
}

/** Reads the lines that an outdated save lacks from the ledgers of all servers. @throws DiskError */
export async function readLackedLines(parts: CheckpointParts, save: OutdatedSave): Promise<LackedLines> {
  const { lacks, owner, sinceMs } = save
  const matters = ({ serverId }: { readonly serverId: string }) => !save.staysOnOwner || serverId === owner
  const read = await parts.linesSince(save)
  const all = placeUndos(read.lines.filter(matters))
  const unordered = all.filter((line) => line.mayFollow && lacks(line) === undefined)
  const doubts = read.doubts.filter(matters)
  for (const serverId of new Set(unordered.map((line) => line.serverId)))
    doubts.push({
      serverId,
      message: `server ${serverId} has moves whose lines do not say whether they follow the save`,
    })
  const contained = all.filter((line) => line.serverId === owner && lacks(line) === false)
  const containedMs = contained.at(-1)?.timeMs ?? sinceMs
  if (save.mayBeAbandoned(contained))
    doubts.push({
      serverId: owner,
      message: `server ${owner} has gone back to an earlier save, perhaps after this one was written`,
    })
  // A session may last for weeks, and a gap before the last move that its save contains hides nothing.
  else if (doubts.length > 0 && containedMs > sinceMs)
    return readLackedLines(parts, { ...save, sinceMs: containedMs })
  const lines = all.filter(lacks)
  if (doubts.length === 0 && lines.length > 0) {
    const repairs = await parts.repairsSince(lines[0]!.timeMs)
    for (const doubt of [...doubtsOfRepairs(lines, repairs.lines), ...repairs.doubts.filter(matters)])
      doubts.push(doubt)
  }
  return { lines, moves: netMoves(lines, parts.itemHistory()), doubts }
}
