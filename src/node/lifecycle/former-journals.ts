import { incarnationOfReplica, type ReplicaId } from '../../base/model/identity.js'
import { pause } from '../../base/util/deadline.js'
import { readTextFile, writeTextFile } from '../../base/util/text-file.js'
import { worldOfPartition } from '../../durable/commit/partitions.js'
import {
  formerDirectory,
  formerReplicasOf,
  JOURNAL_FILE,
  preservedFiles,
  type Report,
  reportOnce,
} from '../../durable/commit/set-aside.js'
import { readUnsent, type UnsentWrite } from '../../durable/commit/unsent-writes.js'
import type { Retirement } from '../../mesh/membership/core/retirement.js'
import { numberIn } from '../../mesh/membership/core/retiring.js'
import { type LostWorldsParts, reportWorlds } from './lost-worlds.js'

/** The markers in a retired replica's directory, one for its unsent writes and one for its worlds. */
const LISTED = 'listed'
const JUDGED = 'judged'
/** The worlds in the journal, as a JSON array, so that a failure to replay it can name them. */
const WORLDS_FILE = 'worlds'
const MAX_WORLDS_BYTES = 16 * 1024 * 1024
const FIRST_RETRY_MS = 5_000
/** Each attempt may replay a whole journal. */
const LONGEST_RETRY_MS = 300_000

export interface FormerJournalsParts extends Omit<LostWorldsParts, 'onWaiting'> {
  /** Resolves when this server has loaded the mesh. */
  readonly whenReady: () => Promise<unknown>
}

/** Why a preserved journal is still needed. */
export interface UnfinishedJournal {
  readonly message: string
  readonly remedy: string
}

/**
 * Makes the operator's files from the journals that this server wrote before it was retired: the list of its unsent writes (invariant
 * F8), and the items of its worlds (F15). It tries until the server stops.
 */
export class FormerJournals {
  private entry: Retirement | undefined
  /** The replicas that this run has begun to work on. There is one for each line of `retired-before`. */
  private readonly begun = new Set<ReplicaId>()
  /** By directory. A row is removed when its work is done. */
  private readonly unfinished = new Map<string, UnfinishedJournal>()

  constructor(private readonly parts: FormerJournalsParts) {}

  problems(): UnfinishedJournal[] {
    return [...this.unfinished.values()]
  }

  taken(entry: Retirement): void {
    const { directory, environment } = this.parts
    this.entry = entry
    void this.insist(directory, [], async () => {
      const replicas = await formerReplicasOf(environment.disk, directory)
      for (const replica of replicas) {
        if (replica > entry.last || this.begun.has(replica)) continue
        this.begun.add(replica)
        const worlds: string[] = []
        const isLatest = replica === replicas.at(-1)
        void this.insist(formerDirectory(directory, replica), worlds, () =>
          this.finish(replica, isLatest, worlds),
        )
      }
    })
  }

  /** `work` adds to `worlds` as it learns of them. */
  private async insist(place: string, worlds: readonly string[], work: () => Promise<void>): Promise<void> {
    const { environment, signal } = this.parts
    for (let delayMs = FIRST_RETRY_MS; !signal.aborted; delayMs = Math.min(2 * delayMs, LONGEST_RETRY_MS)) {
      try {
        await work()
        this.unfinished.delete(place)
        return
      } catch (error) {
        if (signal.aborted) return
        const what = worlds.length > 0 ? ` and the items of its worlds (${worlds.join(', ')})` : ''
        const cause = error instanceof Error ? error.message : String(error)
        this.note(place, {
          message: `this server could not finish the files with its unreplicated writes${what} from before its retirement: ${cause}`,
          remedy: `Keep ${place}, and correct the cause. The disk needs room for a copy of the former journal. This server tries again at least every five minutes.`,
        })
      }
      await pause(environment.scheduler, delayMs, signal)
    }
  }

