/**
 * Decides whether a session may use its stores. A store has a random *identity*, which its dumps have too. A restore
 * renews only the second half, and the first is its *lineage*. `judgeLoad` asks for one fact or action at a time, and
 * is called again with the outcome.
 *
 * 1. A mesh and its saves must be on the same side of every restore.
 * 2. A server whose store has proved to differ from that of a server that started earlier admits nobody.
 * 3. With `onlyMeshStore`, a mesh has one store for its players and one for its chunks. The first login chooses it in
 *   the strong keys, and then writes the mesh's name into it. A store that has a name and is not chosen therefore
 *   belongs to another mesh, even if that has the same name, as a staging network or a mesh before its wipe may.
 * 4. An operator's choice stands whatever name the store has, but only for the store with its *seal*, a token that the
 *   choice has written into it, and not for that store's original.
 * 5. Saves that are carried over from the store of another mesh leave its storages behind, so that needs an operator's
 *   consent.
 *
 * A store without an identity cannot be told from any other, and is admitted.
 */
import { lineageOf } from '../../base/model/store-identity.js'
import {
  REMEDY_OF_REHEARSAL,
  refusalAfterRestore,
  type StoreMemory,
  type StoreRefusal,
} from './store-refusals.js'
import type { KnownStore, OpenedStore, SaveKind, StoreLabel } from './store-uses.js'

export interface Load {
  readonly holds: SaveKind
  /** The store of the session comes last, after the one from which its save moves there, if any. */
  readonly labels: readonly OpenedStore[]
  readonly onlyMeshStore?: boolean | undefined
}

/** Another server cannot see what this one has written to a store of the same identity. */
export interface Disagreement extends StoreLabel {
  readonly server: string
}

export interface StoreChoice {
  readonly identity: string
  readonly revision: number
  /** Absent from the choice of a first login, and from those of version 0.7.0. */
  readonly seal?: string | undefined
}

/** What a server knows without asking anybody. */
export interface LocalFacts extends StoreMemory {
  readonly clusterId: string
  readonly serverId: string
  /** Whether the server has the strong keys, or is about to found them. */
  readonly hasGroup: boolean
  /** Whether the server has never been part of its mesh before this start. */
  readonly isNew: boolean
  readonly choice: StoreChoice | undefined
  /** The choice for the other kind of saves, since players and chunks may share a store. */
  readonly otherChoice?: StoreChoice | undefined
  /** The store in which this process has found the name of a mesh, and the seal with which it did. */
  readonly claimed: StoreChoice | undefined
  readonly disagreement: Disagreement | undefined
  /** Whether an operator has allowed saves to be carried over from that store. */
  isAllowedFormer(identity: string): boolean
  present(): readonly KnownStore[]
}

/** The outcomes of the steps so far. */
export interface StepResults {
  /** The name of the mesh in the store, or null if it has none. */
  readonly mesh?: string | null
  readonly hasMajority?: boolean
  readonly former?: { readonly identity: string; readonly mesh: string | undefined }
  readonly seal?: { readonly token: string; readonly isLacking: boolean }
  /** The revision of the choice, if this very load has made it. */
  readonly ownRevision?: number | undefined
  /** The name in the store after this mesh has tried to write its own. */
  readonly claimant?: string
}

export type Step =
  | 'read-former'
  | 'read-mesh'
  | 'ask-majority'
  | 'choose'
  | 'find-seal'
  | 'claim'
  | 'withdraw'

export type Verdict =
  | { readonly kind: 'admit' | 'admit-claimed' | 'needs-majority' }
  | { readonly kind: 'replaced' | 'copy' | 'foreign'; readonly refusal: StoreRefusal }

type Identified = OpenedStore & { readonly identity: string }

export function judgeLoad(load: Load, known: LocalFacts, results: StepResults = {}): Verdict | Step {
  const { holds, labels, onlyMeshStore } = load
  const { disagreement } = known
  const ofRestore = refusalAfterRestore(holds, labels, known)
  if (ofRestore) return { kind: 'replaced', refusal: ofRestore }
  if (disagreement && (onlyMeshStore || labels.some(({ identity }) => identity === disagreement.identity)))
    return { kind: 'copy', refusal: refusalOfCopy(disagreement) }
  const store = labels.at(-1)
  if (!onlyMeshStore || !known.hasGroup) return { kind: 'admit' }
  // The former store is checked first, so that a mesh which was begun by mistake does not write its name into the new one.
  const ofFormer = refusalOfFormer(labels.at(-2), known, results)
  if (ofFormer === 'read-former') return ofFormer
  if (ofFormer) return { kind: 'foreign', refusal: ofFormer }
  return isIdentified(store) ? judgeChoice(holds, store, known, results) : { kind: 'admit' }
}

function refusalOfFormer(
  former: OpenedStore | undefined,
  known: LocalFacts,
  results: StepResults,
): StoreRefusal | 'read-former' | undefined {
  if (!isIdentified(former) || isChosen(former.identity, known) || known.isAllowedFormer(former.identity))
    return undefined
  const { identity, place } = former
  if (results.former?.identity !== identity) return 'read-former'
  const { mesh } = results.former
  if (
    mesh === undefined ||
    (mesh === known.clusterId && known.recorded.some((use) => use.identity === identity))
  )
    return undefined
  return {
    message: `\`from\` names ${place}, which belongs to ${describeMesh(mesh, known.clusterId)}, so its saves come without their vaults and other storages`,
    remedy: known.isRehearsal
      ? REMEDY_OF_REHEARSAL
      : `To keep the storages, let that mesh grow instead of founding a new one (docs/guide/save-stores.md). To take only the saves, stop that mesh for good, and run \`silo-mesh saves use-store ${identity} --as-former\`.`,
  }
}

