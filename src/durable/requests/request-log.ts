import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { JournalledRequest, type RequestJournal } from './journalled-request.js'
import { encodePart, partFromTuple, type RequestId, type RequestPart } from './request-part.js'

/** The most game API clients whose last request a server remembers. The one that has been silent longest is forgotten. */
export const MAX_REQUEST_CLIENTS = 64

/**
 * The last request of each client of the game API, with the outcomes of its writes. A client sends its next request only
 * after it has the answer to the previous one, so nothing older is needed to make a repeat take effect once.
 */
export class RequestLog {
  /**
   * What the journal holds, which is all that a snapshot may contain. A client's next request replaces its row, and beyond
   * `MAX_REQUEST_CLIENTS` the client that has been silent longest goes.
   */
  private readonly journalled = new Map<string, RequestPart[]>()
  /** The requests of this run, which may be ahead of the journal. They are bounded like `journalled`. */
  private readonly live = new Map<string, JournalledRequest>()

  constructor(private readonly journal: RequestJournal) {}

  /** The id of a client's last request, or undefined for a client that is not known. */
  last(client: string): RequestId | undefined {
    return (this.live.get(client) ?? this.journalled.get(client)?.[0])?.id
  }

  /** Begins a client's next request, or resumes its last one. The caller has compared `id` with `last`. */
  open(id: RequestId): JournalledRequest {
    let request = this.live.get(id.client)
    if (request?.id.sequence !== id.sequence) {
      const parts = this.journalled.get(id.client)?.filter((part) => part.id.sequence === id.sequence) ?? []
      request = new JournalledRequest(id, parts, this.journal, (part) => this.keep(part))
    }
    setNewest(this.live, id.client, request)
    return request
  }

  /** Replays a journal record. Returns false if the record is not about requests. */
  replay(type: number, tuple: WireTuple): boolean {
    if (type !== MessageType.requestPart) return false
    this.keep(partFromTuple(tuple))
    return true
  }

  /** The journalled state as records for a snapshot. The state is captured by the call and encoded lazily. */
  records(): Iterable<Uint8Array> {
    const parts = [...this.journalled.values()].flat()
    return (function* () {
      for (const part of parts) yield encodePart(part)
    })()
  }

  private keep(part: RequestPart): void {
    const { client, sequence } = part.id
    const before = this.journalled.get(client) ?? []
    const known = before[0]?.id.sequence ?? 0
    // Each partition has its own queue, so a part of an abandoned request can follow those of the next one.
    if (sequence < known) return
    const parts = sequence === known ? before : []
    parts.push(part)
    setNewest(this.journalled, client, parts)
  }
}

function setNewest<Value>(clients: Map<string, Value>, client: string, value: Value): void {
  clients.delete(client)
  clients.set(client, value)
  if (clients.size > MAX_REQUEST_CLIENTS) clients.delete(clients.keys().next().value!)
}
