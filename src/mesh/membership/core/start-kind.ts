import type { Admission } from '../../gossip/core/quorum.js'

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
}

/** `stored` is the server's own member cell. A replica whose first run ended before it heard a peer has none. */
export function kindOfStart(
  starts: number,
  stored: { readonly admission?: Admission } | undefined,
): StartKind {
  const isNewReplica = starts === 1
  const isFirstRun = isNewReplica || stored === undefined
  const admission = isFirstRun ? 'loading' : (stored.admission ?? 'admitted')
  return { isNewReplica, isFirstRun, admission, hasNeverLoaded: admission === 'loading' }
}
