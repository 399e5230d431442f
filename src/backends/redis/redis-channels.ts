import type { BackendConnectOptions, CellPiece } from '../../base/ports/backend.js'
import type { RedisLink } from './redis-connection.js'
import { explainRedis } from './redis-errors.js'
import { newsOf, readNews } from './redis-news.js'

export interface RedisChannelsOptions extends BackendConnectOptions, RedisLink {
  readonly database: number
  /** The hash tag of this server's mailbox. */
  readonly mailbox: string
}

/**
 * Wakes servers through one channel for each hash tag. Redis shares channels among its databases, so their names end
 * in the number of the database.
 */
export class RedisChannels {
  /** The channels that this session listens to, one for each partition. */
  private readonly heard = new Set<string>()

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
    const channel = this.channel(tag)
    try {
      await (isSharded ? listener.ssubscribe(channel) : listener.subscribe(channel))
    } catch (error) {
      throw explainRedis(error)
    }
  }

  async wake(tag: string): Promise<void> {
    const { client, isSharded, serverId } = this.options
    const channel = this.channel(tag)
    await (isSharded ? client.spublish(channel, serverId) : client.publish(channel, serverId))
  }

  /** The arguments with which a script publishes a piece: the command, the channel, and what precedes the bytes. */
  carrying(tag: string, piece: CellPiece): string[] {
    const { isSharded, serverId } = this.options
    return [isSharded ? 'SPUBLISH' : 'PUBLISH', this.channel(tag), newsOf(serverId, piece)]
  }

  private arrived(channel: string, message: Buffer): void {
    const { mailbox, onNews, serverId } = this.options
    const { from, piece } = readNews(message)
    if (from === serverId) return
    if (channel.startsWith(mailbox)) onNews('messages')
    else onNews(piece && [piece])
  }

  private channel(tag: string): string {
    return `${tag}:news:${this.options.database}`
  }
}