function judgeChoice(
  holds: SaveKind,
  store: Identified,
  known: LocalFacts,
  results: StepResults,
): Verdict | Step {
  const { choice, claimed, clusterId } = known
  const refuse = (reason: string): Verdict => ({
    kind: 'foreign',
    refusal: refusalOfForeign(holds, store, reason, known, results),
  })

  if (!isChosen(store.identity, known)) {
    // The name is read first, so that a peer which has just written it has its choice in the strong keys.
    if (results.mesh === undefined) return 'read-mesh'
    if (results.hasMajority === undefined) return 'ask-majority'
    if (!results.hasMajority && known.isNew) return { kind: 'needs-majority' }
    // Without a majority, a server that was in the mesh before assumes that a store with its mesh's name is the right one.
    const mesh = !results.hasMajority && results.mesh === clusterId ? null : results.mesh
    const reason = whyNotChoose(holds, store, mesh, known)
    if (reason !== undefined) return refuse(reason)
    return results.hasMajority ? 'choose' : { kind: 'admit' }
  }

  if (claimed?.identity === store.identity && claimed.seal === choice?.seal) return { kind: 'admit' }
  if (choice?.seal !== undefined && choice.identity === store.identity) {
    if (results.seal?.token !== choice.seal) return 'find-seal'
    if (results.seal.isLacking)
      return refuse(
        'its mesh was admitted to another copy of that store. This one may be the original, or a newer copy of it',
      )
  }
  if (results.claimant === undefined) return 'claim'
  // The choice is withdrawn if another mesh has written its name into the fresh store first.
  return results.claimant !== clusterId && results.ownRevision === choice?.revision
    ? 'withdraw'
    : { kind: 'admit-claimed' }
}

export function refusalOfCopy({ place, server }: Disagreement): StoreRefusal {
  return {
    message: `this server admits nobody, because ${server} does not see what it writes to ${place}, or the other way round, so one of the two uses a copy`,
    remedy: `Give both servers the same database or folder, and restart the one that you have corrected. This server keeps checking. Restart it unchanged only if its store is the right one: while ${server} is off, it then admits players unchecked, and a copy would double their items.`,
  }
}

function refusalOfForeign(
  holds: SaveKind,
  { identity, place }: Identified,
  reason: string,
  known: LocalFacts,
  { mesh }: StepResults,
): StoreRefusal {
  const what = holds === 'player' ? 'players' : 'chunks'
  // A founder without peers founds a second mesh on an empty directory, and `use-store` would keep the two apart.
  const mayBeLost = mesh === known.clusterId && known.choice === undefined
  const firstStep = mayBeLost
    ? `If this server has lost its data directory while others of its mesh still run, it must rejoin them: stop it, empty its directory again, give it their addresses as \`peers\`, and start it. Otherwise correct where it keeps its saves.`
    : 'Correct where it keeps its saves.'
  return {
    message: `this server loads no ${what} from ${place}, because ${reason}`,
    remedy: known.isRehearsal
      ? REMEDY_OF_REHEARSAL
      : `${firstStep} If each server is to have ${what} of its own, as among friends who host at home, give all of them \`session: { onlyMeshStore: false }\`, and ids that name their server (docs/operations/running.md). ` +
        `To move the whole mesh to this store, which locks out every server that uses another, make sure that no other mesh uses it any more, and run \`silo-mesh saves use-store ${identity} --for ${what}\`.`,
  }
}

function isIdentified(store: OpenedStore | undefined): store is Identified {
  return store?.identity !== undefined
}

/** Whether this is the chosen store, or the copy with which a restore of this mesh has replaced it. */
function isChosen(identity: string, { choice, restored }: LocalFacts): boolean {
  if (choice === undefined || lineageOf(choice.identity) !== lineageOf(identity)) return false
  return choice.identity === identity || restored.includes(identity)
}

function whyNotChoose(
  holds: SaveKind,
  store: Identified,
  mesh: string | null,
  known: LocalFacts,
): string | undefined {
  const { choice, clusterId } = known
  const others = known.present().filter((each) => each.identity && each.holds.includes(holds))
  if (choice !== undefined) {
    const place = others.find(({ id }) => id === choice.identity)?.place ?? 'another store'
    const kept =
      place === store.place
        ? `its mesh keeps them in another store of that name (${choice.identity}), so this one was deleted and made anew, or is on another host`
        : `its mesh keeps them in ${place} (${choice.identity})`
    if (mesh === null) return kept
    return mesh === clusterId
      ? `that store belongs to another mesh of the same name, or is a former one of this mesh, and ${kept}`
      : `that store belongs to the mesh ${mesh}, and ${kept}`
  }
  const isOwn = mesh === clusterId && isChosen(store.identity, { ...known, choice: known.otherChoice })
  if (mesh !== null && !isOwn) return `that store belongs to ${describeMesh(mesh, clusterId)}`
  // Servers of 0.10.0 that were assembled by hand choose nothing, but the mesh knows their stores.
  const [first] = others
  if (!first || store.hasFormer || others.some(({ id }) => id === store.identity)) return undefined
  return `${first.servers.join(', ')} ${first.servers.length > 1 ? 'keep' : 'keeps'} them in ${first.place} (${first.id})`
}

function describeMesh(mesh: string, clusterId: string): string {
  return mesh === clusterId
    ? 'another mesh of the same name, or to this one before its data directories were emptied'
    : `the mesh ${mesh}`
}
