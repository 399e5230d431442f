import type { ReplicaId } from '../../base/model/identity.js'
import type { Channel } from '../../base/ports/environment.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { decideDuplicate, isBetter, type LinkClaim } from './duplicate-rule.js'
import type { Hello, Refusal } from './hello.js'
import { PROBE_TIMEOUT_MS } from './link-manager-options.js'
import { type Claimant, describeProcess, isHolderRunning, refuseNamesake } from './namesakes.js'
import type { OpenLink } from './open-link.js'

/** Ends the refusal of a name that no timeout will free. It is text because released peers refuse an unknown reason. */
export const OWNER_HAS_DISK = ' and a data directory'

/** Begins the refusal of a name by a server that could not ask the strong keys. */
export const UNCONFIRMED = 'as far as is known without a majority, '

/** In a hello, it says that the server has never loaded its mesh, and so cannot know whose a name is. */
export const FIRST_LOAD_FEATURE = 'first-load'

/** In a hello, it says that the server asks for its name before it writes to a backend. See `BackendAdmission`. */
export const GUEST_FEATURE = 'guest'

/** The detail with which a refused server turns such a server away. */
export const REFUSED_ITSELF =
  'the mesh refuses the name of that peer, so nobody can join through it: give this server another peer, or release that name'

export interface AdmissionOptions {
  readonly ownServerId: string
  readonly ownInstanceId: string
  readonly ownFeatures: readonly string[]
  /** See `LinkManagerOptions`. */
  readonly holdsName: () => boolean
  readonly maxLinks: number
  readonly crowdedOut: () => string | undefined
  readonly nameOwner: (serverId: string, isGuest: boolean) => Uint8Array | undefined
  /** See `LinkManagerOptions`. */
  readonly refreshNames: () => Promise<boolean>
  readonly areNamesStale: () => boolean
  readonly refusedBy: () => string | undefined
  readonly hasDisk: (serverId: string) => boolean
  /** Called for a server that has never loaded its mesh, and is refused because another key has its name. */
  readonly onSuccessor: (hello: Hello, publicKey: Uint8Array) => void
  /** Called for a server that is refused for the same reason, but has loaded a mesh or begun one. */
  readonly onLoadedNamesake: (hello: Hello) => void
  /** The server that writes as this replica was retired. */
  readonly isRetired: (replica: ReplicaId) => boolean
  /** See `Lineage.refusal`. */
  readonly refusalByLineage: (hello: Hello, channel: Channel) => Refusal | undefined
  /** Whether the peer has the current mesh secret, or a key that the mesh knows. */
  readonly isTrusted: (hello: Hello, channel: Channel) => boolean
  /** Open links by server id; read, never changed here. */
  readonly links: ReadonlyMap<string, OpenLink>
}

/** A greeting's claim; its instance id is filled in when its hello is admitted. */
type PendingClaim = Omit<LinkClaim, 'instanceId'> & { instanceId: string }

/** Decides who, having proven the mesh secret, may have a link. */
export class Admission {
  /** Servers that an operator has cut off. The next cut replaces them. */
  cut: ReadonlySet<string> = new Set()
  stopping = false
  /** This server has yielded its links to another process with the same name. */
  hasGivenWay = false
  /** This process was refused beside a running one of its name, and links with nobody until it is restarted. */
  staysOut = false
  /** A peer has refused this server as retired, so what it knows of other servers' keys may be outdated. */
  wasRetired = false
  /** A restored mesh has refused this server, whose writes must not reach it through a new one. */
  isFromBeforeRestore = false
  /**
   * Greetings that were admitted and are not links yet, by server id. Each is removed when its greeting is over, and
   * `MAX_GREETINGS` bounds them.
   */
  private readonly pending = new Map<PendingClaim, string>()
  /** A greeting may end while `admit` waits. Each entry goes with its claim. */
  private readonly ended = new WeakSet<PendingClaim>()

  constructor(private readonly options: AdmissionOptions) {}

