/**
 * A rollback learns of `restore-storage` from the ledger of the server that has run it. That ledger and its copies may be out of
 * reach, and the rollback would then give the same items back again. A restore therefore brings a notice to a majority first.
 */
import type { Limit } from '../../base/util/deadline.js'
import { RESTORE_BY } from '../../durable/ledger/entry.js'
import { rollbackAccess } from '../access/rollback.js'
import type { MeshNode } from '../mesh-node.js'
import { RecordedWrites } from '../recorded-writes.js'
import type { RestoreNotice } from './core/restores.js'
import { dayOf, NAMESPACE, PREFIX } from './plan-records.js'

export class RestoreNotices {
  private readonly core
  private readonly writes: RecordedWrites

  constructor(node: MeshNode) {
    this.core = rollbackAccess(node)
    this.writes = new RecordedWrites(node, NAMESPACE, undefined)
  }

  /** @throws as `Storage.batch` and `MeshNode.flush` */
  async announce(
    restore: Pick<RestoreNotice, 'backupMs' | 'changes' | 'storage' | 'world'>,
    { timeoutMs }: Limit,
  ): Promise<void> {
    const { core, writes } = this
    const { serverId } = core.config
    const timeMs = Math.floor(core.environment.clock.wallMs())
    const notice: RestoreNotice = {
      ...restore,
      serverId,
      replica: writes.partition.ownReplica.replica,
      timeMs,
    }
    const key = keyOf(serverId, dayOf(timeMs), this.ofDay(serverId, dayOf(timeMs)).length)
    writes.write([], [[key, PREFIX + JSON.stringify(notice)]], RESTORE_BY)
    await core.flush('QUORUM', { timeoutMs }, new Set([writes.partition]))
  }

  /** The notices of all servers that have had this name. The caller has read the shared partition from a majority. */
  since(serverId: string, sinceMs: number): RestoreNotice[] {
    const notices: RestoreNotice[] = []
    // A restore may run past midnight, and the other server's clock may already be in the next day.
    const lastDay = dayOf(this.core.environment.clock.wallMs()) + 1
    for (let day = dayOf(sinceMs) - 1; day <= lastDay; day++) notices.push(...this.ofDay(serverId, day))
    return notices
  }

  /** Returns a test of whether a restore has been announced since this call, even by a member that has left again. */
  watch(): () => boolean {
    const { directory, durableState, environment } = this.core
    const { gone } = durableState.partitions
    const sinceMs = environment.clock.wallMs()
    const countOf = (server: string) => this.since(server, sinceMs).length
    const names = () => [...directory.all().keys(), ...gone.fenced.keys(), ...gone.retired.keys()]
    const before = new Map(names().map((server) => [server, countOf(server)]))
    return () => names().some((server) => countOf(server) > (before.get(server) ?? 0))
  }

  /** Records can only be looked up by name, so they are numbered within their day. */
  private ofDay(serverId: string, day: number): RestoreNotice[] {
    const notices: RestoreNotice[] = []
    for (;;) {
      const record = this.writes.read(keyOf(serverId, day, notices.length))
      if (record === undefined) return notices
      notices.push(JSON.parse(record.slice(PREFIX.length)))
    }
  }
}

function keyOf(serverId: string, day: number, number: number): string {
  return `restore/${serverId}/${day}/${number}`
}
