import type { ScopedOperation } from './scoped-operation.js'

/** The most distinct shapes that are remembered. When the table is full, it starts afresh. */
const MAX_SHAPES = 4_096

/**
 * Lets repeated operations share their strings and arrays. A machine moves the same item the same way hundreds of
 * thousands of times between two saves, and separate copies would dominate the memory of the undo log.
 */
export class OperationInterner {
  private readonly shapes = new Map<string, ScopedOperation>()

  /** Returns an equal operation, which shares its fields with an earlier one where possible. */
  intern(operation: ScopedOperation): ScopedOperation {
    if (operation.changes.length > 1 || operation.scopes.length > 1) return operation
    const { deposited, item, storage, withdrawn } = operation.changes[0]!
    const place = `${operation.partition}\n${operation.storage}\n${storage}`
    const key = `${operation.scopes[0]}\n${operation.by ?? ''}\n${place}\n${deposited}\n${withdrawn}\n${item}`
    const shape = this.shapes.get(key)
    if (shape === undefined) {
      if (this.shapes.size >= MAX_SHAPES) this.shapes.clear()
      this.shapes.set(key, operation)
      return operation
    }
    const { by, changes, partition, scopes } = shape
    return { ...operation, by, changes, partition, scopes, storage: shape.storage }
  }
}
