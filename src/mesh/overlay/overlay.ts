/**
 * The overlay decides which servers link with each other. A small mesh is flat: every server links with all others. A
 * larger one forms two tiers, like NATS with its leaf nodes. About √N hubs and the Raft voters form a fully linked
 * *core*, and every other server is an *edge* with links to two hubs. Any two servers are then at most three hops apart.
 *
 * Nobody appoints the hubs. Each server derives them from the member cells (core/ranking.ts) and from its own view of
 * who is alive (core/link-plan.ts). See docs/internals/overlay.md.
 */

import type { Environment, Timer } from '../../base/ports/environment.js'
import { Coalesced } from '../../base/util/coalesced.js'
import { NO_TIERS, type Place } from '../gossip/core/tier.js'
import type { GossipDriver } from '../gossip/gossip-driver.js'
import { NOT_NEEDED } from '../link/link.js'
import type { LinkManager } from '../link/link-manager.js'
import type { MemberDirectory } from '../membership/members.js'
import { byRendezvous, type LinkPlan, LinkPlanner } from './core/link-plan.js'
import { type Ranking, rank } from './core/ranking.js'

const ROUND_MS = 500
/** A link stays for so many rounds after it was last wanted, so that its replacement can take over first. */
const LINGER_ROUNDS = 4
/** Ranking takes time for each member, so with tiers it waits one round for every so many of them. */
const RANKED_PER_ROUND = 128
/** For so long after tiers begin, a server of which nothing is known counts as alive. */
const TRUSTING_MS = 8_000

/** A new server asks nothing of its peers until it has the member cells, by which it chooses its hubs. */
const LOADING: Place = { tier: 'edge', relays: new Set(), feeder: undefined }

export interface OverlayOptions {
  readonly serverId: string
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly directory: MemberDirectory
  readonly gossip: GossipDriver
  readonly links: LinkManager
  readonly tiersAbove: number
  readonly maxVoters: number
  /** The addresses in the configuration. */
  readonly peers: readonly string[]
  /** All addresses that a flat mesh dials. */
  readonly allAddresses: () => readonly string[]
  readonly isObserver: (server: string) => boolean
  readonly mayVote: (server: string) => boolean
  readonly voters: () => readonly string[]
  /** Whether this server cannot finish its start without the strong keys. */
  readonly needsLogToStart: () => boolean
}

/** Opens and closes links as the plan says, and tells gossip this server's place. */
export class Overlay {
  private readonly planner: LinkPlanner
  private readonly replan: Coalesced
  private ranking: Ranking | undefined
  private haveMembersChanged = true
  private roundsSinceRanking = 0
  private plan: LinkPlan | undefined
  /** By configured address, the servers that advertise it. Each ranking replaces them. */
  private advertisers = new Map<string, string[]>()
  /** The configured addresses that no member advertises. They may lead to servers that the mesh does not know yet. */
  private strangers: readonly string[] = []
  /** The member that has answered at each configured address. There is one row for each, and it stays. */
  private readonly aliases = new Map<string, string>()
  /**
   * By linked server, the rounds for which its link has not been wanted. A row is removed when its link closes or is
   * wanted again.
   */
  private unwanted = new Map<string, number>()
  private isLoading = false
  private tieredSinceMs = 0
  private timer: Timer | undefined

  constructor(private readonly options: OverlayOptions) {
    this.planner = new LinkPlanner(options.serverId)
    this.replan = new Coalesced(options.environment.scheduler, () => this.update())
  }

  get hasTiers(): boolean {
    return this.plan !== undefined
  }

  /** The live hubs as this server sees them; none in a flat mesh. */
  get hubs(): readonly string[] {
    return this.plan?.hubs ?? []
  }

  start(): void {
    this.replan.now()
  }

  stop(): void {
    this.replan.stop()
    this.timer?.cancel()
  }

  /** Called when the members or their addresses have changed. With tiers, the next round is soon enough. */
  membersChanged(): void {
    this.haveMembersChanged = true
    if (!this.hasTiers) this.replan.ask()
  }

