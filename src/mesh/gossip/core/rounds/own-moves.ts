import { serverOfReplica } from '../../../../base/model/identity.js'
import type { Delta } from '../../../../state/model/cell.js'
import type { Generation } from '../../../../state/partition/own-writes.js'
import type { Peer } from '../peer.js'
import { RecentDeposits } from './recent-deposits.js'
import type { RoundPorts } from './round-ports.js'
import type { Rounds } from './rounds.js'

/** So many peers get each move at once, as an edge's two hubs do. Rounds then risk nothing when two disks are lost. */
export const FIRST_COPIES = 2
/** How long the later moves of this server follow the positions that it has reported to a reader. */
const FOLLOWS_READ_MS = 250
/** A feeder that owes an acknowledgement for this long may not be relaying either. Its beat and its batch take 210 ms at most. */
export const FEEDER_LATE_MS = 500

/** A writer's part in rounds: it chooses who gets the first copies of its moves, and says when somebody waits for them. */
export class OwnMoves {
  private firstCopies: readonly Peer[] = []
  /** The members that have been sent all durable writes ahead. Undefined stands for all servers. The next write empties it. */
  private readonly served = new Set<string | undefined>()
  /** By member, until when new moves are sent ahead to it. The first write after that removes the row. */
  private readonly readers = new Map<string, number>()
  /** Whether all durable writes have been sent over all hubs. */
  private isSpread = false
  /** Those that some servers may not have seen yet. */
  private readonly deposits: RecentDeposits
  private isFeederWatched = false
  private isFeederLate = false

  constructor(
    private readonly ports: RoundPorts,
    private readonly rounds: Rounds,
  ) {
    this.deposits = new RecentDeposits(ports.tuning.everyMs)
  }

  /** Decides how own deltas are sent. The returned function holds them for a peer, and returns true, if that peer can wait. */
  sending(deltas: readonly Delta[]): ((peer: Peer) => boolean) | undefined {
    const { isLasting, peers, place, serverId, shared } = this.ports
    this.served.clear()
    this.isSpread = false
    // The unsaved moves of a server that does not return with its journal cannot be undone, so they should spread at once.
    if (!this.rounds.mayWait(deltas) || place().tier === 'edge' || !isLasting(serverId)) return undefined
    this.firstCopies = this.promptestPeers()
    return (peer) => {
      if (peers.get(peer.server) !== peer || this.firstCopies.includes(peer)) return false
      this.rounds.hold(peer, shared().ownReplica.replica)
      return true
    }
  }

  /** Call it after own deltas have been sent or held. */
  sent(generation: Generation): void {
    if (!this.rounds.areInUse) return
    const nowMs = this.ports.clock.monotonicMs()
    this.deposits.advance(nowMs)
    for (const { compensated, deposited, entry, granted } of generation) {
      if (deposited > 0 || compensated > 0) this.deposits.add(entry)
      if (!granted) continue
      // The borrower's withdrawal must not overtake the deposit that it spends, or others would take a full storage for empty.
      if (this.deposits.has(entry)) this.sendAhead()
      for (const grantee of granted.keys()) this.sendAhead(serverOfReplica(grantee))
    }
    for (const [reader, untilMs] of this.readers)
      if (nowMs < untilMs) this.sendAhead(reader)
      else this.readers.delete(reader)
    if (this.isFeederLate) this.sendAhead()
    this.watchFeeder()
  }

  /** Sends this server's durable writes ahead of their round, to a server that may be waiting for them, or to all. */
  sendAhead(waiter?: string): void {
    const { isMember, peers, place, serverId, shared } = this.ports
    if (!this.rounds.areInUse || this.served.has(undefined) || this.served.has(waiter)) return
    if (waiter !== undefined && (waiter === serverId || !isMember(waiter))) return
    this.served.add(waiter)
    const { known: sequence, replica } = shared().ownReplica
    if (place().tier !== 'edge') this.rounds.passOn({ replica, sequence }, waiter, true)
    else if (waiter === undefined || !peers.has(waiter))
      for (const hub of this.relayingHubs())
        this.rounds.tell(hub, { waiter, writes: [{ replica, sequence }] })
  }

  /** As `sendAhead` to all, for a caller that waits. An edge uses both hubs, so that a frozen feeder delays nobody else. */
  spread(): void {
    const { peers, place, shared } = this.ports
    const { relays, tier } = place()
    if (tier !== 'edge') this.sendAhead()
    if (tier !== 'edge' || this.isSpread || !this.rounds.areInUse) return
    this.isSpread = true
    this.served.add(undefined)
    const { known: sequence, replica } = shared().ownReplica
    for (const hub of [...relays].flatMap((server) => peers.get(server) ?? []))
      this.rounds.tell(hub, { waiter: undefined, writes: [{ replica, sequence }] })
  }

  /** A reader waits for the highest position in all answers, and a first copy may report a later move than this server has. */
  wasAskedForPositions(reader: string): void {
    if (!this.rounds.areInUse || !this.ports.isMember(reader)) return
    this.readers.set(reader, this.ports.clock.monotonicMs() + FOLLOWS_READ_MS)
    this.sendAhead(reader)
  }

  /** The former feeder may have been lost with the moves that it held, or this server may have held them itself. */
  placeChanged(): void {
    this.isFeederLate = false
    this.served.clear()
    this.sendAhead()
  }

  /** The hubs that bring this edge's writes to the core. */
  private relayingHubs(): Peer[] {
    const { peers, place } = this.ports
    const { feeder, relays } = place()
    const isEnough = feeder !== undefined && !this.isFeederLate && peers.get(feeder)?.usesRounds
    return (isEnough ? [feeder] : [...relays]).flatMap((hub) => peers.get(hub) ?? [])
  }

  /** Only the writer can tell that its feeder gets nothing, and the failure detector would take seconds. */
  private watchFeeder(): void {
    const { acknowledgedBy, after, place, shared } = this.ports
    if (this.isFeederWatched || place().tier !== 'edge') return
    this.isFeederWatched = true
    const awaited = shared().ownReplica.known
    after(FEEDER_LATE_MS, () => {
      const { feeder, tier } = place()
      this.isFeederWatched = false
      this.isFeederLate = tier === 'edge' && (feeder === undefined || acknowledgedBy(feeder) < awaited)
      if (this.isFeederLate) {
        this.served.clear()
        this.sendAhead()
      }
      if (shared().ownReplica.known > awaited) this.watchFeeder()
    })
  }

  /** The confirmer, on which saves wait, and the lasting peers that have acknowledged most. One that stalls is soon overtaken. */
  private promptestPeers(): Peer[] {
    const { acknowledgedBy, confirmer, isLasting, isMember, peers } = this.ports
    const able = [...new Set([...this.firstCopies, ...peers.values()])].filter(
      (peer) => peers.get(peer.server) === peer && peer.ready && !peer.isObserver && isMember(peer.server),
    )
    const lasting = able.filter(({ server }) => isLasting(server))
    if (lasting.length < FIRST_COPIES) return able
    // The sort is stable, so among equals the present ones stay.
    lasting.sort((left, right) => acknowledgedBy(right.server) - acknowledgedBy(left.server))
    const ofSaves = confirmer()
    if (!ofSaves) return lasting.slice(0, FIRST_COPIES)
    const others = lasting.filter((peer) => peer !== ofSaves)
    return [ofSaves, ...others.slice(0, FIRST_COPIES - Number(isLasting(ofSaves.server)))]
  }
}
