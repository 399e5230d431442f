import type { SyncProvider } from '../../src/base/model/sync-provider.js'

interface Write {
  readonly key: string
  readonly value: Uint8Array | undefined
  readonly time: number
  readonly writer: string
  /** Its position in the writer's log. */
  readonly index: number
}

/** Shared values as a mesh has them: the last writer wins, and each server's writes arrive elsewhere in their order. */
export class Registers {
  private readonly logs = new Map<string, Write[]>()
  private readonly byKey = new Map<string, Write[]>()
  private readonly arrived = new Map<string, Map<string, number>>()
  private time = 0
  /** No server answers to a quorum. */
  isSplit = false

  provider(server: string): Pick<SyncProvider, 'getState' | 'setState'> {
    this.logs.set(server, this.logs.get(server) ?? [])
    this.arrived.set(server, this.arrived.get(server) ?? new Map())
    return {
      getState: async (key, options) => {
        if (options?.level === 'QUORUM' && this.isSplit) throw new Error('no quorum')
        return this.get(server, key)
      },
      setState: async (key, value) => {
        const log = this.logs.get(server)!
        const write = { key, value, time: ++this.time, writer: server, index: log.length }
        log.push(write)
        this.byKey.set(key, [...(this.byKey.get(key) ?? []), write])
      },
    }
  }

  /** Some more writes of one server reach another one. */
  deliver(from: string, to: string, count = Number.POSITIVE_INFINITY): void {
    const seen = this.arrived.get(to)!
    seen.set(from, Math.min(this.logs.get(from)!.length, (seen.get(from) ?? 0) + count))
  }

  deliverAll(): void {
    for (const from of this.logs.keys()) for (const to of this.logs.keys()) this.deliver(from, to)
  }

  /** Values that a server holds. */
  size(server: string): number {
    const keys = new Set([...this.logs.values()].flat().map(({ key }) => key))
    return [...keys].filter((key) => this.get(server, key) !== undefined).length
  }

  private get(server: string, key: string): Uint8Array | undefined {
    const arrived = this.arrived.get(server)!
    const isHere = ({ writer, index }: Write) => writer === server || index < (arrived.get(writer) ?? 0)
    return this.byKey.get(key)?.findLast(isHere)?.value
  }
}
