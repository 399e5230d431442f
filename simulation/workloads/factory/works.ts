import type { MemoryTable } from '../../../src/save-stores/memory-saves.js'
import type { Books } from './books.js'
import type { Plan } from './plan.js'

/** What the games of all servers share, and what outlives their processes. */
export interface Works {
  readonly plan: Plan
  readonly books: Books
  /** The stores of saves, by name. */
  readonly tables: Map<string, MemoryTable>
  /** The server whose machines cannot get rid of their products, and so use nothing. */
  blocked: number | undefined
  /** Once this is set, farms and machines stand still, and the games close their sessions. */
  isClosing: boolean
}
