import type { LogAppend, LogPage, LogQuery } from '../../base/ports/backend.js'

/** The log of one cluster. */
export class MemoryLog {
  #commands: Uint8Array[] = []
  #last = 0

  /** Returns an independent copy of the current contents. */
  copy(): MemoryLog {
    const copy = new MemoryLog()
    copy.#commands = [...this.#commands]
    copy.#last = this.#last
    return copy
  }

  get #first(): number {
    return this.#last - this.#commands.length + 1
  }

  read({ from, maxBytes }: LogQuery): LogPage {
    const commands: Uint8Array[] = []
    let bytes = 0
    for (let index = from; index >= this.#first && index <= this.#last && bytes < maxBytes; index++) {
      const command = this.#commands[index - this.#first]!
      commands.push(command)
      bytes += command.length
    }
    return { first: this.#first, last: this.#last, commands }
  }

  append({ after, commands }: LogAppend): number {
    if (this.#last > 0 && after !== this.#last) return 0
    this.#commands.push(...commands)
    this.#last = after + commands.length
    return commands.length
  }

  truncate(before: number): void {
    this.#commands = this.#commands.slice(Math.max(0, before - this.#first))
  }
}
