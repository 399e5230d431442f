import { type ReplicaId, serverOfReplica } from '../../src/base/model/identity.js'
import { RETIREMENTS_KEY } from '../../src/consensus/kv/group-keys.js'
import { comesTooLate } from '../../src/mesh/gossip/core/late-writes.js'
import { hasWritesUpTo } from '../../src/mesh/gossip/core/level-reads.js'
import { encodeStanding } from '../../src/mesh/membership/core/retirement.js'
import { reportAtStop } from '../../src/mesh/membership/core/stopped-member.js'
import { planRetirement } from '../../src/mesh/membership/retire.js'
import { writeStanding } from '../../src/mesh/membership/retirement-records.js'
import { OCCASIONAL, type Step } from './history.js'
import { UNLIMITED } from './journal.js'
import type { Mesh } from './mesh.js'
import { GRACE_MS, GROUP_ID, PLACE, type Server } from './server.js'

/** After this time, a settlement asks for rights again. */
const SETTLE_MS = 5_000

/** Takes one step other than 'round' and 'calm', and returns whether it was possible. */
export function takeStep(mesh: Mesh, step: Step): boolean {
  const { at: name, kind } = step
  if (name === undefined) return false
  if (kind === 'start') return start(mesh, name)
  if (kind === 'restore') return restore(mesh, name)
  if (kind === 'rewind') return rewind(mesh, name)
  const at = mesh.running.get(name)
  if (!at) return false
  if (step.to === undefined) return stepOfOne(mesh, at, step)
  const to = mesh.running.get(step.to)
  return to !== undefined && to !== at && stepOfTwo(mesh, at, to, step)
}

function stepOfOne(mesh: Mesh, at: Server, { amount = 1, kind, replica }: Step): boolean {
  const { isVerified, journal, partition, timers } = at
  switch (kind) {
    case 'deposit':
      return isVerified && deposit(at, amount)
    case 'withdraw':
      return at.spendable > 0 && withdraw(mesh, at, Math.min(amount, at.spendable))
    case 'overdraw':
      return isVerified && withdraw(mesh, at, at.spendable + amount)
    case 'close':
      if (partition.own.openGeneration.length === 0) return false
      partition.own.closeGeneration()
      return true
    case 'number':
      return isVerified && numberWrites(mesh, at)
    case 'commit':
      if (isVerified) numberWrites(mesh, at)
      return journal.sync()
    case 'apply':
      return apply(mesh, at)
    case 'tick':
      return tick(mesh, at)
    case 'collect':
      return isVerified && timers.cells.fire(0, GRACE_MS)
    case 'report':
      if (!isVerified || at.records.open.size === 0) return false
      timers.retirements.fire(1, GRACE_MS)
      return timers.retirements.fire(0, 0)
    case 'settle':
      return isVerified && settle(mesh, at)
    case 'wait':
      return timers.startup.fire(0, GRACE_MS)
    case 'age':
      at.nowMs += GRACE_MS
      for (const each of [timers.folds, timers.retirements]) each.fire(GRACE_MS, UNLIMITED)
      return true
    case 'isolate':
      mesh.isolate(at)
      return true
    case 'stop':
      return stop(mesh, at)
    case 'kill':
    case 'crash':
      mesh.boot(journal.copy(kind === 'kill' ? 'written' : 'synced'))
      return true
    case 'wipe':
      if (mesh.running.size <= 2) return false
      mesh.destroy(at.name)
      return true
    case 'recover':
      return recover(mesh, at)
    case 'backup':
      if (at.startup.stage !== 'loaded' || !journal.isIdle) return false
      mesh.backUp(at)
      return true
    case 'propose':
    case 'retire':
      if (replica === undefined || !propose(mesh, at, replica)) return false
      if (kind === 'retire') apply(mesh, at)
      return true
    default:
      return false
  }
}

function stepOfTwo(mesh: Mesh, at: Server, to: Server, { amount = 1, kind, replica }: Step): boolean {
  if (!at.links.has(to.name)) return kind === 'link' && link(mesh, at, to)
  switch (kind) {
    case 'grant':
      return !keepsFromBorrowing(mesh, to) && grant(at, to, amount)
    case 'send':
      return send(at, to, replica)
    case 'tell':
      tell(mesh, at, to)
      return true
    case 'cut':
      mesh.cut(at, to)
      return true
    default:
      return false
  }
}

function numberWrites({ circumstances }: Mesh, at: Server): boolean {
  circumstances.redirects.note(at)
  return at.journal.number()
}

function deposit(at: Server, amount: number): boolean {
  at.partition.own.deposit(at.settlement.index.itemEntry(PLACE), amount)
  at.moved('deposit', amount)
  return true
}

