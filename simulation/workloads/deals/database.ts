import { settingsOf } from '../../../src/save-stores/creation.js'
import { memoryHistory } from '../../../src/save-stores/earlier/save-history.js'
import type { StoreRecords } from '../../../src/save-stores/identity/store-records.js'
import type { OwnSlot, SerialisedSave } from '../../../src/save-stores/save-slot.js'
import { saveStores } from '../../../src/save-stores/save-stores.js'
import type { JointStore } from '../../../src/saves/groups/joint-store.js'
import { FOLDERS, type SavePlace } from '../../../src/server/places/save-place.js'
import { requireOpenMarks, requireWholeDeals } from '../../checkers/deals-whole.js'
import { requireDurableMark } from '../../checkers/marks-durable.js'
import { type DealerRow, dealersOf } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { gameFailure } from '../travellers-inventory.js'
import type { Line } from './line.js'

const NAME = 'the simulated database'

interface Address {
  readonly table: string
  readonly id: string
}

/** The statements of a database of saves, under the code that all stores of the package share. It never loses a commit. */
export class Database {
  /** While it is set, every cut fails. */
  rejectsCuts = false
  /** The identity and the mesh of each table. */
  private readonly records = new Map<string, string>()
  private readonly tokens = new Set<string>()
  private readonly history = memoryHistory()
  /** For each locked row, a promise of its release. */
  private readonly rowLocks = new Map<string, Promise<void>>()

  constructor(
    private readonly run: Run,
    private readonly rows: Map<string, DealerRow> = dealersOf(run).rows,
  ) {}

  /** What a dump and its load make. The checkers of deals go on watching the original. */
  copy(): Database {
    const copy = new Database(this.run, new Map(this.rows))
    for (const [key, text] of this.records) copy.records.set(key, text)
    for (const token of this.tokens) copy.tokens.add(token)
    return copy
  }

  /** Loads the saves of a copy back. */
  restoreFrom(copy: Database): void {
    for (const [id, row] of copy.rows) this.rows.set(id, row)
  }

  /** Makes the cuts with this save wait until the returned function is called. */
  lockAgainstCuts(id: string): () => void {
    let release = () => {}
    const released = new Promise<void>((resolve) => {
      release = resolve
    })
    this.rowLocks.set(id, released)
    return () => {
      this.rowLocks.delete(id)
      release()
    }
  }

  /** The database as one process sees it. */
  over(line: Line): SavePlace {
    const store = this.jointStore(line)
    return {
      defaultNames: FOLDERS,
      ping: () => line.send(() => undefined),
      open: (table, options) =>
        saveStores({
          environment: line.environment,
          slotOf: (id) => this.slotOf(line, { table, id }),
          jointOf: (id) => ({ store, address: { table, id } }),
          records: this.recordsOf(line, table),
          tokens: {
            write: (token) => line.send(() => this.tokens.add(token)).then(() => true),
            has: (token) => line.send(() => this.tokens.has(token)),
            remove: (probe) => line.send(() => void this.tokens.delete(probe)),
          },
          list: () =>
            [...this.rows]
              .filter(([, row]) => row.table === table)
              .map(([id, { json, mark }]) => ({ id, mark, state: () => JSON.parse(json) })),
          history: this.history,
          retention: settingsOf(NAME, options).retention,
        }),
    }
  }

  private jointStore(line: Line): JointStore<Address> {
    const { rows, run } = this
    return {
      name: NAME,
      swapAll: (swaps) => {
        const marks = swaps.map(({ mark }) => mark)
        requireOpenMarks(run, marks, line.server.number)
        for (const mark of marks) requireDurableMark(run, line.server.number, mark)
        if (this.rejectsCuts) return Promise.reject(gameFailure('the database rejects the cut'))
        const statement = () => {
          const found = swaps.map(({ address }) => rows.get(address.id)?.mark)
          const matches = swaps.every(
            ({ expected, mark }, at) => found[at] === expected || found[at] === mark,
          )
          if (!line.isAlive) run.coverage.count('deals', 'cut after a crash')
          if (!matches) run.coverage.count('deals', 'cut defeated')
          else if (found[0] === marks[0]) run.coverage.count('deals', 'cut stored again')
          if (matches) this.commit(line, swaps)
          return matches
        }
        const locks = swaps.flatMap(({ address }) => this.rowLocks.get(address.id) ?? [])
        return locks.length === 0 ? line.send(statement) : Promise.all(locks).then(() => line.send(statement))
      },
    }
  }

  private slotOf(line: Line, address: Address): OwnSlot {
    const row = () => this.rows.get(address.id)
    return {
      read: () => line.send(row).then((save) => save && { state: JSON.parse(save.json), mark: save.mark }),
      readRaw: () =>
        line.send(row).then((save) => save && { bytes: Buffer.from(save.json), mark: save.mark }),
      swap: (expected, save) =>
        line.send(() => {
          const matches = (row()?.mark ?? null) === expected
          if (matches) this.commit(line, [{ ...save, address }])
          return matches
        }),
      claim: ({ expected, mark, store }) =>
        line.send(() => {
          const found = row()
          if (found?.mark !== expected || this.records.get(`${address.table} identity`) !== store.identity)
            return undefined
          this.commit(line, [{ json: found.json, mark, address }])
          return found.json
        }),
      remove: (expected) => line.send(() => row()?.mark === expected && this.rows.delete(address.id)),
    }
  }

  private recordsOf(line: Line, table: string): StoreRecords {
    return {
      read: (name, initial) =>
        line.send(() => {
          const key = `${table} ${name}`
          if (initial !== undefined && !this.records.has(key)) this.records.set(key, initial)
          return { place: `${table} in ${NAME}`, text: this.records.get(key) }
        }),
    }
  }

  private commit(line: Line, saves: readonly (SerialisedSave & { readonly address: Address })[]): void {
    for (const { address, json, mark } of saves)
      this.rows.set(address.id, { table: address.table, json, mark, envelope: JSON.parse(json) })
    const changed = saves.map(({ address }) => address.id)
    if (this.rows === dealersOf(this.run).rows) requireWholeDeals(this.run, changed, line.server.number)
  }
}
