import { hashString } from '../../../base/util/text-hash.js'
import type { Place } from '../../gossip/core/tier.js'
import type { Ranking } from './ranking.js'

/** An edge links with this many hubs, so that it can replace its feeder without dialling. */
const HUBS_PER_EDGE = 2
/** The servers that a search tries at once, and the rounds for which it tries them. */
const SEARCH_WIDTH = 3
const SEARCH_ROUNDS = 3
/** The rounds for which a server that has just started waits for its best hub, before another one feeds it. */
const FIRST_CHOICE_ROUNDS = 2
/** An edge stays with its hubs until the list of hubs has not changed for so many rounds. */
const SETTLING_ROUNDS = 16
/** The rounds for which a core server keeps a link that its search has opened, to see who can be heard over it. */
const TRIAL_ROUNDS = 16

/** What a server knows when it chooses its links. */
export interface Surroundings {
  readonly ranking: Ranking
  readonly worlds: readonly string[]
  /** The servers that vote in the Raft group. */
  readonly voters: readonly string[]
  /** The linked servers that are heard over their links. */
  readonly linked: ReadonlySet<string>
  /** Whether a linked server has asked this one to relay. */
  readonly isAsked: boolean
  isLive(server: string): boolean
  /** Whether a linked server says that its journal takes no deltas. */
  isStalled(server: string): boolean
  /** The linked server over which the heartbeats of another one arrive. */
  viaOf(server: string): string | undefined
}

export interface LinkPlan extends Place {
  /** The live hubs, best first. */
  readonly hubs: readonly string[]
  /** The servers to dial, and to stay linked with. */
  readonly wanted: ReadonlySet<string>
}

interface Choice {
  readonly hubs: readonly string[]
  readonly order: readonly string[]
  readonly kept: readonly string[]
  readonly sinceRound: number
}

/**
 * Chooses one server's links. The hubs are the best live servers of the ranking, so each side of a split gets its own.
 * Views may differ between servers, because a server that is asked to relay does so whatever it thinks of its rank.
 * Pure: time passes in rounds.
 */
export class LinkPlanner {
  private round = 0
  /** The round since which an edge has had too few hubs. */
  private lackingSince: number | undefined
  private feeder: string | undefined
  /** The hubs that an edge was last linked with. */
  private parents: readonly string[] = []
  /** The live hubs in the order in which this edge prefers them, and what it stays with since they last changed. */
  private choice: Choice = { hubs: [], order: [], kept: [], sinceRound: 0 }
  /** The servers that the last search dialled. */
  private searched: readonly string[] = []
  /** By server, the round at which its trial ends. A step of the search adds at most four. */
  private readonly trials = new Map<string, number>()

  constructor(private readonly self: string) {}

  nextRound(): void {
    this.round += 1
  }

  plan(seen: Surroundings): LinkPlan {
    const { hubs, passedOver } = this.liveHubs(seen)
    const isCore = seen.isAsked || hubs.includes(this.self) || seen.voters.includes(this.self)
    const plan = isCore ? this.forCore(seen, hubs, passedOver) : this.forEdge(seen, hubs)
    for (const carrier of this.worldCarriers(seen, hubs, plan.wanted)) plan.wanted.add(carrier)
    plan.wanted.delete(this.self)
    this.feeder = plan.feeder
    return { ...plan, hubs }
  }

  /** `passedOver` are the servers that would be hubs if they were heard. */
  private liveHubs({ isLive, ranking }: Surroundings) {
    const hubs: string[] = []
    const passedOver: string[] = []
    for (const { server } of ranking.hubs) {
      if (hubs.length === ranking.hubCount) break
      if (server === this.self || isLive(server)) hubs.push(server)
      else passedOver.push(server)
    }
    return { hubs, passedOver }
  }

  /**
   * A core server links with the hubs and the voters. It also keeps dialling servers that it does not hear, which is
   * how the sides of a split find each other, and keeps any link over which it hears a hub that it cannot link with.
   */
  private forCore(seen: Surroundings, hubs: readonly string[], passedOver: readonly string[]) {
    const { isLive, linked, ranking, viaOf, voters } = seen
    this.lackingSince = undefined
    this.parents = []
    for (const server of this.searched)
      if (linked.has(server) && !this.trials.has(server)) this.trials.set(server, this.round + TRIAL_ROUNDS)
    for (const [server, endsAt] of this.trials) if (endsAt <= this.round) this.trials.delete(server)
    const detours = hubs.flatMap((hub) => (hub === this.self || linked.has(hub) ? [] : (viaOf(hub) ?? [])))
    const relays = new Set(
      [...hubs, ...this.trials.keys(), ...detours].filter((server) => linked.has(server)),
    )

    const step = Math.floor(this.round / SEARCH_ROUNDS)
    const anyone = ranking.hubs[scoreOf(this.self, String(step)) % ranking.hubs.length]!.server
    // Every hub would otherwise dial each server that is away, so the search of the whole ranking is slow.
    const stranger = anyone === this.self || isLive(anyone) ? [] : [anyone]
    this.searched = [...windowOf(passedOver, step), ...stranger]
    const wanted = new Set([...hubs, ...voters, ...relays, ...this.searched])
    return { tier: 'core', relays, feeder: undefined, wanted } as const
  }

