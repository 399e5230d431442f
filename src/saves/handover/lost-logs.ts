/**
 * Answers a handover whose owner has lost its undo log, from the *tallies* that travelled with the moves (invariant U19). The loader
 * does that for a server that has left, and a server under the same name does it for its predecessor.
 *
 * The moves stay in the storages, and become corrections. Every server arrives at the same ones, and the save that drops the mark
 * applies them once. All that is written is the release of their operation ids, and the end of provisional withdrawals.
 */

import { isDeepStrictEqual } from 'node:util'
import { firstFew } from '../../base/util/first-few.js'
import { remember } from '../../base/util/remember.js'
import { predatesRestore } from '../../durable/checkpoints/mark.js'
import {
  headersIn,
  type MoveTally,
  namespaceOf,
  slotsIn,
  tagOf,
} from '../../durable/checkpoints/tally-cells.js'
import { partitionOfWorld, SHARED_PARTITION, worldOfPartition } from '../../durable/commit/partitions.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Done, HandoverRequest } from '../core/handover.js'
import { busy } from '../core/owner-rules.js'
import type { SaveMark } from '../core/save-mark.js'
import type { SaveParts } from '../save-parts.js'
import { type NetChange, netTallies, pageOf } from './corrections.js'
import { DONE, type HandoverAnswer } from './handover-messages.js'
import { finishLostWithdrawals, OF_HEIRS } from './lost-withdrawals.js'

/** The most marks whose tallies in other worlds are remembered. */
const MAX_REMEMBERED = 16_384
/** More names would push the remedy out of an answer to another server. */
const MAX_NAMED = 3
const ORIGINAL_MAY_RUN = busy(
  'another copy of its data directory may still run, such as the original of a backup. If that one is gone for good, run `silo-mesh reclaim` on this one',
)

type Send = (server: string, request: HandoverRequest) => Promise<HandoverAnswer | undefined>

/** A tally, and what it says that one save lacks. */
interface Followed extends Omit<MoveTally, 'sums'> {
  readonly partition: Partition
  readonly namespace: string
  readonly gain: bigint
}

export class LostLogs {
  /** By the checkpoint of a mark and its position, its tallies in the worlds that this server does not host, or that they are being fetched. */
  private readonly fetched = new Map<string, readonly NetChange[] | 'asking'>()

  constructor(
    private readonly parts: SaveParts,
    private readonly send: Send,
  ) {}

  /** As `answer`, for a mark in this server's name that its log lacks. */
  answerForPredecessor(request: HandoverRequest, asker: string): HandoverAnswer | undefined {
    const { log, numbers } = this.parts
    const { checkpoint } = request.mark
    // Every mark of this log is later than the predecessor's, whose running time was another.
    const isOlderCopy =
      log.hasLaterSave({ ...checkpoint, madeMs: -1 }) || numbers.wasStoredHere(checkpoint.scope)
    return isOlderCopy ? undefined : this.answer(request, asker)
  }

  /** A stored save has dropped the mark. */
  released(mark: SaveMark): void {
    this.fetched.delete(keyOf(mark))
  }