function withdraw(mesh: Mesh, at: Server, amount: number): boolean {
  const id = String(++mesh.withdrawalIds).padStart(4, '0')
  const { type } = at.settlement.withdraw({ ...PLACE, amount, id }, at.settlementMs)
  if (type === 'insufficient-quantity') return false
  at.moved(type === 'backed' ? 'withdraw' : 'overdraw', amount)
  return true
}

/** A later replica borrows nothing while it may be overlooked. That is modelled only where a report stands, so all other loans stay in the search. */
function keepsFromBorrowing({ circumstances, log }: Mesh, at: Server): boolean {
  if (!log.hasStandingReport(at.name)) return false
  circumstances.asksBesideReport(at)
  return at.view.mayBeOverlooked(at.acknowledgements)
}

function grant(at: Server, to: Server, amount: number): boolean {
  const { entry, partition, rights, settlement } = at
  if (entry === undefined || !to.isVerified) return false
  const target = Number(partition.own.grantedTotal(entry, to.replica)) + amount
  settlement.borrowAsked(to.replica, { ...PLACE, target, purpose: 'debt' }, at.settlementMs)
  return at.rights < rights
}

/** Requests for a debt arrive at once. Those for a reserve are lost, as are all answers, which the protocol allows. */
function settle(mesh: Mesh, at: Server): boolean {
  const { entry, settlement } = at
  if (entry === undefined || (at.rights >= 0 && !settlement.index.hasUndecided(entry))) return false
  at.settlementMs += SETTLE_MS
  settlement.tick(at.settlementMs)
  settlement.run(at.settlementMs, UNLIMITED)
  for (const effect of settlement.takeEffects()) {
    if (effect.type !== 'borrow') continue
    const donor = at.links.get(serverOfReplica(effect.to))
    if (donor?.replica !== effect.to || keepsFromBorrowing(mesh, at)) continue
    for (const ask of effect.asks)
      if (ask.purpose === 'debt') donor.settlement.borrowAsked(at.replica, ask, donor.settlementMs)
  }
  return true
}

function link(mesh: Mesh, one: Server, other: Server): boolean {
  one.links.set(other.name, other)
  other.links.set(one.name, one)
  tell(mesh, one, other)
  if (one.links.has(other.name)) tell(mesh, other, one)
  return true
}

/** Delivers what `from` has of one replica, or of all. */
function send(from: Server, to: Server, only: ReplicaId | undefined): boolean {
  if (to.mayStand) return false
  let hasMerged = false
  for (const { known, replica } of from.partition.replicas()) {
    if ((only && replica !== only) || replica === to.replica || known <= to.partition.known(replica)) continue
    const delta = from.partition.deltaSince(replica, to.partition.known(replica), UNLIMITED)
    if (!delta || comesTooLate(to.partition, delta, to.partitions.gone)) continue
    to.journal.merge(delta)
    to.startup.progressed()
    to.join()
    hasMerged = true
  }
  return hasMerged
}

/** Delivers a heartbeat, a digest, acknowledgements and the answers to reads. */
function tell(mesh: Mesh, from: Server, to: Server): void {
  const { journal, name, partition, startup, store } = from
  const retirementsAt = store.get(RETIREMENTS_KEY)?.modRevision ?? 0
  to.heardRetirements.heard({ groupId: GROUP_ID, retirementsAt })
  if (from.mayStand) return
  if (from.hasLostWritesOf(to)) {
    mesh.boot({ ...to.journal.copy('written'), replica: mesh.nextReplica(to.name) })
    return
  }
  mesh.circumstances.reported(from, to, retirementsAt)
  const rows = partition.replicas().map(({ known, replica }) => ({ replica, sequence: known, horizon: 0 }))
  const partitions = [{ partition: partition.name, rows }]
  to.startup.heardFrom(name, {
    partitions,
    stage: startup.stage,
    received: 0,
    afterGap: false,
    wantsReply: false,
    more: false,
  })
  for (const { replica } of to.partition.states.ofServer(to.name))
    to.acknowledgements.raise(name, partition.name, replica, journal.durable.get(replica) ?? 0)
  for (const [read, answer] of to.reads)
    if (read.from === name && !answer) to.reads.set(read, journal.durable)
}

function apply(mesh: Mesh, at: Server): boolean {
  if (!at.store.isBehind || !at.hasMajority) return false
  at.store.catchUp()
  at.hasCurrentKeys = true
  mesh.circumstances.findLostReclaims()
  at.journal.records.push({ revision: at.store.revision })
  at.setMayStand(false)
  at.startup.progressed()
  return true
}

