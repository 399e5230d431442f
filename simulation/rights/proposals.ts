import type { Operation } from '../../src/consensus/kv/commands.js'
import { RETIREMENT_PREFIX } from '../../src/consensus/kv/group-keys.js'
import { decodeRetirement } from '../../src/mesh/membership/core/retirement.js'
import { NAMES } from './history.js'
import type { Server } from './server.js'
import type { StrongLog } from './strong-log.js'

interface Proposal {
  /** The server that is taken over. */
  readonly server: string
  /** The names that the proposer knew only as those of retired servers. */
  readonly departed: readonly string[]
}

/** Remembers what the proposer of each takeover knew, since that moment fixes the writes which the heir awaits. */
export class Proposals {
  private readonly byEntry = new WeakMap<readonly Operation[], Proposal>()

  constructor(private readonly log: StrongLog) {}

  note(at: Server, operations: readonly Operation[]): void {
    for (const operation of operations) {
      if (operation.kind !== 'put' || !operation.key.startsWith(RETIREMENT_PREFIX)) continue
      const server = operation.key.slice(RETIREMENT_PREFIX.length)
      if (at.records.get(server)?.phase === 'fenced' && decodeRetirement(operation.value).phase === 'taken')
        this.byEntry.set(operations, { server, departed: NAMES.filter((name) => knowsOnlyRetired(at, name)) })
    }
  }

  /** Returns the proposal of the latest takeover of `server` that this heir has applied. */
  appliedBy({ store }: Server, server: string): Proposal | undefined {
    return this.log.entries
      .slice(0, store.revision)
      .map((entry) => this.byEntry.get(entry))
      .findLast((proposal) => proposal?.server === server)
  }
}

/** This does not ask the server's view of the members, or a defect there would excuse itself. */
function knowsOnlyRetired({ directory, records }: Server, name: string): boolean {
  const retirement = records.get(name)
  return retirement !== undefined && (directory.get(name)?.replica ?? '') <= retirement.last
}