  /** An edge takes its hubs by rendezvous hashing. Without any, it dials down the ranking, and asks whoever answers. */
  private forEdge({ isStalled, linked, ranking }: Surroundings, hubs: readonly string[]) {
    this.trials.clear()
    this.searched = []
    const preferred = this.preferredHubs(hubs)
    const parents = preferred.filter((hub) => linked.has(hub)).slice(0, HUBS_PER_EDGE)
    this.parents = [...parents]
    const hasHub = parents.length > 0
    const isLacking = !hasHub || parents.length < Math.min(HUBS_PER_EDGE, hubs.length)
    this.lackingSince = isLacking ? (this.lackingSince ?? this.round) : undefined
    const step = Math.floor((this.round - (this.lackingSince ?? this.round)) / SEARCH_ROUNDS)
    const wanted = new Set(preferred.slice(0, HUBS_PER_EDGE))
    if (step > 0) {
      const others = hasHub
        ? []
        : ranking.hubs.map(({ server }) => server).filter((each) => !hubs.includes(each))
      const candidates = [...preferred.slice(HUBS_PER_EDGE), ...others]
      for (const server of windowOf(candidates, step - 1)) wanted.add(server)
      const standIn = hasHub ? undefined : ranking.seats.find(({ server }) => linked.has(server))
      if (standIn) parents.push(standIn.server)
    }
    for (const parent of parents) wanted.add(parent)
    const working = parents.filter((hub) => !isStalled(hub))
    return {
      tier: 'edge',
      relays: new Set(parents),
      feeder: this.feederAmong(working.length > 0 ? working : parents, preferred[0]),
      wanted,
    } as const
  }

  /**
   * While a mesh grows or heals, its hubs change several times in a row. Following each change would open many links
   * for a second each, so an edge moves to the hubs that it prefers only when the list has settled.
   */
  private preferredHubs(hubs: readonly string[]): readonly string[] {
    const before = this.choice.hubs
    if (hubs.length !== before.length || hubs.some((hub, place) => hub !== before[place])) {
      // The first links of a new server are those to its configured peers, which all others have too.
      const kept = this.round < FIRST_CHOICE_ROUNDS ? [] : this.parents.filter((hub) => hubs.includes(hub))
      this.choice = { hubs, order: byRendezvous(this.self, hubs), kept, sinceRound: this.round }
    }
    const { kept, order, sinceRound } = this.choice
    return this.round - sinceRound < SETTLING_ROUNDS ? [...new Set([...kept, ...order])] : order
  }

  /** A new feeder sends its verdicts on all servers, so an edge changes only to its best hub or for lack of the old one. */
  private feederAmong(parents: readonly string[], best: string | undefined): string | undefined {
    if (parents[0] === best) return best
    if (this.feeder !== undefined && parents.includes(this.feeder)) return this.feeder
    return this.round < FIRST_CHOICE_ROUNDS ? undefined : parents[0]
  }

  /**
   * A world's deltas travel only between its hosts. A host therefore links with a hub that hosts the world too, or, if
   * there is none, with the best live host of the ranking. A host whose journal is stalled passes nothing on, and its link stays
   * only because it tells when that has ended.
   */
  private worldCarriers(seen: Surroundings, hubs: readonly string[], wanted: ReadonlySet<string>): string[] {
    const { isLive, isStalled, linked, ranking, worlds } = seen
    return worlds.flatMap((world) => {
      const isCarrier = ({ record, server }: Ranking['seats'][number]) =>
        record.address !== '' && record.worlds.includes(world) && (server === this.self || isLive(server))
      const liveHosts = ranking.seats.filter(isCarrier).map(({ server }) => server)
      const stalled = liveHosts.filter((server) => isStalled(server))
      const hosts = liveHosts.filter((server) => !isStalled(server))
      const carriers = hosts.filter((server) => hubs.includes(server))
      if (carriers.some((hub) => hub === this.self || (wanted.has(hub) && linked.has(hub)))) return []
      if (carriers.length === 0 && hosts[0] === this.self) return stalled
      // Further hosts are dialled only while the better ones are not linked.
      const order = [...new Set([...byRendezvous(this.self, carriers), ...hosts])].filter(
        (each) => each !== this.self,
      )
      return [...stalled, ...order.slice(0, linked.has(order[0] ?? '') ? 1 : SEARCH_WIDTH)]
    })
  }
}

/** Orders the candidates so that adding or removing one changes the choice of few servers (Thaler and Ravishankar). */
export function byRendezvous(self: string, candidates: readonly string[]): string[] {
  const scored = candidates.map((server) => ({ server, score: scoreOf(self, server) }))
  return scored.sort((left, right) => right.score - left.score).map(({ server }) => server)
}

function scoreOf(self: string, other: string): number {
  return hashString(hashString(0, self), other) >>> 0
}

/** The candidates that a search tries at this step. It starts over after the last. */
function windowOf(candidates: readonly string[], step: number): string[] {
  const first = (step % Math.max(1, Math.ceil(candidates.length / SEARCH_WIDTH))) * SEARCH_WIDTH
  return candidates.slice(first, first + SEARCH_WIDTH)
}