  /** Called when a link has opened or closed, or its peer asks for something else. */
  linksChanged(): void {
    if (this.hasTiers || this.isLoading) this.replan.ask()
  }

  /**
   * The servers that belong in the Raft configuration, or undefined if all do. The others follow its log at a hub,
   * since each change of the configuration lists all members.
   */
  seats(): ReadonlySet<string> | undefined {
    const { plan, ranking } = this
    if (!plan || !ranking) return undefined
    const { maxVoters, mayVote, serverId } = this.options
    const voters: string[] = []
    for (const { server } of ranking.seats) {
      if (voters.length === maxVoters) break
      if ((server === serverId || this.isLive(server)) && mayVote(server)) voters.push(server)
    }
    return new Set([...plan.hubs, ...voters, ...ranking.flatServers])
  }

  /** The servers at which this one may follow the Raft log, best first. */
  feeders(): string[] {
    const { directory, isObserver, links, serverId, voters } = this.options
    const isLeaving = directory.get(serverId)?.departed === true
    if (!this.plan) {
      // The leader removes a leaving server that lags, and that server must still learn what became of its departure.
      // Nor can the leader add a replica before its member cell has a number, which may depend on the strong keys.
      if (!isLeaving && !this.options.needsLogToStart()) return []
      const linked = [...links.links.keys()].filter((server) => !isObserver(server))
      return [...new Set([...voters().filter((voter) => linked.includes(voter)), ...linked])]
    }
    const { feeder, relays, tier } = this.plan
    // A new edge that is about to link with its own hub would load the log twice. One that is leaving plans no more links.
    if (tier === 'edge' && feeder === undefined && relays.size > 0 && !isLeaving) return []
    // Hubs often share a host, and so a slow disk. The voters come before the further hubs, in another order for each edge.
    const others = [...byRendezvous(serverId, [...voters()]), ...this.plan.hubs]
    return [...new Set([...(feeder ? [feeder] : []), ...relays, ...others])].filter(
      (each) => each !== serverId,
    )
  }

  /**
   * The configured addresses that a founder must wait for. With tiers it will never link to most of them, so a server
   * whose heartbeats arrive through the hubs is left out.
   */
  unheardPeers(): readonly string[] {
    const { gossip, peers, serverId } = this.options
    if (!this.hasTiers) return peers
    const isHeard = (server: string) => server === serverId || gossip.membership.isHeard(server)
    const isHeardAt = (address: string) => this.advertisers.get(address)?.some(isHeard) === true
    return peers.filter((address) => !isHeardAt(address) && !isHeard(this.aliases.get(address) ?? ''))
  }

  /** The server at a configured address: the one that has answered there, or else the only running member that advertises it. */
  serverAt(address: string): string | undefined {
    const { directory, gossip, links, serverId } = this.options
    if (address === links.listenAddress) return serverId
    const answered = links.serverAt(address) ?? this.aliases.get(address)
    if (answered !== undefined) return answered
    const advertisers = [...directory.members()].filter(
      ([server, record]) => record.address === address && gossip.membership.isHeard(server),
    )
    return advertisers.length === 1 ? advertisers[0]![0] : undefined
  }

  /** The configured addresses that a server with tiers still dials. */
  private awaitedPeers(): readonly string[] {
    if (!this.hasTiers) return this.options.peers
    return this.strangers.filter(
      (address) => !this.options.directory.isMember(this.aliases.get(address) ?? ''),
    )
  }

