import { SiloMeshError } from '../../base/model/errors.js'
import type { Shortfall } from '../../base/model/shortfall.js'

/** A running total with the values of its two labels. */
export type LabelledCount = readonly [labels: readonly [string, string], count: number]

/** Its labels come from fixed lists, which bounds its size. */
class Counts {
  private readonly byFirst = new Map<string, Map<string, number>>()

  add(first: string, second: string): void {
    const counts = this.byFirst.get(first) ?? new Map<string, number>()
    this.byFirst.set(first, counts.set(second, (counts.get(second) ?? 0) + 1))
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
  readonly logins = new Counts()
  /** By taker and reason. */
  readonly shortTakes = new Counts()

  loggedIn(scope: object, { isTakeOver }: { readonly isTakeOver?: boolean | undefined }): void {
    this.logins.add(kindOf(scope), isTakeOver ? 'taken-over' : 'opened')
  }

  /** The codes of a game's own errors could be anything, so those count as one. */
  loginFailed(scope: object, error: unknown): void {
    this.logins.add(kindOf(scope), error instanceof SiloMeshError ? error.code : 'game-error')
  }

  took(shortfall: Shortfall | undefined, isMachine: boolean): void {
    if (shortfall) this.shortTakes.add(isMachine ? 'machine' : 'player', reasonOf(shortfall))
  }
}

function kindOf(scope: object): string {
  return 'player' in scope ? 'player' : 'world'
}

/** An owner has different remedies for the cases that share a reason in the API. */
function reasonOf({ loading, locked, rationed, reason }: Shortfall): string {
  if (loading) return 'loading'
  if (rationed) return 'rationed'
  return locked?.unsaved && locked.holders.length === 0 ? 'unsaved' : reason
}
