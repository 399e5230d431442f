import { SiloMeshError } from '../../base/model/errors.js'
import type { Shortfall } from '../../base/model/shortfall.js'

/** A running total with the values of its two labels. */
export type LabelledCount = readonly [labels: readonly [string, string], count: number]

/** The errors with which a login can be expected to fail. */
const LOGIN_ERRORS = [
  'ABORTED',
  'CHECKPOINT_FOREIGN',
  'CHECKPOINT_TOO_OLD',
  'CHECKPOINT_UNKNOWN',
  'CONFIG_INVALID',
  'CONFLICT',
  'DISK_FAILED',
  'DISK_FULL',
  'DISPOSABLE',
  'INVALID_ARGUMENT',
  'JOURNAL_FAILED',
  'NO_LASTING_SERVER',
  'NO_QUORUM',
  'NOT_LOADED',
  'NOT_RUNNING',
  'OVERLOADED',
  'SAVE_CALLBACK_FAILED',
  'SAVE_DAMAGED',
  'SAVE_IN_USE',
  'SAVE_OWNER_RETIRED',
  'SAVE_OWNER_UNAVAILABLE',
  'SAVE_STORE_FOREIGN',
  'SAVE_STORE_REPLACED',
  'SAVE_TOO_NEW',
  'SAVE_UNVERIFIABLE',
  'SAVE_WRITE_STALLED',
  'SCOPE_CLOSED',
  'SERVER_RETIRED',
  'WORLD_NOT_HOSTED',
] as const
const OUTCOMES = ['opened', 'taken-over', 'game-error', 'other-error', ...LOGIN_ERRORS] as const
const REASONS = [
  'storage-lacks',
  'inventory-full',
  'storage-full',
  'rights-unreachable',
  'session-ended',
  'move-limit',
  'loading',
  'rationed',
  'unsaved',
] as const

/** Every pair of labels starts at 0, because a rate cannot be computed from a counter that appears late. */
class Counts<First extends string, Second extends string> {
  private readonly byFirst: ReadonlyMap<First, Map<Second, number>>

  constructor(firsts: readonly First[], seconds: readonly Second[]) {
    this.byFirst = new Map(firsts.map((first) => [first, new Map(seconds.map((second) => [second, 0]))]))
  }

  add(first: First, second: Second): void {
    const counts = this.byFirst.get(first)!
    counts.set(second, counts.get(second)! + 1)
  }

  list(): LabelledCount[] {
    return [...this.byFirst].flatMap(([first, counts]) =>
      [...counts].map(([second, count]): LabelledCount => [[first, second], count]),
    )
  }
}

/** Counts what players notice of a server since its start, for the metrics. */
export class PlayerCounts {
  /** By the kind of save and the outcome. */
  readonly logins = new Counts(['player', 'world'], OUTCOMES)
  /** By taker and reason. */
  readonly shortTakes = new Counts(['player', 'machine'], REASONS)

  loggedIn(scope: object, { isTakeOver }: { readonly isTakeOver?: boolean | undefined }): void {
    this.logins.add(kindOf(scope), isTakeOver ? 'taken-over' : 'opened')
  }

  loginFailed(scope: object, error: unknown): void {
    this.logins.add(kindOf(scope), outcomeOf(error))
  }

  took(shortfall: Shortfall | undefined, isMachine: boolean): void {
    if (shortfall) this.shortTakes.add(isMachine ? 'machine' : 'player', reasonOf(shortfall))
  }
}

/** The codes of a game's own errors could be anything, so those count as one. */
function outcomeOf(error: unknown): (typeof OUTCOMES)[number] {
  if (!(error instanceof SiloMeshError)) return 'game-error'
  return LOGIN_ERRORS.find((code) => code === error.code) ?? 'other-error'
}

function kindOf(scope: object): 'player' | 'world' {
  return 'player' in scope ? 'player' : 'world'
}

/** An owner has different remedies for the cases that share a reason in the API. */
function reasonOf({ loading, locked, rationed, reason }: Shortfall): (typeof REASONS)[number] {
  if (loading) return 'loading'
  if (rationed) return 'rationed'
  return locked?.unsaved && locked.holders.length === 0 ? 'unsaved' : reason
}
