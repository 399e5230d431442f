/** Orders the moves of a game in another process exactly, across servers and whatever their clocks say. */
export interface MovePlace {
  /** The line and the number of the session's save; see `SaveNumber`. */
  readonly line: string
  readonly session: number
  /** The number of the operation in the undo log of its server. An undo has that of its original. */
  readonly operation: number
}

/** The digit in the prefix is the version of this layout. */
const TEXT = /^place1:([0-9a-f]{12}):(\d{1,15}):(\d{1,15})$/

export function printPlace({ line, operation, session }: MovePlace): string {
  return `place1:${line}:${session}:${operation}`
}

export function parsePlace(text = ''): MovePlace | undefined {
  const [, line, session, operation] = TEXT.exec(text) ?? []
  return line === undefined ? undefined : { line, session: Number(session), operation: Number(operation) }
}
