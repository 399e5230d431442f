import type { Statement } from '../queue/statement.js'
import type { StatementQueue } from '../queue/statement-queue.js'
import type { FoundRecord, StoreRecords } from './store-records.js'

/** Logins that come together share one read of the identity. It begins after all of them have asked, so none gets an old answer. */
export function sharedRecords(queue: StatementQueue, table: string, records: StoreRecords): StoreRecords {
  const identities: Statement<string, FoundRecord> = {
    tablesOf: () => [table],
    rowsOf: () => [],
    one: (initial, signal) => records.read('identity', initial, signal),
    async many(initials, signal) {
      const result = await this.one(initials[0]!, signal)
      return initials.map(() => ({ result }))
    },
  }
  return {
    read: (name, initial, signal) =>
      name === 'identity' && initial !== undefined
        ? queue.run(identities, initial, signal)
        : records.read(name, initial, signal),
  }
}
