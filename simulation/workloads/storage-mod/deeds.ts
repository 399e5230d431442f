import type { Stage } from './stage.js'

/**
 * What the game has asked of the mesh, from which follows what it may be told. No id is ever used for a second entity, so one
 * that is gone must stay gone.
 */
export class Deeds {
  readonly #anchorsOf = new Map<string, readonly string[]>()
  readonly #created = new Set<string>()
  readonly #condemned = new Set<string>()
  readonly #deleted = new Set<string>()
  readonly #appeared = new Set<string>()
  readonly #givenUp = new Set<string>()

  constructor(private readonly stage: Stage) {}

  /** Records a creation before it is sent. The entity goes with any of its `anchors`. */
  creating(id: string, anchors: readonly string[] = []): void {
    this.#anchorsOf.set(id, anchors)
    if (this.stage.isRecovering) this.#givenUp.add(id)
  }

  created(id: string): void {
    this.#created.add(id)
  }

  /** A feed has reported a creation. A registry adopts a refused row by itself, whenever its clash ends. */
  appeared(id: string): void {
    if (this.stage.isRecovering && !this.#appeared.has(id) && !this.#created.has(id)) this.#givenUp.add(id)
    this.#appeared.add(id)
  }

  deleting(id: string): void {
    this.#condemned.add(id)
  }

  deleted(id: string): void {
    if (!this.stage.isRecovering) this.#deleted.add(id)
  }

  /** Whether a recovery may have undone the creation. */
  isGivenUp(id: string): boolean {
    return this.#givenUp.has(id)
  }

  mayBeGone(id: string): boolean {
    return this.isGivenUp(id) || this.#condemned.has(id) || this.mayLackAnchor(id)
  }

  mayLackAnchor(id: string): boolean {
    return this.#anchorsOf.get(id)?.some((anchor) => this.mayBeGone(anchor)) === true
  }

  /** Says why a current copy of the strong keys cannot consist of these entities. */
  objectionTo(present: ReadonlySet<string>): string | undefined {
    for (const id of this.#created) if (!present.has(id) && !this.mayBeGone(id)) return `lacks ${id}`
    for (const id of this.#deleted) if (present.has(id)) return `has ${id}, which was deleted`
    return undefined
  }
}
