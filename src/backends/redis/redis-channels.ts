import type { BackendConnectOptions, CellPiece } from '../../base/ports/backend.js'
import { monotonicMs } from '../real-time.js'
import type { RedisLink } from './redis-connection.js'
import { explainRedis } from './redis-errors.js'
import { newsOf, readNews } from './redis-news.js'

/** How long after the last sign of a server of version 0.1 its channels are still served. */
const OLDER_SERVER_MS = 60_000
/** Ends a wake-up that a current server repeats on a shared channel. Older servers never send it. */
const REPEATED = '\n'

export interface RedisChannelsOptions extends BackendConnectOptions, RedisLink {
  readonly database: number
  /** The hash tag of this server's mailbox. */
  readonly mailbox: string
}

/**
 * Wakes servers through one channel for each hash tag. Redis shares channels among its databases, so their names end
 * in the number of the database.
 *
 * Version 0.1 uses names without it. A message there may come from any database, so it counts only as a wake-up, and
 * wake-ups are repeated there only while such a server is heard.
 */
export class RedisChannels {
  /** The channels that this session listens to, one for each partition. */
  private readonly heard = new Set<string>()
  private olderServerMs = Number.NEGATIVE_INFINITY

  constructor(private readonly options: RedisChannelsOptions) {
    const { isSharded, listener } = options
    listener.on(isSharded ? 'smessageBuffer' : 'messageBuffer', (channel: Buffer, message: Buffer) =>
      this.arrived(channel.toString(), message),
    )
  }

  async hear(tag: string): Promise<void> {
    if (this.heard.has(tag)) return
    this.heard.add(tag)
    const { isSharded, listener } = this.options
    const channels = [this.channel(tag), sharedChannel(tag)]
    try {
      await (isSharded ? listener.ssubscribe(...channels) : listener.subscribe(...channels))
    } catch (error) {
      throw explainRedis(error)
    }
  }

  async wake(tag: string): Promise<void> {
    await Promise.all([this.publish(this.channel(tag), this.options.serverId), this.wakeOlder(tag)])
  }

  async wakeOlder(tag: string): Promise<void> {
    if (monotonicMs() - this.olderServerMs > OLDER_SERVER_MS) return
    await this.publish(sharedChannel(tag), this.options.serverId + REPEATED)
  }

  /** The arguments with which a script publishes a piece: the command, the channel, and what precedes the bytes. */
  carrying(tag: string, piece: CellPiece): string[] {
    const { isSharded, serverId } = this.options
    return [isSharded ? 'SPUBLISH' : 'PUBLISH', this.channel(tag), newsOf(serverId, piece)]
  }

  private arrived(channel: string, message: Buffer): void {
    const { mailbox, onNews, serverId } = this.options
    const { from, piece } = readNews(message)
    if (from === serverId || from.endsWith(REPEATED)) return
    const isShared = channel.endsWith(':news')
    if (isShared) this.olderServerMs = monotonicMs()
    if (channel.startsWith(mailbox)) onNews('messages')
    else onNews(piece && !isShared ? [piece] : undefined)
  }

  private publish(channel: string, message: string): Promise<unknown> {
    const { client, isSharded } = this.options
    return isSharded ? client.spublish(channel, message) : client.publish(channel, message)
  }

  private channel(tag: string): string {
    return `${tag}:news:${this.options.database}`
  }
}

function sharedChannel(tag: string): string {
  return `${tag}:news`
}