  /** Resolves with undefined to admit the server. It may first probe an existing link. Never rejects. */
  async admit(hello: Hello, channel: Channel, claim: PendingClaim): Promise<Refusal | undefined> {
    const newcomer: LinkClaim = { ...claim, instanceId: hello.instanceId }
    // The name's owner may have left a moment ago, or while this server was off.
    const isConfirmed = !this.belongsToAnother(hello, channel) || (await this.options.refreshNames())
    const refusal =
      this.refusalByFacts(hello, channel) ?? (await this.refusalByOldLink(hello, channel, newcomer))
    if (refusal?.reason === 'name-in-use' && !isHolderRunning(refusal)) {
      const holder = this.options.links.get(hello.serverId)
      if (holder && holder.remote.instanceId !== hello.instanceId && (await holder.probe(PROBE_TIMEOUT_MS)))
        return refuseNamesake(
          hello.serverId,
          holder.remote,
          claimantOf(hello, channel),
          `. The first has ${this.describeOwner(hello.serverId)}`,
        )
      if (!isConfirmed) return { ...refusal, detail: UNCONFIRMED + refusal.detail }
    }
    if (refusal === undefined && !this.ended.has(claim)) {
      claim.instanceId = hello.instanceId
      this.pending.set(claim, hello.serverId)
    }
    return refusal
  }

  /** The greeting is over, whatever its outcome. */
  greetingOver(claim: PendingClaim): void {
    this.pending.delete(claim)
    this.ended.add(claim)
  }

  /** Repeats the checks synchronously as the link opens, to catch anything that changed since `admit`. */
  atOpening(hello: Hello, channel: Channel, claim: PendingClaim): Refusal | undefined {
    const refusal = this.refusalByFacts(hello, channel)
    const old = this.options.links.get(hello.serverId)
    if (refusal !== undefined || old === undefined) return refusal
    const decision = this.decide(old, { ...claim, instanceId: hello.instanceId })
    return decision === 'replace' ? undefined : duplicate(old, hello, channel)
  }

  /**
   * Says why an open link has to end. Two servers in their first loads accept each other without knowing whose their names are, so
   * what either learns later applies to their link too.
   */
  laterObjection({ remote: { features, publicKey, serverId } }: OpenLink): string | undefined {
    if (!features.has(FIRST_LOAD_FEATURE)) return undefined
    const peer = { features: [...features], serverId }
    if (this.wouldBypassRefusal(peer)) return 'the mesh refuses the name of this server'
    // A server that is still catching up may know only the name's former owner, and this link may be its only source.
    if (!this.options.holdsName() || this.options.areNamesStale()) return undefined
    return this.belongsToAnother(peer, { remotePublicKey: publicKey })
      ? 'its name belongs to another key'
      : undefined
  }

  private belongsToAnother(
    { features, serverId }: Pick<Hello, 'features' | 'serverId'>,
    { remotePublicKey }: Pick<Channel, 'remotePublicKey'>,
  ): boolean {
    const owner = this.options.nameOwner(serverId, features.includes(GUEST_FEATURE))
    return owner !== undefined && !sameBytes(owner, remotePublicKey)
  }

  /**
   * A peer in its first load would pass this server's member cell on, and the mesh would then take the key in it for the name's. If
   * that peer is the refuser, it has begun anew, and no server may be left that could release the name.
   */
  private wouldBypassRefusal({ features, serverId }: Pick<Hello, 'features' | 'serverId'>): boolean {
    const refuser = this.options.refusedBy()
    return refuser !== undefined && refuser !== serverId && features.includes(FIRST_LOAD_FEATURE)
  }

