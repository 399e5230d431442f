import { Heap } from '../../../base/util/heap.js'

interface Due<Task> {
  readonly atUs: number
  /** The insertion order, which breaks ties between tasks that are due at the same time. */
  readonly turn: number
  readonly task: Task
}

/** A priority queue of tasks by due time. Each task appears at most once; adding it again reschedules it. */
export class DueQueue<Task> {
  private readonly heap = new Heap<Due<Task>>(isBefore)
  /** At most one time for each transfer, removed when it has come. */
  private readonly current = new Map<Task, Due<Task>>()
  private turns = 0

  /** How many tasks wait. */
  get size(): number {
    return this.current.size
  }

  put(task: Task, atUs: number): void {
    const due = { atUs, turn: this.turns++, task }
    this.current.set(task, due)
    this.heap.push(due)
    // Stale heap entries are deleted lazily, so rebuild before they outnumber the live ones.
    if (this.heap.size > 2 * this.current.size + 16) this.rebuild()
  }

  remove(task: Task): void {
    this.current.delete(task)
  }

  atUs(task: Task): number | undefined {
    return this.current.get(task)?.atUs
  }

  /** The earliest time at which anything is due. */
  nextUs(): number | undefined {
    return this.first()?.atUs
  }

  /** Removes and returns the most overdue task, if any is due. */
  take(nowUs: number): Task | undefined {
    const first = this.first()
    if (first === undefined || first.atUs > nowUs) return undefined
    this.heap.pop()
    this.current.delete(first.task)
    return first.task
  }

  /** Returns the earliest live entry, discarding the stale entries before it. */
  private first(): Due<Task> | undefined {
    for (let first = this.heap.peek(); first !== undefined; first = this.heap.peek()) {
      if (this.current.get(first.task) === first) return first
      this.heap.pop()
    }
    return undefined
  }

  private rebuild(): void {
    this.heap.clear()
    for (const due of this.current.values()) this.heap.push(due)
  }
}

function isBefore(left: Due<unknown>, right: Due<unknown>): boolean {
  return left.atUs < right.atUs || (left.atUs === right.atUs && left.turn < right.turn)
}
