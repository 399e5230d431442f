import { type ReplicaId, serverOfReplica } from '../../src/base/model/identity.js'
import type { Operation } from '../../src/consensus/kv/commands.js'
import { REPORTED_PREFIX, RETIREMENT_PREFIX } from '../../src/consensus/kv/group-keys.js'
import { decodeRetirement, type Retirement } from '../../src/mesh/membership/core/retirement.js'
import { NAMES } from './history.js'
import type { Server } from './server.js'
import type { StrongLog } from './strong-log.js'

interface Proposal {
  /** The server that is reclaimed. */
  readonly server: string
  /** The names that the proposer knew only as those of retired servers. */
  readonly departed: readonly string[]
}

/** Remembers what the proposer of each reclaim knew, since that moment fixes the writes which the heir awaits. */
export class Proposals {
  private readonly byEntry = new WeakMap<readonly Operation[], Proposal>()
  /** By retired name and reporter, the member cells that it had at its first report. There is at most one for each step. */
  private readonly metBefore = new Map<string, readonly ReplicaId[]>()

  constructor(private readonly log: StrongLog) {}

  note(at: Server, operations: readonly Operation[]): void {
    for (const name of NAMES) {
      const isReport = operations.some((each) => each.kind === 'put' && each.key === REPORTED_PREFIX + name)
      const key = `${name} ${at.replica}`
      if (isReport && !this.metBefore.has(key)) this.metBefore.set(key, metBy(at))
    }
    for (const { last, phase } of reclaimsIn(operations, at))
      if (phase === 'taken')
        this.byEntry.set(operations, {
          server: serverOfReplica(last),
          departed: NAMES.filter((name) => knowsOnlyRetired(at, name)),
        })
  }

  /** Goes by member cells, or a report that omits a member would excuse itself. */
  strangersTo(proposer: Server, last: ReplicaId, servers: readonly Server[]): Server[] {
    const name = serverOfReplica(last)
    const reports = [...(proposer.records.reports.get(name)?.values() ?? [])]
    const met = reports.flatMap(({ replica }) => this.metBefore.get(`${name} ${replica}`) ?? [])
    met.push(...metBy(proposer))
    return servers.filter(({ replica }) => !met.includes(replica))
  }

  /** Returns the proposal of the latest reclaim of `server` that this heir has applied. */
  appliedBy({ store }: Server, server: string): Proposal | undefined {
    return this.log.entries
      .slice(0, store.revision)
      .map((entry) => this.byEntry.get(entry))
      .findLast((proposal) => proposal?.server === server)
  }
}

/** Returns the entries with which a proposal moves retirements on from the phase 'fenced'. */
export function reclaimsIn(operations: readonly Operation[], { records }: Server): Retirement[] {
  return operations.flatMap((operation) => {
    if (operation.kind !== 'put' || !operation.key.startsWith(RETIREMENT_PREFIX)) return []
    if (records.get(operation.key.slice(RETIREMENT_PREFIX.length))?.phase !== 'fenced') return []
    const entry = decodeRetirement(operation.value)
    return entry.phase === 'fenced' ? [] : [entry]
  })
}

/** The last replicas of the retirements that are further in the log than in a copy at this revision, and have had an heir. */
export function forgottenReclaims(log: StrongLog, revision: number): ReplicaId[] {
  const copy = log.keysAt(revision)
  const stored = log.keysAt(log.entries.length).list({ prefix: RETIREMENT_PREFIX, limit: NAMES.length })
  return stored.flatMap(({ key, modRevision, value }) => {
    const { before, last, phase } = decodeRetirement(value)
    if (copy.get(key)?.modRevision === modRevision) return []
    return phase === 'fenced' && before === '' ? [] : last
  })
}

function metBy({ directory }: Server): ReplicaId[] {
  return NAMES.flatMap((name) => directory.get(name)?.replica ?? [])
}

/** This does not ask the server's view of the members, or a defect there would excuse itself. */
function knowsOnlyRetired({ directory, records }: Server, name: string): boolean {
  const retirement = records.get(name)
  return retirement !== undefined && (directory.get(name)?.replica ?? '') <= retirement.last
}
