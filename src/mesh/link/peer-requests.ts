import type { Scheduler, Timer } from '../../base/ports/environment.js'
import { armLimit, type Limit } from '../../base/util/deadline.js'

export interface PeerRequest extends Limit {
  readonly server: string
  /** What the answer carries to say which request it belongs to. At most one request is open for a server and key. */
  readonly key: string | number
  readonly send: () => void
  /** Links may drop messages, so the request is sent again at this interval. By default it is sent once. */
  readonly repeatMs?: number
}

/** Matches the answers of peers to this server's requests, and gives up on those that get none. */
export class PeerRequests<Answer> {
  /** Each entry is removed by its answer or by its limit. */
  private readonly open = new Map<string, (answer?: Answer) => void>()

  constructor(private readonly scheduler: Scheduler) {}

  /** Resolves to undefined if no answer arrives within the limit. */
  ask({ key, repeatMs, send, server, ...limit }: PeerRequest): Promise<Answer | undefined> {
    const id = idOf(server, key)
    return new Promise((resolve) => {
      let repeating: Timer | undefined
      let disarm: (() => void) | undefined
      const end = (answer?: Answer) => {
        repeating?.cancel()
        disarm?.()
        if (this.open.get(id) === end) this.open.delete(id)
        resolve(answer)
      }
      const attempt = () => {
        send()
        if (repeatMs !== undefined) repeating = this.scheduler.after(repeatMs, attempt)
      }
      this.open.set(id, end)
      attempt()
      disarm = armLimit(this.scheduler, limit, () => end())
    })
  }

  isOpen(server: string, key: PeerRequest['key']): boolean {
    return this.open.has(idOf(server, key))
  }

  /** An answer that is late, or that comes from another server than the one asked, is ignored. */
  answered(server: string, key: PeerRequest['key'], answer: Answer): void {
    this.open.get(idOf(server, key))?.(answer)
  }

  /** Ends all open requests without an answer. */
  abandon(): void {
    for (const end of [...this.open.values()]) end()
  }
}

const idOf = (server: string, key: PeerRequest['key']): string => `${server} ${key}`
