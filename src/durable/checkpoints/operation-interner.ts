import type { ScopedOperation } from './scoped-operation.js'

/** The most distinct shapes that are remembered. When the table is full, it starts afresh. */
const MAX_SHAPES = 4_096
/** An operation is compared with this many recent shapes of its item and actor. */
const SHAPES_COMPARED = 32

/**
 * Lets repeated operations share their strings and arrays. A machine moves the same item the same way hundreds of
 * thousands of times between two saves, and separate copies would dominate the memory of the undo log.
 */
export class OperationInterner {
  /**
   * By item, and then by actor. Building one key of all fields would cost as much as the rest of an operation. It is
   * cleared at 4,096 operations.
   */
  private readonly shapes = new Map<string, Map<string | undefined, ScopedOperation[]>>()
  private size = 0

  /** Returns an equal operation, which shares its fields with an earlier one where possible. */
  intern(operation: ScopedOperation): ScopedOperation {
    if (operation.changes.length > 1 || operation.scopes.length > 1) return operation
    const { item } = operation.changes[0]!
    const similar = this.shapes.get(item)?.get(operation.by)
    const shape = similar?.find((each) => hasSameShape(each, operation))
    if (shape === undefined) {
      this.remember(item, operation)
      return operation
    }
    const { by, changes, partition, scopes } = shape
    return { ...operation, by, changes, partition, scopes, storage: shape.storage }
  }

  private remember(item: string, operation: ScopedOperation): void {
    if (++this.size > MAX_SHAPES) {
      this.shapes.clear()
      this.size = 1
    }
    const byActor = this.shapes.get(item) ?? new Map<string | undefined, ScopedOperation[]>()
    const recent = byActor.get(operation.by)?.slice(0, SHAPES_COMPARED - 1) ?? []
    this.shapes.set(item, byActor.set(operation.by, [operation, ...recent]))
  }
}

function hasSameShape(left: ScopedOperation, right: ScopedOperation): boolean {
  const [one, other] = [left.changes[0]!, right.changes[0]!]
  return (
    one.deposited === other.deposited &&
    one.withdrawn === other.withdrawn &&
    one.storage === other.storage &&
    left.scopes[0] === right.scopes[0] &&
    left.partition === right.partition &&
    left.storage === right.storage
  )
}
