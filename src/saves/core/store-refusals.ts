/**
 * Refuses the stores of saves that are on the wrong side of a restore. Each store has a random *identity*. A restore
 * keeps its first half, the *lineage*, and renews the second. A *rehearsal* is a trial restore apart from the live
 * mesh.
 */

import { isReplaced, lineageOf } from '../../base/model/store-identity.js'
import type { SaveKind, StoreLabel, StoreUse } from './store-uses.js'

/** Why a server loads nothing from a store, and what its operator can do. */
export interface StoreRefusal {
  readonly message: string
  readonly remedy: string
}

export interface StoreMemory {
  /** The identities that this mesh's restores have given. */
  readonly restored: readonly string[]
  /** The uses that the mesh has recorded. Those of servers that have left count too, since they show which store is the mesh's. */
  readonly recorded: readonly StoreUse[]
  /** This server's records that the mesh has yet to get. */
  readonly unwritten: readonly StoreUse[]
  readonly isRehearsal: boolean
}

export const REMEDY_OF_UNREACHED_DATABASE =
  'Start or create the database, which needs no restart of this server. If `saves` or SILO_MESH_SAVES is wrong, correct it and restart; # / ? in a password are written as %23 %2F %3F, and % as %25. If the URL asks for TLS, the database has to offer it. If the certificate is not trusted, name its authority in the URL (docs/guide/save-stores.md).'

export const REMEDY_OF_REHEARSAL =
  'Point this rehearsal at the saves that were restored for it, and never at those of the live game.'

export const REMEDY_OF_UNIDENTIFIED =
  'Create its table that ends in _silo_store, and grant SELECT, INSERT and DELETE on it. A folder must be writable and allow hard links (docs/guide/save-stores.md).'

/**
 * Returns a warning for a table or folder without an identity. Other stores cannot have one, and only `place`
 * distinguishes them.
 */
export function describeUnidentified({ identity, place }: StoreLabel): string | undefined {
  if (identity !== undefined || !/^the (table|folder) /.test(place)) return undefined
  return `${place} has no identity, so a server or a backup that uses another store goes unnoticed`
}

/**
 * A mesh and its saves must be on the same side of every restore, or the moves in between are doubled or lost. `labels` has the
 * store of a session, after the one from which its save moves there, if any.
 */
export function refusalAfterRestore(
  holds: SaveKind,
  labels: readonly StoreLabel[],
  { isRehearsal, recorded, restored, unwritten }: StoreMemory,
): StoreRefusal | undefined {
  const refusal = (place: string, reason: string, remedy: string): StoreRefusal => ({
    message: `this server loads no ${holds === 'player' ? 'players' : 'chunks'} from ${place}, because ${reason}`,
    remedy: isRehearsal ? REMEDY_OF_REHEARSAL : remedy,
  })
  for (const { identity, place } of labels) {
    if (identity === undefined) continue
    const onPurpose = `If all servers are meant to use this store instead, run \`silo-mesh saves use-store ${identity}\`.`
    if (isReplaced(identity, restored))
      return refusal(
        place,
        'the restore of a backup has put another store in its place, and its saves would double items',
        `Point this server at the restored saves. ${onPurpose}`,
      )
    // A mesh without a Raft group records nothing, and a server then knows only the stores of its own process.
    if (isOfOtherRestore(identity, restored, recorded.length > 0 ? recorded : unwritten))
      return refusal(
        place,
        'that store was restored for a rehearsal or for another mesh, and this server has moves from after its backup',
        `If the whole mesh was restored, start this server with an empty data directory. Otherwise point it at its own saves. ${onPurpose}`,
      )
  }
  const uses = [...recorded, ...unwritten]
  const ofKind = uses.filter((use) => use.holds === holds)
  const unopened = findUnopened(ofKind)
  const isExpected = ({ identity }: StoreLabel) => {
    if (identity === undefined || ofKind.some((use) => use.identity === identity)) return true
    // A game may give each match or guild a new store for its chunks, and never open an old one again.
    return restored.includes(identity) ? uses.every((use) => use.identity !== identity) : holds === 'world'
  }
  const own = labels.at(-1)
  if (own === undefined || unopened === undefined || labels.some(isExpected)) return undefined
  return refusal(
    own.place,
    'the mesh has never kept them there, and no server has opened the store that the restore has brought back for them',
    `Point this server at the restored saves, and check the order of --saves. If they are no longer needed, run \`silo-mesh saves forget-store ${unopened.identity}\`.`,
  )
}

/**
 * Finds a restored store that no server has opened, among `uses` of one kind. A restore leaves a record without a
 * process for each store.
 */
export function findUnopened(uses: readonly StoreUse[]): StoreUse | undefined {
  return uses.find(({ identity }) => !uses.some((use) => use.identity === identity && use.process))
}

/**
 * Whether another mesh's restore has made this store: its lineage is known here, but neither a use nor a restore has
 * its identity.
 */
export function isOfOtherRestore(
  identity: string,
  restored: readonly string[],
  recorded: readonly StoreUse[],
): boolean {
  const related = recorded.filter((use) => lineageOf(use.identity ?? '') === lineageOf(identity))
  return (
    !restored.includes(identity) && related.length > 0 && related.every((use) => use.identity !== identity)
  )
}