  /** Returns undefined if the tallies cannot speak for the mark, as when its server ran 0.10.0. */
  answer({ mark, offset, step }: HandoverRequest, asker = this.parts.serverId): HandoverAnswer | undefined {
    const { holdsLastWrites, latestRestore, partition } = this.parts
    const shared = partition(SHARED_PARTITION)!
    if (!holdsLastWrites(shared, mark.owner)) return this.incomplete(shared, mark)
    const own = namespaceOf(shared.ownReplica.replica)
    const headers = [...headersIn(shared)].filter(
      ({ namespace, server }) => server === mark.owner && namespace !== own,
    )
    if (headers.length === 0) return undefined
    // An original that still runs would undo the same moves.
    if (mark.owner === this.parts.serverId && this.parts.hasOtherCopy()) return ORIGINAL_MAY_RUN

    const worlds = [...new Set(headers.flatMap((header) => header.worlds))].map(partitionOfWorld)
    const hosted = this.parts.hostedPartitions().filter(({ name }) => worlds.includes(name))
    const lacking = hosted.find((each) => !holdsLastWrites(each, mark.owner))
    if (lacking) return this.incomplete(lacking, mark)
    const others = worlds.filter((name) => !hosted.some((each) => each.name === name))
    // What follows frees ids and acknowledges compensations, which has to wait until the save is known to be the last.
    if (step !== 'reconcile') return DONE
    const holders = [shared, ...hosted].flatMap((each) => this.awaitWithdrawals(each, mark))
    if (holders.length > 0)
      return busy(
        `it has lost its data, and ${holders[0]} has yet to settle a provisional withdrawal of the save`,
      )
    const elsewhere = others.length === 0 ? [] : this.fetch(mark, others)
    if (!elsewhere) {
      const hosts = new Set(others.flatMap((name) => this.parts.hostsWithTallies(name)))
      return this.waitingFor([...hosts], 'not every host of its worlds has answered yet')
    }

    const namespaces = new Set([OF_HEIRS, ...headers.map(({ namespace }) => namespace)])
    const here = [shared, ...hosted].flatMap((each) =>
      talliedSince(each, mark, (name) => namespaces.has(name)),
    )
    // After a restore of the whole mesh, a mark that no tally names may be later than the backup.
    const restore = latestRestore()
    const isNamed = here.length + elsewhere.length > 0
    if (!isNamed && restore !== undefined && predatesRestore(mark.checkpoint, restore)) return undefined

    const { freedIds, serverId } = this.parts
    const { scope } = mark.checkpoint
    void freedIds.announce(scope, this.freeIds(here))
    const awaited = asker === serverId ? [] : freedIds.positionsOf(scope)
    if (!awaited) return busy('it has yet to replicate the release of operation ids')
    return { ...this.page([...changesOf(here, mark), ...elsewhere], offset, []), awaited }
  }

  private incomplete(partition: Partition, { owner }: SaveMark): HandoverAnswer {
    const awaited = this.parts.awaitedForLastWrites(partition, owner)
    return this.waitingFor(awaited, 'not every server has said which of its writes it holds')
  }

  /** Names those of the awaited servers that are away, since the others answer by themselves. */
  private waitingFor(awaited: readonly string[], cause: string): HandoverAnswer {
    const away = awaited.filter((server) => !this.parts.isHeard(server))
    const remedy =
      away.length > 0
        ? `. The mesh waits for ${firstFew(away, MAX_NAMED)}. Start each such server, or retire it if it is gone for good`
        : ''
    return busy(`it has lost its data, and ${cause}${remedy}`)
  }

  /** Tells a server that lacks some worlds what has followed the mark in those of this one. */
  answerAsHost({ mark, offset }: HandoverRequest): HandoverAnswer {
    const { holdsLastWrites, hostedPartitions } = this.parts
    const complete = hostedPartitions().filter(
      (each) =>
        holdsLastWrites(each, mark.owner) && finishLostWithdrawals(this.parts, each, mark).length === 0,
    )
    const worlds = complete.filter(({ name }) => name !== SHARED_PARTITION)
    const tallies = worlds.flatMap((each) => talliedSince(each, mark, () => true))
    this.freeIds(tallies)
    return this.page(
      changesOf(tallies, mark),
      offset,
      worlds.map(({ name }) => name),
    )
  }

  /** As `finishLostWithdrawals`, and asks the other servers to finish theirs. The outcome arrives by replication. */
  private awaitWithdrawals(partition: Partition, mark: SaveMark): string[] {
    const holders = finishLostWithdrawals(this.parts, partition, mark)
    for (const host of holders.length === 0 ? [] : this.parts.hostsWithTallies(partition.name))
      if (holders.includes(host)) void this.send(host, { step: 'tallies', mark, offset: 0 })
    return holders
  }

  /**
   * The game may repeat what its save has forgotten. Under a used id, that would change the save once more, and no storage
   * (invariant U3). Returns the partitions in which an id was freed.
   */
  private freeIds(tallies: readonly Followed[]): Partition[] {
    const { host, operations } = this.parts
    const changed = new Set<Partition>()
    for (const { gain, named, namespace, partition } of tallies) {
      // An undo has freed its id itself, and a later move that was saved may hold it now.
      if (!named || gain === 0n) continue
      if (operations(partition).releaseFor((origin) => namespaceOf(origin) === namespace, ...named))
        changed.add(partition)
    }
    for (const partition of changed) host.groupOf(partition)
    return [...changed]
  }

  private page(
    tallies: readonly NetChange[],
    offset: number,
    talliedIn: readonly string[],
  ): Extract<HandoverAnswer, Done> {
    const changes = netTallies(tallies)
    const corrections = pageOf(this.parts, changes.slice(offset))
    return { ...DONE, corrections, hasMore: offset + corrections.length < changes.length, talliedIn }
  }