  private refusalByFacts(hello: Hello, channel: Channel): Refusal | undefined {
    const { ownServerId, ownInstanceId, links, maxLinks } = this.options
    if (hello.instanceId === ownInstanceId) return { reason: 'self', detail: 'this is the same process' }
    if (this.staysOut) return { reason: 'stopping', detail: 'another process has the name' }
    if (hello.serverId === ownServerId) return this.refusalOfOwnName(claimantOf(hello, channel))
    if (this.isFromBeforeRestore) return { reason: 'stopping', detail: 'the server was retired' }
    const byLineage = this.options.refusalByLineage(hello, channel)
    if (byLineage) return byLineage
    if (this.options.isRetired(hello.replicaId))
      return {
        reason: 'retired',
        detail: `'${hello.serverId}' was retired; start it again, and it begins as a new server`,
      }
    if (!this.options.isTrusted(hello, channel))
      return {
        reason: 'old-secret',
        detail: `the mesh secret has changed, and the key of '${hello.serverId}' is not known: it needs a new invite`,
      }
    if (this.belongsToAnother(hello, channel)) {
      if (this.wasRetired) return { reason: 'stopping', detail: 'the server was retired' }
      if (this.options.areNamesStale())
        return { reason: 'stopping', detail: 'its list of servers is out of date' }
      if (hello.features.includes(FIRST_LOAD_FEATURE))
        this.options.onSuccessor(hello, channel.remotePublicKey)
      else this.options.onLoadedNamesake(hello)
      const detail = `the name '${hello.serverId}' belongs to a server with ${this.describeOwner(hello.serverId)}`
      return { reason: 'name-in-use', detail }
    }
    if (this.stopping) return { reason: 'stopping', detail: 'the server is stopping' }
    if (this.hasGivenWay) return { reason: 'stopping', detail: 'another process has the name' }
    if (this.wouldBypassRefusal(hello)) return { reason: 'stopping', detail: REFUSED_ITSELF }
    if (this.cut.has(hello.serverId)) return { reason: 'cut', detail: 'cut by an operator' }
    if (links.size >= maxLinks && !links.has(hello.serverId)) {
      return { reason: 'too-many-links', detail: `there are ${links.size} links already` }
    }
    const crowdedOut = channel.initiator ? undefined : this.options.crowdedOut()
    return crowdedOut === undefined ? undefined : { reason: 'too-many-links', detail: crowdedOut }
  }

  private describeOwner(serverId: string): string {
    return `another key${this.options.hasDisk(serverId) ? OWNER_HAS_DISK : ''}`
  }

  private refusalOfOwnName(other: Claimant): Refusal {
    const { holdsName, ownFeatures, ownInstanceId, ownServerId } = this.options
    const own = { instanceId: ownInstanceId, features: ownFeatures }
    if (holdsName()) return refuseNamesake(ownServerId, own, other)
    const detail = `there are two servers named '${ownServerId}': ${describeProcess(own)}, and ${describeProcess(other)}`
    return { reason: 'name-in-use', detail }
  }

  private async refusalByOldLink(
    hello: Hello,
    channel: Channel,
    newcomer: LinkClaim,
  ): Promise<Refusal | undefined> {
    const { links } = this.options
    if (this.hasBetterPending(hello.serverId, newcomer)) {
      return { reason: 'duplicate-link', detail: 'a better link is about to open' }
    }
    // Another link may come up while one is probed; it is then looked at in turn.
    for (let old = links.get(hello.serverId); old !== undefined; old = links.get(hello.serverId)) {
      const decision = this.decide(old, newcomer)
      if (decision === 'replace') return undefined
      if (decision === 'keep' || (await old.probe(PROBE_TIMEOUT_MS))) return duplicate(old, hello, channel)
      old.close('no answer to a probe after another connection claimed the same name')
    }
    return this.refusalByFacts(hello, channel)
  }

  private hasBetterPending(server: string, newcomer: LinkClaim): boolean {
    for (const [claim, serverId] of this.pending) {
      if (serverId !== server || claim.instanceId !== newcomer.instanceId) continue
      if (isBetter(claim, newcomer, this.options.ownServerId, serverId)) return true
    }
    return false
  }

  private decide(old: OpenLink, newcomer: LinkClaim) {
    const claim = { initiatedHere: old.initiator, way: old.way, instanceId: old.remote.instanceId }
    return decideDuplicate(claim, newcomer, this.options.ownServerId, old.remote.serverId)
  }
}

function duplicate(old: OpenLink, newcomer: Hello, channel: Channel): Refusal {
  if (old.remote.instanceId === newcomer.instanceId) {
    return { reason: 'duplicate-link', detail: `there is a link to '${newcomer.serverId}' already` }
  }
  const second = claimantOf(newcomer, channel)
  return refuseNamesake(newcomer.serverId, old.remote, second, '. Was a data directory copied?')
}

function claimantOf({ features, instanceId }: Hello, { remoteAddress }: Channel): Claimant {
  return { features, instanceId, remoteAddress }
}
