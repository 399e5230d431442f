import { type Crash, type Inventory, PLAYS, type Play } from './plays.js'
import type {
  Backup,
  Fault,
  FinalRead,
  HistoryLine,
  Notice,
  Operation,
  RaftSample,
  Recovery,
  RunFacts,
  Start,
} from './records.js'

/** A line with its number in the file, from 1. */
export type Numbered<Line> = Line & { readonly line: number }

export interface History {
  readonly run: RunFacts
  readonly operations: readonly Numbered<Operation>[]
  readonly notices: readonly Numbered<Notice>[]
  readonly raft: readonly RaftSample[]
  readonly starts: readonly Start[]
  readonly faults: readonly Numbered<Fault>[]
  readonly reads: readonly Numbered<FinalRead>[]
  readonly plays: readonly Numbered<Play>[]
  readonly inventories: readonly Numbered<Inventory>[]
  readonly crashes: readonly Crash[]
  readonly recoveries: readonly Numbered<Recovery>[]
  readonly backups: readonly Numbered<Backup>[]
}

/** The text is not a complete history. */
export class HistoryError extends Error {
  override readonly name = 'HistoryError'
}

const OPERATIONS: readonly string[] = [
  'deposit',
  'withdraw',
  'batch',
  'lock',
  'create-anchor',
  'delete-anchor',
  'create-transfer',
  'delete-transfer',
  'write-key',
  'read-key',
  'set-state',
  'get-state',
  'checkpoint',
  'publish',
] satisfies Operation['type'][]

/** Formats a history as JSON lines. A final line counts the others, so that truncation is detected. */
export function formatHistory(lines: readonly HistoryLine[]): string {
  return [...lines, { type: 'end', lines: lines.length }].map((line) => `${JSON.stringify(line)}\n`).join('')
}

/** @throws HistoryError that names the line */
export function parseHistory(text: string): History {
  const lines = text.trimEnd().split('\n').map(parseLine)
  const last = lines.pop() as unknown as { type: string; lines: number } | undefined
  if (last?.type !== 'end' || last.lines !== lines.length)
    throw new HistoryError(`the history is cut off after line ${lines.length + 1}: its last line is missing`)
  return byType(lines)
}

/** Returns the history that these lines would give if they were written and parsed again. @throws HistoryError */
export function historyOf(lines: readonly HistoryLine[]): History {
  return byType(lines.map((line, index) => ({ ...line, line: index + 1 })))
}

function byType(lines: readonly Numbered<HistoryLine>[]): History {
  const [run] = lines
  if (run?.type !== 'run') throw new HistoryError('line 1: a history begins with the facts of its run')
  const ofType = <Line extends HistoryLine>(...types: string[]) =>
    lines.filter(({ type }) => types.includes(type)) as unknown as Numbered<Line>[]
  return {
    run,
    operations: ofType<Operation>(...OPERATIONS),
    notices: ofType<Notice>('compensation', 'event', 'leader'),
    raft: ofType<RaftSample>('raft'),
    starts: ofType<Start>('start'),
    faults: ofType<Fault>('fault'),
    reads: ofType<FinalRead>('read'),
    plays: ofType<Play>(...PLAYS),
    inventories: ofType<Inventory>('inventory'),
    crashes: ofType<Crash>('crash'),
    recoveries: ofType<Recovery>('recovery'),
    backups: ofType<Backup>('backup'),
  }
}

function parseLine(text: string, index: number): Numbered<HistoryLine> {
  try {
    const line = JSON.parse(text)
    if (typeof line?.type === 'string') return { ...line, line: index + 1 }
  } catch {
    // The error below covers invalid JSON too.
  }
  throw new HistoryError(`line ${index + 1} is no line of a history: ${text.slice(0, 80)}`)
}