  private note(place: string, problem: UnfinishedJournal): void {
    if (this.unfinished.get(place)?.message !== problem.message)
      this.parts.logger.warn({ directory: place }, `${problem.message}. ${problem.remedy}`)
    this.unfinished.set(place, problem)
  }

  private async finish(replica: ReplicaId, isLatest: boolean, worlds: string[]): Promise<void> {
    const { directory, environment, logger, signal, whenReady } = this.parts
    const { disk } = environment
    const former = formerDirectory(directory, replica)
    const once = async (step: string, make: () => Promise<Report[]>) => {
      const unannounced = await reportOnce(disk, { directory, replica, step }, async () => {
        const reports = await make()
        signal.throwIfAborted()
        return reports
      })
      for (const name of unannounced)
        logger.warn(
          { file: `${directory}/${name}` },
          'this server has finished a file about the time before its retirement, which docs/operations/running.md explains',
        )
    }
    const preserved = await preservedFiles(disk, directory, replica)
    if (!preserved.some((name) => JOURNAL_FILE.test(name))) return
    // Earlier versions left no marker, and wrote the list when they had finished with the journal.
    if (!preserved.includes(LISTED) && (await disk.list(directory)).includes(listName(replica)))
      for (const step of [JUDGED, LISTED]) await once(step, async () => [])

    await once(LISTED, async () => [await this.listUnsent(replica, worlds)])
    await once(JUDGED, async () => {
      const named = await readTextFile(disk, `${former}/${WORLDS_FILE}`, MAX_WORLDS_BYTES)
      worlds.splice(0, worlds.length, ...(JSON.parse(named ?? '[]') as string[]))
      if (named !== undefined && worlds.length === 0) return []
      await whenReady()
      const onWaiting = (waiting: readonly string[]) =>
        this.note(former, {
          message: `this server cannot tell yet whether the mesh still has its former worlds (${waiting.join(', ')}), because one of their hosts does not answer`,
          remedy: `Keep ${former}. Start the hosts that \`silo-mesh world list\` names, or retire those that are gone for good.`,
        })
      const { last, portions } = this.entry!
      const life = { retired: replica, isLatest, portions: replica === last ? portions : [] }
      return reportWorlds({ ...this.parts, onWaiting }, life)
    })
  }

  private async listUnsent(replica: ReplicaId, worlds: string[]): Promise<Report> {
    const { directory, environment, logger } = this.parts
    const { disk, scheduler } = environment
    const { last, portions } = this.entry!
    const former = formerDirectory(directory, replica)
    // The mesh keeps the final numbers of a name's latest retirement only. Without them every write has to be listed.
    const hasNumbers = replica === last
    const known = new Map(
      hasNumbers ? portions.map(({ partition }) => [partition, numberIn(portions, partition, replica)]) : [],
    )
    const unsent = await readUnsent(disk, scheduler, former, replica, known, (partition) => {
      const world = worldOfPartition(partition)
      if (world !== undefined && !worlds.includes(world)) worlds.push(world)
    })
    await writeTextFile(disk, { directory: former, name: WORLDS_FILE }, JSON.stringify(worlds))
    const lines = unsent.map((write) => lineOf({ ...write, isExact: hasNumbers && write.isExact }))
    const name = listName(replica)
    const announce = () => {
      if (unsent.length === 0) return
      logger.warn(
        { file: `${directory}/${name}`, writes: unsent.length },
        hasNumbers
          ? 'this server had unreplicated writes when it was retired; they are listed in the file'
          : 'this server was retired twice, so the file lists all writes before the first time, replicated or not',
      )
    }
    return { name, text: lines.map((line) => `${JSON.stringify(line)}\n`).join(''), announce }
  }
}

function lineOf({ change, isExact, key, storage, type, world }: UnsentWrite) {
  return {
    type,
    ...(world !== undefined && { world }),
    ...(type === 'items' ? { storage, item: key, change: String(change), is_exact: isExact } : { key }),
  }
}

function listName(replica: ReplicaId): string {
  return `unsent-${incarnationOfReplica(replica)}.ndjson`
}