  /** Returns undefined until the hosts have answered. The asker of the handover repeats its request meanwhile. */
  private fetch(mark: SaveMark, worlds: readonly string[]): readonly NetChange[] | undefined {
    const key = keyOf(mark)
    const known = this.fetched.get(key)
    if (known !== undefined) return known === 'asking' ? undefined : known
    remember(this.fetched, key, 'asking', MAX_REMEMBERED)
    void this.askHosts(mark, worlds).then((tallies) => {
      if (tallies) remember(this.fetched, key, tallies, MAX_REMEMBERED)
      else this.fetched.delete(key)
    })
    return undefined
  }

  /**
   * Any one host may have got the lost server's last writes, so all hosts of a world have to agree. A retirement has fixed
   * those writes, and a host answers only once it holds them, so a silent one need not be awaited then.
   */
  private async askHosts(mark: SaveMark, worlds: readonly string[]): Promise<NetChange[] | undefined> {
    const hostsOfWorlds = new Map(worlds.map((name) => [name, this.parts.hostsWithTallies(name)]))
    const hosts = [...new Set([...hostsOfWorlds.values()].flat())]
    const answers = await Promise.all(hosts.map((host) => this.askHost(host, mark)))
    const isRetired = this.parts.membershipOf(mark.owner) === 'departed'
    const agreed: NetChange[] = []
    for (const [name, ofWorld] of hostsOfWorlds) {
      const all = ofWorld.map((host) => answers[hosts.indexOf(host)]?.get(name))
      const reports = isRetired && all.some(Boolean) ? all.filter(Boolean) : all
      if (reports.some((report) => !report || !isDeepStrictEqual(report, reports[0]))) return undefined
      agreed.push(...(reports[0] ?? []))
    }
    return agreed
  }

  /** Resolves with the tallies of each partition for which the host can speak. */
  private async askHost(host: string, mark: SaveMark): Promise<Map<string, NetChange[]> | undefined> {
    const all: NetChange[] = []
    let covered: readonly string[] | undefined
    for (let hasMore = true; hasMore; ) {
      const answer = await this.send(host, { step: 'tallies', mark, offset: all.length })
      if (answer?.status !== 'done' || !answer.talliedIn) return undefined
      // The pages would not fit together if a world had come or gone between them.
      if (covered && !isDeepStrictEqual(covered, answer.talliedIn)) return undefined
      all.push(...answer.corrections)
      covered = answer.talliedIn
      hasMore = answer.hasMore
    }
    return new Map(
      covered!.map((name) => [name, all.filter(({ world }) => world === worldOfPartition(name))]),
    )
  }
}

/** A fence changes the text of a mark, but not what has followed it. */
function keyOf(mark: SaveMark): string {
  return `${mark.kind === 'remote' ? mark.position : ''} ${mark.checkpoint.text}`
}

function talliedSince(
  partition: Partition,
  mark: SaveMark,
  isWanted: (namespace: string) => boolean,
): Followed[] {
  const wanted = tagOf(mark.checkpoint.text)
  const position = mark.kind === 'remote' ? mark.position : 0
  const followed: Followed[] = []
  for (const { namespace, tallies } of slotsIn(partition, isWanted))
    for (const { sums, ...tally } of tallies) {
      const lacked = sums.filter(
        ({ operation, tag }) => tag === wanted && (operation === 0 || operation >= position),
      )
      const gain = lacked.reduce((all, sum) => all + BigInt(sum.gain), 0n)
      if (lacked.length > 0) followed.push({ ...tally, partition, namespace, gain })
    }
  return followed
}

function changesOf(tallies: readonly Followed[], { checkpoint }: SaveMark): NetChange[] {
  return tallies.map(({ by, gain, item, partition, storage }) => ({
    amount: gain,
    by: by === true ? checkpoint.scope : (by ?? undefined),
    item,
    storage,
    world: worldOfPartition(partition.name),
  }))
}

/** The corrections that the wanted namespaces of a partition hold for a save. This writes nothing. */
export function talliedChanges(
  partition: Partition,
  mark: SaveMark,
  isWanted: (namespace: string) => boolean,
): NetChange[] {
  return [...changesOf(talliedSince(partition, mark, isWanted), mark)]
}
