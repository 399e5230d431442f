import { type ReplicaId, serverOfReplica } from '../../../base/model/identity.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { Admission } from '../../gossip/core/quorum.js'

export const STRANDED =
  'the first load of this server was interrupted, so its former rights stay out of reach until it links with its mesh. Give it `peers`, or run `silo-mesh reclaim` if no other server is left'

/** In which senses a starting server is new. It is worked out once, before the server writes its member cell. */
export interface StartKind {
  /** This process has created its replica, so no peer can know writes of it that are missing here. */
  readonly isNewReplica: boolean
  /** No earlier run of the replica has announced itself, so only servers that run now can have heard of it. */
  readonly isFirstRun: boolean
  /** How far the server had been admitted to the majorities of `QUORUM`. */
  readonly admission: Admission
  /** It has never finished a load, in this run or an earlier one, so it holds at most a part of the mesh's data. */
  readonly hasNeverLoaded: boolean
  /**
   * Its first load has broken off after the writes of a former replica, and before any other member's cell. Those writes came from a
   * peer, so the server only seems to be alone, and their rights may have been given away.
   */
  readonly isStranded: boolean
}

/** The member cells that the journal has. */
interface StoredMembers {
  readonly shared: Partition
  get(server: string): { readonly replica: ReplicaId; readonly admission?: Admission } | undefined
  members(): ReadonlyMap<string, unknown>
}

export function kindOfStart(
  starts: number,
  directory: StoredMembers,
  partitions: Iterable<Partition>,
): StartKind {
  const { ownReplica } = directory.shared
  const self = serverOfReplica(ownReplica.replica)
  // A replica whose first run ended before it heard a peer has no member cell, and one that crashed early may have a predecessor's.
  const stored = directory.get(self)
  const isNewReplica = starts === 1
  const isFirstRun = isNewReplica || stored === undefined
  const isStranded =
    !isNewReplica &&
    (stored === undefined || stored.replica < ownReplica.replica || stored.admission === 'loading') &&
    [...partitions].some(({ states }) =>
      states.ofServer(self).some(({ replica }) => replica !== ownReplica.replica),
    ) &&
    [...directory.members().keys()].every((member) => member === self)
  const admission = isFirstRun || isStranded ? 'loading' : (stored.admission ?? 'admitted')
  return { isNewReplica, isFirstRun, isStranded, admission, hasNeverLoaded: admission === 'loading' }
}
