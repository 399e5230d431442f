import type { HistoryLine, Operation } from './records.js'

/**
 * A line of a server's witness log. The first line of an operation reaches the kernel before the node gets the
 * operation, so a killed process leaves none out. Each later line with the same id adds what has become known.
 */
export type WitnessLine =
  | HistoryLine
  | ({ readonly id: string } & Partial<Omit<Operation, 'type'>> & Readonly<Record<string, unknown>>)

/** Merges the lines of each operation into one. A line that was torn by the death of its process is ignored. */
export function readWitnessLog(text: string): HistoryLine[] {
  const lines: HistoryLine[] = []
  const places = new Map<string, number>()
  for (const each of text.split('\n')) {
    const line = parse(each)
    if (!line) continue
    const id = 'id' in line ? line.id : undefined
    const place = id === undefined ? undefined : places.get(id)
    if (place !== undefined) lines[place] = { ...lines[place], ...line } as HistoryLine
    else if ('type' in line) {
      if (id !== undefined) places.set(id, lines.length)
      lines.push(line as HistoryLine)
    }
  }
  return lines
}

function parse(text: string): WitnessLine | undefined {
  try {
    const line = JSON.parse(text)
    return line !== null && typeof line === 'object' ? line : undefined
  } catch {
    return undefined
  }
}
