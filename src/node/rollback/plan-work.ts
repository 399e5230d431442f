import { AbortedError, NotFoundError, ReadLevelNotReachedError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import type { ItemHistory } from '../../base/model/items/item-history.js'
import { definitionHash } from '../../base/model/items/large-item.js'
import type { Limit } from '../../base/util/deadline.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { LargeItemTexts } from '../../history/large-item-texts.js'
import type { FreshRead } from '../../items/levels/fresh-reads.js'
import type { BatchWrite } from '../../items/storage/batch.js'
import { Room } from '../../items/storage/room.js'
import { rollbackAccess } from '../access/rollback.js'
import type { MeshNode } from '../mesh-node.js'
import type { Row } from './core/piece.js'
import {
  madeOf,
  type Obstacle,
  type Outcome,
  type Plan,
  type PlanState,
  SHARED,
  type Step,
  stepsOf,
} from './core/plan.js'
import { placeKey, type Restore, type RestoreNotice, Restores } from './core/restores.js'
import { limitSalvage, limitUndo } from './core/salvage.js'
import { itemHistoryOf } from './item-history-of.js'
import { PlanRecords } from './plan-records.js'

/** By key, the texts of the large items in a batch that the mesh has freed. */
type Texts = ReadonlyMap<string, string>

/** Does one rollback's work in the storages that this server hosts. */
export class PlanWork {
  /** The plan's worlds that this server hosts. */
  readonly worlds: readonly string[]
  /** Set if the draft's other plans cover all that this partial one has left out. */
  isSupplemented = false
  /** The players' restores since the plan that have done the work of some of its rows. */
  readonly restoresMet = new Set<Restore>()
  private readonly restores = new Restores()
  private history: ItemHistory
  private readonly core
  private readonly shared: PlanRecords
  private readonly largeItems: LargeItemTexts
  /** One for each hosted partition that the rollback touches. */
  private readonly records = new Map<string, PlanRecords>()
  /** See `limitSalvage`. It has at most the plan's items, and each pass over the batches begins anew. */
  private readonly unpaid = new Map<string, bigint>()
  private unpaidAfterBatch: ReadonlyMap<string, bigint> = new Map()

  constructor(
    private readonly node: MeshNode,
    readonly plan: Plan,
    readonly isUndone: boolean,
    /** The rows of a plan that is not recorded yet. */
    readonly newBatches?: readonly (readonly Row[])[],
  ) {
    this.core = rollbackAccess(node)
    this.history = itemHistoryOf(this.core)
    this.largeItems = new LargeItemTexts(this.core)
    this.shared = new PlanRecords(node, plan.id)
    const hosted = new Set([SHARED, ...node.worlds.list()])
    this.worlds = [...new Set(plan.worlds)].filter((world) => hosted.has(world))
    for (const world of this.worlds) this.records.set(world, new PlanRecords(node, plan.id, world))
  }

  /**
   * Brings this server's writes to a majority in the partitions that the rollback touches. The other host of any further world may be off.
   * @throws LevelNotReachedError
   */
  reachQuorum(timeoutMs: number): Promise<void> {
    const partitions = [this.shared, ...this.records.values()].map(({ writes }) => writes.partition)
    return this.core.flush('QUORUM', { timeoutMs }, new Set(partitions))
  }

  /**
   * Waits until this server has every change that earlier runs have made. A run that ended has brought its changes to a
   * majority, and any other is asked for them.
   * @throws ReadLevelNotReachedError, AbortedError
   */
  async catchUp(state: PlanState | undefined, { signal, timeoutMs }: Limit): Promise<void> {
    const { core } = this
    this.history = itemHistoryOf(core)
    this.unpaid.clear()
    for (const [world, { writes }] of this.records) {
      const read = (how: FreshRead) =>
        core.read(writes.partition, { ...how, timeoutMs, ...(signal && { signal }) }, () => undefined)
      await read({ level: state?.wasLost ? 'STRONG' : 'QUORUM' })
      for (const { replica, worlds } of state?.actors ?? []) {
        if (!worlds.includes(world) || replica === writes.partition.ownReplica.replica) continue
        const server = serverOfReplica(replica)
        const member = core.directory.get(server)
        // What is left of a replica that has ended may be on any server.
        const isAlive = member?.replica === replica && core.view.isKnown(server, writes.partition.name)
        await read({ level: 'STRONG', ...(isAlive && { from: server }) }).catch((error: unknown) => {
          if (error instanceof ReadLevelNotReachedError)
            error.message += `. ${server} was interrupted in rollback ${this.plan.id}, and only it knows how far it got: start the servers that are away, or retire them`
          throw error
        })
      }
    }
  }

  /** Makes the work leave alone whatever these restores have set back since the plan was made. */
  allowFor(restores: readonly Restore[], unread: readonly RestoreNotice[]): void {
    this.restores.addUnread(unread)
    for (const restore of restores)
      this.restores.add({ ...restore, item: this.history.present(restore.item, restore.timeMs) })
  }

  /** Writes a new plan, which takes effect only once the index lists it. */
  async record(): Promise<void> {
    for (const [batch, rows] of this.newBatches?.entries() ?? []) {
      this.shared.writeRows(this.plan, batch, rows)
      await nextTurn(this.core.environment.scheduler)
    }
    if (this.newBatches) this.shared.writePlan(this.plan)
  }

  /** Notes beside the items what the index says, in case the index is lost. */
  recordBeginning(): void {
    this.shared.writeBeginning(this.plan, this.isUndone)
  }

  /**
   * What a run would do now, for every row whose progress this server knows. `overfull` receives the storages that would
   * then exceed their capacity.
   */
  async foresee(limit: Limit, overfull: (step: Step) => void): Promise<Outcome[]> {
    const outcomes: Outcome[] = []
    const rooms = new Map<string, Room>()
    for (const [batch, world] of this.plan.worlds.entries()) {
      const records = this.records.get(world)
      if (!records) {
        for (const row of this.newBatches?.[batch] ?? [])
          outcomes.push(blocked({ ...row, done: 0n }, 'world'))
        continue
      }
      const texts = await this.textsFor(records, batch, limit)
      for (const outcome of this.judge(records, batch, 'quantity', texts)) {
        outcomes.push(outcome)
        const { item, storage } = outcome
        const { capacity } = this.storageOf(outcome).totals()
        if (!capacity) continue
        const { partition } = records.writes
        const key = `${world}\n${storage}`
        const room =
          rooms.get(key) ?? new Room(capacity, { partition, entries: this.entriesOf(records) }, storage)
        rooms.set(key, room)
        const made = madeOf(outcome)
        if (made > 0n && room.fits(item, made) < made) overfull(outcome)
        room.add(item, made)
      }
      this.endBatch()
      await nextTurn(this.core.environment.scheduler)
    }
    return outcomes
  }

  /** Makes what remains of a batch, as far as the rights that can be borrowed allow, and waits for the journal. */
  async apply(batch: number, limit: Limit, fence: AbortSignal): Promise<Outcome[]> {
    const records = this.records.get(this.plan.worlds[batch]!)
    if (!records) return (this.newBatches?.[batch] ?? []).map((row) => blocked({ ...row, done: 0n }, 'world'))
    const texts = await this.textsFor(records, batch, limit)
    const write = () => {
      fence.throwIfAborted()
      if (limit.signal?.aborted) throw new AbortedError('the rollback was interrupted')
      const outcomes = this.judge(records, batch, 'takeable', texts)
      const writes = writesOf(outcomes, texts)
      return { outcomes, receipt: writes.length > 0 && records.writeRun(batch, outcomes.map(madeOf), writes) }
    }
    const writes = writesOf(this.judge(records, batch, 'quantity', texts), texts)
    const { outcomes, receipt } =
      writes.length > 0
        ? await records.writes.storage.withRights({ writes, acceptsFewer: true }, limit, write)
        : write()
    this.endBatch()
    await (receipt ? receipt.durable : nextTurn(this.core.environment.scheduler))
    return outcomes
  }

  /** Fetches the texts for one batch only, since each may take 256 KiB. */
  private async textsFor(records: PlanRecords, batch: number, limit: Limit): Promise<Texts> {
    if (!this.rowsOf(batch).some(({ item }) => definitionHash(item) !== undefined)) return new Map()
    const lacking = this.judge(records, batch, 'quantity', new Map()).filter(
      ({ obstacle }) => obstacle === 'data',
    )
    return this.largeItems.find(
      lacking.map(({ item }) => item),
      limit,
    )
  }

  private rowsOf(batch: number): readonly Row[] {
    const rows = this.newBatches?.[batch] ?? this.shared.rows(this.plan, batch)
    if (!rows) throw new NotFoundError(`the mesh has lost a part of the plan of rollback ${this.plan.id}`)
    return rows
  }

  /** Limits each take to what the storage holds, or to what this server may withdraw at this moment. */
  private judge(
    records: PlanRecords,
    batch: number,
    measure: 'quantity' | 'takeable',
    texts: Texts,
  ): Outcome[] {
    const outcomes = this.judgeEach(records, batch, measure, texts)
    if (this.plan.into === undefined) return outcomes
    if (this.isUndone) return limitUndo(outcomes)
    const limited = limitSalvage(outcomes, this.unpaid)
    this.unpaidAfterBatch = limited.unpaid
    return limited.outcomes
  }

  /** A batch is judged several times, and only the last judgement counts for the next one. */
  private endBatch(): void {
    for (const [item, amount] of this.unpaidAfterBatch) this.unpaid.set(item, amount)
  }

  private judgeEach(
    records: PlanRecords,
    batch: number,
    measure: 'quantity' | 'takeable',
    texts: Texts,
  ): Outcome[] {
    // A rename since the plan may have made one item of two rows.
    const taken = new Map<string, bigint>()
    return stepsOf(this.rowsOf(batch), records.runs(batch), this.isUndone).map((planned) => {
      const step = this.asOfNow(records, planned)
      const { change, item } = step
      if (change === 0n) return { ...step, short: 0n, obstacle: undefined }
      const hash = definitionHash(item)
      if (
        hash !== undefined &&
        !records.writes.partition.definitions.has(hash) &&
        !(change > 0n && texts.has(item))
      )
        return blocked(step, change > 0n ? 'data' : 'gone')
      if (change > 0n) return { ...step, short: 0n, obstacle: undefined }
      const storage = this.storageOf(step)
      const before = taken.get(placeKey(step)) ?? 0n
      const held = storage.quantity(item) - before
      const amount = [-change, held, storage[measure](item) - before].reduce((least, each) =>
        each < least ? each : least,
      )
      taken.set(placeKey(step), before + amount)
      const short = -change - amount
      return { ...step, short, obstacle: short === 0n ? undefined : amount < held ? 'rights' : 'gone' }
    })
  }

  /** Follows the renames and players' restores since the plan. */
  private asOfNow(records: PlanRecords, planned: Step): Step {
    const { history, isUndone, plan } = this
    const key = history.throughEnded(planned.item, plan.namesAsOfMs ?? 0, history.asOfMs)
    const step = { ...planned, item: this.entriesOf(records).presentKey(planned.storage, key) }
    const place = { ...step, item: history.present(key) }
    // A row is one sum, so a backup from the middle of its range leaves out all of it rather than take honest items.
    const lastMs = isUndone ? plan.madeAtMs : Math.min(plan.selection.untilMs, plan.madeAtMs)
    // A salvage row follows its take, and reverses no operation of its own.
    const isSalvage = planned.paidFirst !== undefined && !isUndone
    const restore = isSalvage ? undefined : this.restores.covering(place, lastMs, plan.madeAtMs)
    if (!restore || step.change === 0n) return step
    this.restoresMet.add(restore)
    return { ...step, change: 0n }
  }

  private storageOf({ storage, world }: Row) {
    return this.node.storage(storage, world === undefined ? {} : { world })
  }

  private entriesOf({ writes }: PlanRecords) {
    return this.core.settlements.of(writes.partition).entries
  }
}

function blocked(step: Step, obstacle: Obstacle): Outcome {
  return { ...step, short: step.change < 0n ? -step.change : step.change, obstacle }
}

function writesOf(outcomes: readonly Outcome[], texts: Texts): BatchWrite[] {
  return outcomes.flatMap((outcome): BatchWrite[] => {
    const { item, storage } = outcome
    const made = madeOf(outcome)
    if (made === 0n) return []
    return [
      made > 0n
        ? { storage, item: texts.get(item) ?? item, deposit: made }
        : { storage, item, withdraw: -made },
    ]
  })
}
