import type { ReplicaId } from '../../base/model/identity.js'
import type { Hello, Refusal } from './hello.js'
import {
  BLANK,
  GROUP,
  groupFeature,
  haveDiverged,
  isFromBefore,
  originIn,
  type RestoreTerms,
  restoreFeatures,
  restoresIn,
} from './restores.js'

/** The detail of a refusal as retired. It is text because released peers refuse an unknown reason. */
export const FROM_BEFORE_RESTORE =
  'the server began before the whole mesh was restored, which has retired it: start it again, and it begins as a new one. If it is new, correct its clock'
const UNDECIDED: Refusal = { reason: 'stopping', detail: 'it has yet to learn whom the restored mesh admits' }

/** What a server knows of its own past. */
export interface LineageFacts {
  /** The restores of the whole mesh that this server descends from, newest first. */
  restores(): readonly string[]
  terms(): RestoreTerms | undefined
  /** The Raft group that its data stems from, or ''. It is former if the directory has been copied or restored since. */
  group(): { readonly id: string; readonly isFormer: boolean }
  /** Whether it began this run without a write of any other server. */
  readonly isBlank: boolean
  isMember(replica: ReplicaId): boolean
}

/**
 * Keeps the servers from before a restore of the whole mesh apart from the restored ones (invariant F13). A new server
 * merges writes before it has a Raft log, and must not carry them from one side to the other. It therefore counts as a part of the
 * side that it meets first.
 */
export class Lineage {
  /** Whether this run has met a member of a Raft group that knew of no restore which this server lacks. */
  isVouchedFor = false
  /** The group of the latest linked server that had one. */
  private metGroup: string | undefined

  constructor(
    private readonly facts: LineageFacts,
    /** The features of the linked servers. */
    private readonly linked: () => readonly ReadonlySet<string>[],
  ) {}

  features(): string[] {
    const { origin } = this
    return [
      ...(origin === undefined ? [] : [origin]),
      ...(this.inherited ?? restoreFeatures(this.facts.restores())),
    ]
  }

  linkUp({ features }: Hello): void {
    const origin = originIn(features)
    // A restored backup is on neither side until the mesh has said whether it keeps that server.
    if (!origin?.startsWith(GROUP)) return
    this.metGroup = origin
    const [newest] = restoresIn(features)
    this.isVouchedFor ||= newest === undefined || restoreFeatures(this.facts.restores()).includes(newest)
  }

  /** `sent` are the features of this server's hello on the same channel. */
  refusal(hello: Hello, sent: readonly string[]): Refusal | undefined {
    const { facts, inherited, origin } = this
    if (haveDiverged(this.features(), hello.features))
      return {
        reason: 'other-restore',
        detail: 'the two servers stem from different restores of the whole mesh, and each has all items',
      }
    const theirs = originIn(hello.features)
    if (inherited && !hello.features.includes(inherited[0]!) && theirs !== BLANK) return UNDECIDED
    // This server has met another group since its hello, by which a restored mesh has judged it.
    const isOutdated = origin !== originIn(sent) && origin !== theirs
    if (isOutdated && restoresIn(hello.features).length > 0) return UNDECIDED
    const terms = facts.terms()
    if (terms && !facts.isMember(hello.replicaId) && isFromBefore(terms, facts.group().id, hello))
      return { reason: 'retired', detail: FROM_BEFORE_RESTORE }
    return undefined
  }

  private get origin(): string | undefined {
    const { id, isFormer } = this.facts.group()
    if (id !== '') return groupFeature(id, isFormer)
    return this.metGroup ?? (this.facts.isBlank ? BLANK : undefined)
  }

  /** The restores of a linked server, while this server's strong keys lack the newest of them. */
  get inherited(): string[] | undefined {
    const own = restoreFeatures(this.facts.restores())
    return this.linked()
      .map(restoresIn)
      .find(([newest]) => newest !== undefined && !own.includes(newest))
  }
}