  private update(): void {
    const { allAddresses, directory, environment, gossip, links, peers, serverId, voters } = this.options
    this.isLoading = !this.hasTiers && gossip.replicator.load?.isFromTiers === true
    if (this.isLoading) {
      gossip.setPlace(LOADING)
      return
    }
    if (!this.hasTiers) this.rankAgain()
    const { ranking } = this
    if (ranking === undefined) {
      this.plan = undefined
      gossip.setPlace(NO_TIERS)
      links.setTargets(allAddresses())
      return
    }
    if (!this.hasTiers) this.tieredSinceMs = environment.clock.monotonicMs()
    this.timer ??= environment.scheduler.after(ROUND_MS, () => this.nextRound())
    const linked = [...gossip.replicator.peers.values()].filter(
      ({ server }) => !gossip.silence.isSilent(server),
    )
    const plan = this.planner.plan({
      ranking,
      worlds: directory.get(serverId)?.worlds ?? [],
      voters: voters(),
      linked: new Set(linked.filter((peer) => !peer.isObserver).map(({ server }) => server)),
      isAsked: !this.options.isObserver(serverId) && linked.some(({ stance }) => stance.ask !== 'nothing'),
      isLive: (server) => this.isLive(server),
      isStalled: (server) => gossip.replicator.peers.get(server)?.stance.isStalled === true,
      viaOf: (server) => gossip.membership.viaOf(server),
    })
    this.plan = plan
    gossip.setPlace(plan)
    for (const address of this.strangers) {
      const server = links.serverAt(address)
      if (server !== undefined) this.aliases.set(address, server)
    }
    const addresses = [...plan.wanted].flatMap((server) => directory.get(server)?.address || [])
    // A server that reaches none of the members that it knows needs the configured ones to meet others.
    links.setTargets([...new Set([...addresses, ...(this.isStranded() ? peers : this.awaitedPeers())])])
  }

  private isStranded(): boolean {
    const { environment, links } = this.options
    return links.links.size === 0 && environment.clock.monotonicMs() - this.tieredSinceMs > TRUSTING_MS
  }

  private rankAgain(): void {
    const { directory, isObserver, peers, serverId, tiersAbove } = this.options
    if (!this.haveMembersChanged) return
    this.haveMembersChanged = false
    this.roundsSinceRanking = 0
    const takesPart = directory.get(serverId)?.hub !== undefined
    this.ranking = takesPart ? rank(directory.members(), tiersAbove, isObserver) : undefined
    if (this.ranking) {
      this.advertisers = new Map(peers.map((address) => [address, []]))
      for (const [server, { address }] of directory.all()) this.advertisers.get(address)?.push(server)
      // A server that has departed may begin anew at its address, and have no peer of its own that is running.
      const isMember = (server: string) => directory.isMember(server)
      this.strangers = peers.filter((address) => !this.advertisers.get(address)!.some(isMember))
    }
  }

  private nextRound(): void {
    this.timer = undefined
    this.planner.nextRound()
    this.roundsSinceRanking += 1
    if (this.roundsSinceRanking * RANKED_PER_ROUND >= (this.ranking?.seats.length ?? 0)) this.rankAgain()
    this.replan.now()
    this.closeUnwanted()
  }

  /** Each link is closed by the server that dialled it, and only while that server has another way into the mesh. */
  private closeUnwanted(): void {
    const { directory, gossip, links } = this.options
    const { plan, unwanted: before } = this
    this.unwanted = new Map()
    if (plan === undefined || (plan.relays.size === 0 && !plan.hubs.includes(this.options.serverId))) return
    for (const [server, link] of [...links.links]) {
      const isAsking = gossip.replicator.peers.get(server)?.stance.ask !== 'nothing'
      if (!link.initiator || isAsking || plan.wanted.has(server) || !directory.isMember(server)) continue
      const rounds = (before.get(server) ?? 0) + 1
      if (rounds > LINGER_ROUNDS) link.close(NOT_NEEDED)
      else this.unwanted.set(server, rounds)
    }
  }

  private isLive(server: string): boolean {
    const { environment, gossip } = this.options
    if (gossip.membership.isHeard(server)) return true
    const isTrusting = environment.clock.monotonicMs() - this.tieredSinceMs < TRUSTING_MS
    return isTrusting && gossip.membership.status(server) === 'unknown'
  }
}
