import { encodeMessage } from '../../../base/codec/encode.js'
import { expectArray, expectBoolean, expectTuple, expectUint } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import type { ReplicaId } from '../../../base/model/identity.js'
import type { GroupAdvertisement } from '../../../consensus/group/core/group-advertisement.js'
import type { Membership, Verdict } from './membership.js'
import {
  expectReplica,
  type Heartbeat,
  type HeartbeatMessage,
  heartbeatToTuple,
  MAX_SERVERS,
} from './messages.js'
import type { Peer } from './peer.js'
import type { SilentLinks } from './silent-links.js'
import { type Place, stanceTowards } from './tier.js'

const VERDICTS = ['alive', 'suspect', 'dead', 'left'] as const

/** An edge keeps its feeder's verdicts for so many heartbeats after losing it, which is time to find another. */
const HEARSAY_BEATS = 8
/** A journal that takes nothing at so many heartbeats in a row is not merely busy. */
const STALLED_BEATS = 3

export interface HeartbeatPorts {
  readonly peers: ReadonlyMap<string, Peer>
  readonly membership: Membership
  readonly silence: SilentLinks
  place(): Place
  isFormer(replica: ReplicaId): boolean
  groupAdvertisement(): GroupAdvertisement
  timeMs(): number
  canStore(): boolean
}

/**
 * Spreads the news of which servers are alive. In a flat mesh every heartbeat carries the signs of all servers. With
 * tiers, a core server gets only the signs that it cannot hear itself, and an edge gets none: the hub that feeds it
 * judges the others, and sends it each change.
 */
export class Heartbeats {
  private beatsWithoutFeeder = 0
  private beatsWithoutJournal = 0

  constructor(private readonly ports: HeartbeatPorts) {}

  /** Call once for each heartbeat interval. */
  tick(nowMs: number): void {
    const { canStore, membership, place } = this.ports
    this.beatsWithoutJournal = canStore() ? 0 : this.beatsWithoutJournal + 1
    this.beatsWithoutFeeder = place().feeder === undefined ? this.beatsWithoutFeeder + 1 : 0
    if (this.beatsWithoutFeeder === HEARSAY_BEATS) membership.forgetVerdicts(nowMs)
  }

  /** With tiers, `only` limits the relayed signs to those of some servers. The next regular heartbeat has the others. */
  send(receivers: Iterable<Peer>, only?: ReadonlySet<string>): void {
    const { groupAdvertisement, membership, peers, silence, timeMs } = this.ports
    // The count also rises without peers, since they later estimate from it how long this server has run.
    const own = membership.beat()
    if (peers.size === 0) return
    const place = this.ports.place()
    const common = { group: groupAdvertisement(), timeMs: timeMs() }
    if (place.tier === 'flat') {
      // Omit silent links, so that other servers forward what those links fail to deliver.
      const linked = [...peers.keys()].filter((server) => !silence.isSilent(server))
      const signs = [own, ...membership.heard().map(({ sign }) => sign)]
      const bytes = encodeMessage(heartbeatToTuple({ ...common, signs, linked }))
      for (const peer of receivers) peer.link.sendControl(bytes)
      return
    }
    const linked = this.dependableLinks()
    let heard: Map<string, Heartbeat[]> | undefined
    for (const peer of receivers) {
      const isEdge = peer.stance.tier === 'edge'
      // A peer always gets the sign of its own name, by which it notices another process with that name.
      const echo = membership.signOf(peer.server)
      const getsSigns = place.tier === 'core' && !isEdge && peer.hasGreeted
      if (getsSigns) heard ??= this.signsBySource(only)
      const others = getsSigns && heard ? newsTo(peer, heard) : []
      const message: HeartbeatMessage = {
        ...common,
        signs: [own, ...(echo ? [echo] : []), ...others],
        linked: isEdge ? [] : linked,
        stance: {
          ...stanceTowards(place, peer.server),
          isStalled: this.beatsWithoutJournal >= STALLED_BEATS,
        },
      }
      peer.link.sendControl(encodeMessage(heartbeatToTuple(message)))
    }
  }

