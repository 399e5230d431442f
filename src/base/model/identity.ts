/**
 * The identity of a server. `serverId` is its permanent name within a cluster. A *replica* is one writer, identified
 * by the server and an incarnation. A server comes back as a new replica under the same name if it keeps nothing on
 * disk, or has lost writes that other servers know of.
 */
export interface ServerIdentity {
  /** The server's permanent name, unique in its cluster. */
  readonly serverId: string
  /** Name of the mesh. */
  readonly clusterId: string
  /** Host where others reach it; empty when it only dials. */
  readonly hostname: string
  /** Port where others reach it; 0 when it only dials. */
  readonly port: number
}

/** `serverId@incarnation`; the incarnation is a UUIDv7 in hex, so later ones sort later. */
export type ReplicaId = string

export const MAX_SERVER_ID_LENGTH = 64

export function replicaId(serverId: string, incarnation: string): ReplicaId {
  return `${serverId}@${incarnation}`
}

const REPLICA_ID = /^[A-Za-z0-9][A-Za-z0-9_.-]*@[0-9A-Za-z]+$/

/** Whether the text is shaped like a replica id: a server's name, '@', an incarnation. */
export function isReplicaId(text: string): boolean {
  return REPLICA_ID.test(text)
}

export function serverOfReplica(replica: ReplicaId): string {
  return replica.slice(0, replica.lastIndexOf('@'))
}

export function incarnationOfReplica(replica: ReplicaId): string {
  return replica.slice(replica.lastIndexOf('@') + 1)
}
