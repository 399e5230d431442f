/**
 * How servers without a named founder choose one. Each server nominates the best candidate among itself and the servers at its
 * configured addresses, and a candidate founds only if all of its own have nominated it.
 *
 * A nomination follows from the configuration alone, so no split, crash or lost disk changes it. Two founders whose lists have a
 * server in common would therefore need that server to nominate both. The lists are compared by the servers that answer, so the
 * spelling of an address does not matter.
 */
import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'

/** How well a server suits as the founder, best first. One that is 'named' founds without any nomination. */
export const CANDIDACIES = ['named', 'lasting', 'memory-only', 'none'] as const
export type Candidacy = (typeof CANDIDACIES)[number]

/** What the choice reads from a member cell. */
export interface Elector {
  readonly replica: ReplicaId
  /** The address that it advertises. */
  readonly address: string
  readonly candidacy?: Candidacy | undefined
  readonly nominee?: ReplicaId | undefined
}

/** A configured address, and the running server at it, if one is known. */
export interface ListedPeer {
  readonly address: string
  readonly server: Elector | undefined
}

/** How far a server and its listed peers agree on a founder. */
export type Choice =
  | { readonly kind: 'unheard'; readonly addresses: readonly string[] }
  /** A founder that has lost its disk would have nobody to tell it of its group. */
  | { readonly kind: 'no-witness' }
  | { readonly kind: 'abstention'; readonly servers: readonly string[] }
  | { readonly kind: 'no-candidate' }
  /** The dissenters are the listed peers that have not made the same nomination. */
  | { readonly kind: 'nominated'; readonly nominee: ReplicaId; readonly dissenters: readonly string[] }

export function choose(self: Elector, listed: readonly ListedPeer[]): Choice {
  const addresses = listed.flatMap(({ address, server }) => (server ? [] : address))
  if (addresses.length > 0) return { kind: 'unheard', addresses }
  const byReplica = new Map(listed.map(({ server }) => [server!.replica, server!]))
  // A sole address that its server does not advertise may be a load balancer's, behind which new servers could meet in pairs.
  const isDirect = byReplica.size > 1 || listed.some(({ address, server }) => address === server!.address)
  byReplica.delete(self.replica)
  const peers = [...byReplica.values()]
  if (peers.length === 0 || !isDirect) return { kind: 'no-witness' }
  const abstainers = peers.filter(({ candidacy }) => candidacy === undefined)
  if (abstainers.length > 0) return { kind: 'abstention', servers: abstainers.map(nameOf) }
  const best = [self, ...peers].reduce((one, other) => (suitsBetter(other, one) ? other : one))
  if (best.candidacy === 'none') return { kind: 'no-candidate' }
  const dissenters = peers.filter(({ nominee }) => nominee !== best.replica).map(nameOf)
  return { kind: 'nominated', nominee: best.replica, dissenters }
}

function suitsBetter(one: Elector, other: Elector): boolean {
  if (one.candidacy === other.candidacy) return nameOf(one) < nameOf(other)
  return CANDIDACIES.indexOf(one.candidacy!) < CANDIDACIES.indexOf(other.candidacy!)
}

function nameOf({ replica }: Elector): string {
  return serverOfReplica(replica)
}