  /** Sends the edges that this server feeds the verdicts that have changed. */
  sendChangedVerdicts(): void {
    const changed = this.ports.membership.takeChangedVerdicts()
    if (changed.length === 0) return
    let bytes: Uint8Array | undefined
    for (const peer of this.ports.peers.values()) {
      if (peer.stance.ask !== 'feed') continue
      bytes ??= encodeVerdicts(changed, false)
      peer.link.sendControl(bytes)
    }
  }

  sendAllVerdicts(peer: Peer): void {
    peer.link.sendControl(encodeVerdicts(this.ports.membership.verdicts(), true))
  }

  /**
   * The run that sent heartbeats over this link has shut down cleanly; a later one may have been heard by now. The core
   * is told too, since it would otherwise take the end for a crash.
   */
  onLeave({ sign }: Peer, nowMs: number): void {
    if (sign === undefined) return
    this.ports.membership.left(sign, nowMs)
    if (this.ports.place().tier !== 'core') return
    const bytes = encodeVerdicts([{ replica: sign.replica, starts: sign.starts, status: 'left' }], false)
    for (const peer of this.ports.peers.values())
      if (peer.stance.tier === 'core') peer.link.sendControl(bytes)
  }

  /** @throws FrameError */
  onVerdicts(peer: Peer, tuple: WireTuple, nowMs: number): void {
    const { membership, place } = this.ports
    const fields = expectTuple(tuple, 3, 'verdicts')
    const verdicts = expectArray(fields[2], MAX_SERVERS, 'verdicts').map((value): Verdict => {
      const [replica, starts, status] = expectTuple(value, 3, 'verdict')
      return {
        replica: expectReplica(replica, 'verdict.replica'),
        starts: expectUint(starts, 'verdict.starts'),
        status: VERDICTS[expectUint(status, 'verdict.status', VERDICTS.length - 1)]!,
      }
    })
    if (place().feeder === peer.server)
      membership.adopt(verdicts, expectBoolean(fields[1], 'verdicts.is_all'), nowMs)
    else for (const verdict of verdicts) if (verdict.status === 'left') membership.left(verdict, nowMs)
  }

  /**
   * The links over which others may assume that this server hears a peer. One that has missed heartbeats is omitted
   * early, so that the relayed signs arrive before the failure detector gives the peer up. So is a link with an outdated
   * copy of a server, which must not keep the signs of the original away.
   */
  private dependableLinks(): string[] {
    const { isFormer, peers, silence } = this.ports
    return [...peers.values()]
      .filter(
        ({ server, sign }) => !silence.isLate(server) && !(sign !== undefined && isFormer(sign.replica)),
      )
      .map(({ server }) => server)
  }

  /** The signs of the servers that are heard, by the linked server that delivered them. */
  private signsBySource(only: ReadonlySet<string> | undefined): Map<string, Heartbeat[]> {
    const bySource = new Map<string, Heartbeat[]>()
    for (const { sign, via } of this.ports.membership.heard(only)) {
      const signs = bySource.get(via)
      if (signs) signs.push(sign)
      else bySource.set(via, [sign])
    }
    return bySource
  }
}

/** A peer needs no sign of a server that it is linked with, nor one that it gets from the same source as this server. */
function newsTo({ linked, server }: Peer, bySource: ReadonlyMap<string, readonly Heartbeat[]>): Heartbeat[] {
  const news: Heartbeat[] = []
  for (const [via, signs] of bySource) {
    if (via === server || linked.has(via)) continue
    for (const sign of signs) if (sign.server !== server && !linked.has(sign.server)) news.push(sign)
  }
  return news
}

function encodeVerdicts(verdicts: readonly Verdict[], isAll: boolean): Uint8Array {
  const rows = verdicts.map(({ replica, starts, status }) => [replica, starts, VERDICTS.indexOf(status)])
  return encodeMessage([MessageType.verdicts, isAll, rows])
}
