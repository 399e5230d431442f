import { NoLastingServerError } from '../../base/model/errors.js'
import { type ReplicaId, serverOfReplica } from '../../base/model/identity.js'
import type { Environment } from '../../base/ports/environment.js'
import { armLimit, Deadline, type Limit, pause } from '../../base/util/deadline.js'
import { SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import type { WriteGroup } from '../../durable/commit/write-group.js'
import type { LevelRead, LevelReads } from '../../mesh/gossip/core/level-reads.js'
import { type HeldRow, heldRows } from '../../mesh/membership/core/host-entry.js'
import type { Holding } from '../../mesh/membership/core/retirement.js'
import { rowsIn } from '../../mesh/membership/core/retiring.js'
import type { Partition } from '../../state/partition/partition.js'

export interface LastingCopiesPorts {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly reads: Pick<LevelReads, 'begin' | 'cancel'>
  /** Sends this server's durable writes to that one ahead of their round. */
  readonly sendAhead: (server: string) => void
  readonly partitions: () => Iterable<Partition>
  /** The writes that this server has made in the partition so far. */
  readonly groupOf: (partition: Partition) => WriteGroup
  /** The live members that host the partition, have a disk and are not disposable, in the order in which to ask them. */
  readonly lastingHosts: (partition: string) => readonly string[]
  /** Whether the replica is the present one of such a member, alive or not. It numbers its writes only once they are durable. */
  readonly isLasting: (partition: string, replica: ReplicaId) => boolean
  /** What such members hold that have stopped with a standing report. */
  readonly standingReports: (partition: string) => readonly Holding[]
}

interface Answer {
  readonly from: string
  readonly positions: ReadonlyMap<ReplicaId, number>
}

/** A request for a lasting server's durable version vector. */
export interface Question {
  readonly answer: Promise<Answer>
  cancel(): void
}

/** At most one for each server, until its answer has been judged or the wait ends. */
type Questions = Map<string, Question>

/** After so long without an answer, the next server is asked as well. A late answer still counts, since all may be that slow. */
const HEDGE_MS = 500
/** The pause after an answer that lacks some writes, which are usually on their way to its disk. It doubles each time. */
const FIRST_PAUSE_MS = 2
const LONGEST_PAUSE_MS = 128

/**
 * Lets a disposable server wait until a lasting one durably holds all that it has written or merged (invariant F12). Its own
 * writes would not be enough: replication is not causal, so a player's take could outlive another server's insertion that it came from.
 *
 * Acknowledgements reach only the writer, so this asks for the lasting server's durable version vector, as a `QUORUM` read does.
 * Callers that wait at the same time share their requests.
 */
export class LastingCopies {
  /** The last answer that sufficed in each partition. An idle world then needs no host that runs. */
  private readonly confirmed = new WeakMap<Partition, ReadonlyMap<ReplicaId, number>>()

  constructor(private readonly ports: LastingCopiesPorts) {}

  /** @throws NoLastingServerError, AbortedError, and what the journal throws */
  async whenHeld(limit: Limit): Promise<void> {
    const { environment, partitions } = this.ports
    // A world that nobody has used holds nothing that a save could depend on.
    const open = new Set(
      [...partitions()].filter(({ name, table }) => name === SHARED_PARTITION || table.storages.count > 0),
    )
    const deadline = new Deadline({
      ...limit,
      environment,
      expired: () =>
        new NoLastingServerError(limit.timeoutMs, worldOfPartition([...open][0]?.name ?? SHARED_PARTITION)),
    })
    try {
      await Promise.all(
        [...open].map(async (partition) => {
          const questions: Questions = new Map()
          try {
            await this.whenPartitionIsHeld(partition, questions, deadline)
            open.delete(partition)
          } finally {
            for (const question of questions.values()) question.cancel()
          }
        }),
      )
    } finally {
      deadline.dispose()
    }
  }

  private async whenPartitionIsHeld(
    partition: Partition,
    questions: Questions,
    deadline: Deadline,
  ): Promise<void> {
    const { environment, groupOf, isLasting, lastingHosts } = this.ports
    await deadline.wait(groupOf(partition).numbered.wait())
    let wanted = heldRows(partition)
    const isShared = partition.name === SHARED_PARTITION
    const server = serverOfReplica(partition.ownReplica.replica)
    const hasWritten = () => wanted.some(({ replica }) => serverOfReplica(replica) === server)
    // A world in which only lasting servers have written is on their disks, so it needs no host that runs.
    if (!isShared && wanted.every(({ replica }) => isLasting(partition.name, replica))) return
    for (let attempt = 0; ; attempt++) {
      // A lasting server drops a folded replica, and holds its writes as part of the successor's from then on.
      const isFolded = wanted.some(({ replica }) => partition.replica(replica) === undefined)
      // A new server writes its member cell only at its first link, and the mesh could not retire a server that it does not know.
      if (isFolded || (isShared && !hasWritten())) wanted = heldRows(partition)
      // Always asking about the shared partition keeps a server that is cut off from taking over a player's save.
      if (!isShared && this.isKnownToBeHeld(partition, wanted)) return
      const hosts = lastingHosts(partition.name).filter((host) => !questions.has(host))
      const host = hosts[attempt % hosts.length]
      if (host !== undefined) questions.set(host, this.ask(host, partition))
      const answer = questions.size === 0 ? undefined : await deadline.wait(this.nextAnswer(questions))
      if (answer) questions.delete(answer.from)
      // The server may have left the mesh while its answer was on its way.
      const counts = answer !== undefined && lastingHosts(partition.name).includes(answer.from)
      if (counts && covers(answer.positions, wanted) && (hasWritten() || !isShared)) {
        this.confirmed.set(partition, answer.positions)
        return
      }
      await deadline.wait(
        pause(environment.scheduler, Math.min(LONGEST_PAUSE_MS, FIRST_PAUSE_MS * 2 ** attempt)),
      )
    }
  }

  private isKnownToBeHeld(partition: Partition, wanted: readonly HeldRow[]): boolean {
    const reported = this.ports
      .standingReports(partition.name)
      .map(
        ({ portions }) =>
          new Map(rowsIn(portions, partition.name).map(({ number, replica }) => [replica, number])),
      )
    return [this.confirmed.get(partition), ...reported].some(
      (positions) => positions && covers(positions, wanted),
    )
  }

  /** Resolves to the first answer to any open question, or to nothing when it is time to ask a further server. */
  private nextAnswer(questions: Questions): Promise<Answer | undefined> {
    return new Promise((resolve) => {
      const { scheduler } = this.ports.environment
      const disarm = armLimit(scheduler, { timeoutMs: HEDGE_MS }, () => resolve(undefined))
      void Promise.race([...questions.values()].map(({ answer }) => answer)).then((answer) => {
        disarm()
        resolve(answer)
      })
    })
  }

  private ask(from: string, partition: Partition): Question {
    const { reads, sendAhead } = this.ports
    sendAhead(from)
    let read: LevelRead
    const answer = new Promise<Answer>((resolve) => {
      const ready: LevelRead['ready'] = (positions) => resolve({ from, positions })
      read = { partition, level: 'STRONG', from, onlyAsks: true, ready }
      reads.begin(read)
    })
    return { answer, cancel: () => reads.cancel(read) }
  }
}

function covers(positions: ReadonlyMap<ReplicaId, number>, wanted: readonly HeldRow[]): boolean {
  return wanted.every(({ number, replica }) => (positions.get(replica) ?? 0) >= number)
}
