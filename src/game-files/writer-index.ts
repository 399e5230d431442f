import { MAX_SERVER_ID_LENGTH } from '../base/model/identity.js'
import type { SetStateOptions, SyncProvider } from '../base/model/sync-provider.js'
import { contentHash } from '../base/util/content-hash.js'

const DEPTH = 4
const DIGITS = [...'0123456789abcdef']
const PRESENT = Uint8Array.of(1)

/**
 * A set of server ids that survives concurrent additions, built from values that only support get and last-writer-wins
 * set. It is a trie over the first digits of each id's hash. An inner node only says that it exists, so concurrent
 * writers agree on it, and a leaf holds the id. Two ids collide with a chance of 1 in 65,536.
 */
export class WriterIndex {
  constructor(
    private readonly provider: Pick<SyncProvider, 'getState' | 'setState'>,
    private readonly root: string,
  ) {}

  /** Adds a server, or renews the time to live of its path. It waits for no other server. */
  async add(serverId: string, timeToLiveMs: number): Promise<void> {
    const options = { timeToLiveMs, level: 'EVENTUAL' } as const
    const hash = contentHash(serverId)
    const inner = Array.from({ length: DEPTH - 1 }, (_, level) =>
      this.provider.setState(`${this.root}/${hash.slice(0, level + 1)}`, PRESENT, options),
    )
    await Promise.all([...inner, this.writeLeaf(serverId, options)])
  }

  writeLeaf(serverId: string, options: SetStateOptions): Promise<void> {
    const key = `${this.root}/${contentHash(serverId).slice(0, DEPTH)}`
    return this.provider.setState(key, new TextEncoder().encode(serverId), options)
  }

  async list(path = ''): Promise<string[]> {
    const found: string[] = []
    for (const child of DIGITS.map((digit) => path + digit)) {
      const value = await this.provider.getState(`${this.root}/${child}`, { level: 'LOCAL' })
      if (value === undefined) continue
      if (child.length < DEPTH) found.push(...(await this.list(child)))
      else if (value.length <= MAX_SERVER_ID_LENGTH) found.push(Buffer.from(value).toString())
    }
    return found
  }
}