/** One turn of claims, folds and releases. */
function tick(mesh: Mesh, at: Server): boolean {
  const { entry, partition } = at
  for (const [read, answer] of at.reads) {
    if (
      !answer ||
      [...answer].some(([replica, number]) => number > 0 && !hasWritesUpTo(partition, replica, number))
    )
      continue
    at.reads.delete(read)
    read.ready(answer)
  }
  const grantedTo = (replica: ReplicaId) =>
    entry === undefined ? 0 : partition.own.grantedTotal(entry, replica)
  const ownReplicas = () => partition.states.ofServer(at.name).map(({ replica }) => replica)
  const before = new Map(ownReplicas().map((replica) => [replica, grantedTo(replica)]))
  at.timers.folds.fire(0, GRACE_MS)
  let claimed = 0
  let paid = 0
  // One turn can both find a replica in a grant and claim it.
  for (const replica of new Set([...before.keys(), ...ownReplicas()])) {
    const earlier = Number(before.get(replica) ?? 0)
    const total = Number(grantedTo(replica))
    if (total < earlier) {
      mesh.circumstances.reclaimed(at, replica)
      claimed += earlier - total
    } else if (total > earlier) {
      mesh.circumstances.found.add('claim-given-back')
      mesh.books.returnedClaims += total - earlier
      paid += Math.max(0, total) - Math.max(0, earlier)
    }
  }
  if (claimed > 0) mesh.books.claims.push({ by: at.replica, amount: claimed })
  mesh.books.paidFromClaims += Math.min(paid, claimed)
  return true
}

function start(mesh: Mesh, name: string): boolean {
  if (mesh.running.has(name)) return false
  mesh.boot(
    mesh.stopped.get(name)?.journal.copy('synced') ?? {
      replica: mesh.nextReplica(name),
      starts: 0,
      records: [],
    },
  )
  return true
}

function stop(mesh: Mesh, at: Server): boolean {
  const { disk, journal, name, partition, replica, view } = at
  if (at.mayStand || !at.hasMajority || mesh.running.size <= 1) return false
  if (name !== OCCASIONAL && (at.isLoading || at.records.standing.get(name)?.replica !== replica))
    return false
  at.setMayStand(true)
  do journal.sync()
  while (numberWrites(mesh, at))
  const report = reportAtStop(replica, view.otherServers(), [partition])
  mesh.log.commit({ success: writeStanding(name, encodeStanding({ replica, starts: disk.starts, report })) })
  mesh.circumstances.stopped(at)
  mesh.stop(at)
  return true
}

/** The log falls back to this server's copy. The operator has chosen the highest one among the servers that it reaches. */
function recover(mesh: Mesh, at: Server): boolean {
  const { journal, reach, store } = at
  if (!at.isVerified || store.revision === 0) return false
  if (reach.some((name) => mesh.running.get(name)!.store.revision > store.revision)) return false
  mesh.circumstances.logFallsBack(at)
  mesh.log.fallBackTo(store.revision)
  journal.records.push({ revision: mesh.log.entries.length })
  mesh.boot(journal.copy('written'))
  return true
}

/** The backup goes on as a new incarnation, as it does once it has met a peer that has its later writes. */
function restore(mesh: Mesh, name: string): boolean {
  const backup = mesh.backups.get(name)
  if (!backup || mesh.circumstances.isFenced(backup.replica)) return false
  mesh.circumstances.found.add('restore')
  mesh.boot({ ...backup, replica: mesh.nextReplica(name) })
  return true
}

/** The backup goes on as the same replica, until a peer tells it of later writes. */
function rewind(mesh: Mesh, name: string): boolean {
  const backup = mesh.backups.get(name)
  if (!backup || backup.replica !== mesh.running.get(name)?.replica) return false
  if (mesh.circumstances.isFenced(backup.replica)) return false
  mesh.circumstances.found.add('restore')
  mesh.boot(backup)
  return true
}

/** Sends a retirement on its way. This operator never retires a replica that still has its disk, since the manual says what that doubles. */
function propose(mesh: Mesh, at: Server, last: ReplicaId): boolean {
  const { name: serverId, store, view } = at
  const name = serverOfReplica(last)
  if (!at.hasMajority || view.lastReplicaOf(name) !== last || at.reach.includes(name)) return false
  if (at.partitions.gone.has(last) || mesh.withDisks.some(({ replica }) => replica === last)) return false
  apply(mesh, at)
  const plan = planRetirement({ serverId, store, view }, [name])
  if (plan) store.sendSlowly({ comparisons: plan.comparisons, success: plan.operations })
  mesh.circumstances.fenced(last)
  return true
}
