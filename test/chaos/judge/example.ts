import { formatHistory, type History, parseHistory } from '../../../src/chaos/core/history/history.js'
import type { FinalRead, HistoryLine, Operation } from '../../../src/chaos/core/history/records.js'

const SERVERS = ['s1', 's2', 's3']
const STEP_MS = 4
const PER_SERVER = 275
export const FAULT = { start: 200, end: 800 }
/** Put in by every server in each step, and never taken out. */
export const BREAD_EACH = 1

type Given<Kind = Operation> = Kind extends Operation
  ? Omit<Kind, 'server' | 'client' | 'start' | 'end' | 'outcome'> & Partial<Kind>
  : never

/** A defect, or something that a check must see: more operations, and changes of what is read at the end. */
export interface Planted {
  readonly operations?: readonly Given[]
  readonly lines?: readonly HistoryLine[]
  /** Quantities in the vault at the end, in place of none. */
  readonly quantities?: Readonly<Record<string, number>>
  /** The same of one server alone. */
  readonly quantitiesOfS3?: Readonly<Record<string, number>>
  /** Storage, item and quantity outside of the vault. */
  readonly elsewhere?: FinalRead['quantities']
  readonly anchors?: readonly string[]
  readonly state?: FinalRead['state']
  readonly effects?: readonly string[]
}

/** A run in which all is well, with what is planted. */
export function example(planted: Planted = {}): History {
  const {
    operations = [],
    lines = [],
    quantities = {},
    anchors = [],
    effects = ['50 bytes had to wait'],
  } = planted
  const common = { client: 'player', start: 100, end: 110, outcome: 'ok' } as const
  const bread = SERVERS.flatMap((server) =>
    Array.from({ length: PER_SERVER }, (_, step): HistoryLine => {
      const start = step * STEP_MS
      const times = { start, end: start + 5 }
      const place = { storage: 'vault', item: 'bread', amount: BREAD_EACH }
      return { ...common, type: 'deposit', id: `${server}-${step}`, server, ...times, ...place }
    }),
  )
  const read = (server: string): HistoryLine => {
    const shown = { bread: bread.length, ...quantities, ...(server === 's3' && planted.quantitiesOfS3) }
    const rows = Object.entries(shown).map(([item, quantity]) => ['vault', item, String(quantity)] as const)
    return {
      type: 'read',
      server,
      at: 2_000,
      quantities: [...rows, ...(planted.elsewhere ?? [])],
      anchors,
      state: planted.state ?? {},
    }
  }
  const fault = {
    servers: SERVERS,
    sides: [['s1'], ['s2', 's3']],
    down: [],
    lostDisk: [],
    effects,
    ...FAULT,
  } as const
  return parseHistory(
    formatHistory([
      {
        type: 'run',
        scenario: 'example',
        title: '',
        seed: 1,
        servers: SERVERS,
        seconds: 1,
        rested: 1_200,
        converged: 1_300,
      },
      ...bread,
      ...operations.map((given) => ({ ...common, server: 's1', ...given }) as HistoryLine),
      { type: 'fault', title: 's1 is cut off', ...fault },
      ...lines,
      ...SERVERS.map(read),
    ]),
  )
}
