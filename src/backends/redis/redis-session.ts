import { BackendSchemaError } from '../../base/model/errors.js'
import {
  type BackendConnectOptions,
  type BackendSession,
  type CellPiece,
  type CellPosition,
  type CellStore,
  type CommandLog,
  type CrashLoss,
  MAX_MESSAGES_SENT,
  MAX_MESSAGES_WAITING,
  MESSAGE_LIFE_MS,
  type MessageStore,
} from '../../base/ports/backend.js'
import { runScript } from './redis-client.js'
import type { RedisLink } from './redis-connection.js'
import { explainRedis } from './redis-errors.js'
import { MAX_PUBLISHED_BYTES, newsOf, readNews } from './redis-news.js'
import {
  APPEND,
  FORGET,
  FORMAT,
  IDENTITY,
  OFFER,
  READ,
  READ_LOG,
  RECEIVE,
  type RedisScript,
  SEND,
  TRUNCATE,
} from './redis-scripts.js'

/**
 * The version of the layout of the keys. It has a key of its own instead of being part of their names, so servers that
 * predate it share the same data. Keys without a stored version have version 1.
 */
const FORMAT_VERSION = 1

export interface RedisSessionOptions extends BackendConnectOptions, RedisLink {
  readonly prefix: string
}

/**
 * The session of one server. What belongs together has one hash tag, the part in braces:
 *
 *     silo:{<cluster>}:format                            the version of this layout
 *     silo:{<cluster>}:log:commands                      index → command, of the strong keys
 *     silo:{<cluster>}:log:ends                          first and last index
 *     silo:{<cluster>/<partition>}:partition:positions   replica by its last number
 *     silo:{<cluster>/<partition>}:pieces:<replica>      spans `from-to` by their end
 *     silo:{<cluster>/<partition>}:bytes:<replica>       span → bytes
 *     silo:{<cluster>/@<server>}:mailbox:<server>        messages
 *
 * Each tag has a channel `…:news`. It wakes, and may bring a small piece. What was missed is read.
 */
export class RedisSession implements BackendSession {
  identity = ''
  private readonly heard = new Set<string>()

  constructor(private readonly options: RedisSessionOptions) {}

  get losesOnCrash(): CrashLoss {
    return this.options.losesOnCrash
  }

  async open(): Promise<void> {
    const { client, isSharded, listener, onNews, serverId } = this.options
    // Close the command connection when the listener ends, so that the next call reveals the failure.
    if (listener !== client) listener.once('end', () => client.disconnect())
    const mailbox = Buffer.from(`${this.tag(`@${serverId}`)}:news`)
    listener.on(isSharded ? 'smessageBuffer' : 'messageBuffer', (channel: Buffer, message: Buffer) => {
      const { from, piece } = readNews(message)
      if (from !== serverId) onNews(channel.equals(mailbox) ? 'messages' : piece && [piece])
    })
    await Promise.all([this.hear(this.tag()), this.hear(this.tag(`@${serverId}`))])
    // Run a script now, so that a user without the needed permissions is refused at connect time instead of
    // mid-game.
    this.identity = String(await this.run(IDENTITY, this.logKeys().slice(0, 1), []))
    await this.requireKnownFormat()
    await this.messages.receive()
  }

  /** @throws BackendSchemaError */
  private async requireKnownFormat(): Promise<void> {
    const key = `${this.tag()}:format`
    const stored = String(await this.run(FORMAT, [key], [FORMAT_VERSION]))
    if (!/^[1-9]\d*$/.test(stored))
      throw new BackendSchemaError(
        `the Redis key ${key} belongs to another program: choose a different \`prefix\``,
      )
    if (Number(stored) > FORMAT_VERSION)
      throw new BackendSchemaError(
        `the Redis keys have format version ${stored}, and this silo-mesh knows ${FORMAT_VERSION}: install a newer one on this server`,
      )
  }

  async close(): Promise<void> {
    const { client, listener } = this.options
    for (const each of new Set([client, listener])) each.disconnect()
  }

  readonly cells: CellStore = {
    positions: async (partition): Promise<CellPosition[]> => {
      const tag = this.tag(partition)
      await this.hear(tag)
      const { client } = this.options
      const found = await client.zrange(`${tag}:partition:positions`, '0', '-1', 'WITHSCORES')
      const positions: Promise<CellPosition>[] = []
      for (let at = 0; at < found.length; at += 2) {
        const replica = found[at]!
        const to = Number(found[at + 1])
        positions.push(client.zcard(`${tag}:pieces:${replica}`).then((pieces) => ({ replica, to, pieces })))
      }
      return Promise.all(positions)
    },
    read: async ({ partition, replica, after, maxBytes }): Promise<CellPiece[]> => {
      const tag = this.tag(partition)
      const keys = [`${tag}:pieces:${replica}`, `${tag}:bytes:${replica}`]
      const found = (await this.run(READ, keys, [after, maxBytes])) as Buffer[]
      const pieces: CellPiece[] = []
      for (let at = 0; at < found.length; at += 2) {
        const [from, to] = found[at]!.toString('latin1').split('-').map(Number)
        pieces.push({ partition, replica, from: from!, to: to!, bytes: found[at + 1]! })
      }
      return pieces
    },
    offer: async (pieces) => {
      const [first, ...others] = pieces
      if (first && others.length === 0 && first.bytes.length <= MAX_PUBLISHED_BYTES)
        return this.offerOne(first)
      // The calls share one connection, so Redis runs them in order.
      const taken = await Promise.all(
        pieces.map(({ partition, replica, from, to, bytes }) => {
          const tag = this.tag(partition)
          return this.run(OFFER, this.cellKeys(tag, replica), [replica, from, to, bytes])
        }),
      )
      await Promise.all(
        [...new Set(pieces.map(({ partition }) => this.tag(partition)))].map((tag) => this.wake(tag)),
      )
      return taken.every((answer) => answer === 1)
    },
    forget: async (partition, replica) => {
      await this.run(FORGET, this.cellKeys(this.tag(partition), replica), [replica])
    },
  }

  readonly keys: CommandLog = {
    read: async ({ from, maxBytes }) => {
      const found = (await this.run(READ_LOG, this.logKeys(), [this.identity, from, maxBytes])) as Buffer[]
      const [first, last, ...commands] = found
      return { first: Number(first!.toString()), last: Number(last!.toString()), commands }
    },
    append: async ({ after, commands }) => {
      const stored = (await this.run(APPEND, this.logKeys(), [this.identity, after, ...commands])) as number
      if (stored > 0) await this.wake(this.tag())
      return stored
    },
    truncate: async (before) => {
      await this.run(TRUNCATE, this.logKeys(), [this.identity, before])
    },
  }

  readonly messages: MessageStore = {
    send: async (messages) => {
      const byServer = new Map<string, Uint8Array[]>()
      for (const { to, bytes } of messages) byServer.set(to, [...(byServer.get(to) ?? []), bytes])
      await Promise.all(
        [...byServer].map(async ([server, each]) => {
          const tag = this.tag(`@${server}`)
          await this.run(SEND, [`${tag}:mailbox:${server}`], [MAX_MESSAGES_WAITING, MESSAGE_LIFE_MS, ...each])
          await this.wake(tag)
        }),
      )
    },
    receive: async () => {
      const { serverId } = this.options
      const key = `${this.tag(`@${serverId}`)}:mailbox:${serverId}`
      return (await this.run(RECEIVE, [key], [MAX_MESSAGES_SENT])) as Buffer[]
    },
  }

  /** Stored and published in one step: other servers have it as soon as Redis has. */
  private async offerOne(piece: CellPiece): Promise<boolean> {
    const { partition, replica, from, to, bytes } = piece
    const { isSharded, serverId } = this.options
    const tag = this.tag(partition)
    const news = [isSharded ? 'SPUBLISH' : 'PUBLISH', `${tag}:news`, newsOf(serverId, piece)]
    const values = [replica, from, to, bytes, ...news]
    return (await this.run(OFFER, this.cellKeys(tag, replica), values)) === 1
  }

  /** Braces in a name would end the hash tag early. */
  private tag(part?: string): string {
    const { clusterId, prefix } = this.options
    const name = part === undefined ? clusterId : `${clusterId}/${encodeURIComponent(part)}`
    return `${prefix}:{${name}}`
  }

  private cellKeys(tag: string, replica: string): string[] {
    return [`${tag}:partition:positions`, `${tag}:pieces:${replica}`, `${tag}:bytes:${replica}`]
  }

  private logKeys(): string[] {
    return [`${this.tag()}:log:ends`, `${this.tag()}:log:commands`]
  }

  private run(
    script: RedisScript,
    keys: readonly string[],
    values: readonly (string | number | Uint8Array)[],
  ): Promise<unknown> {
    return runScript(this.options.client, script, keys, values)
  }

  private async hear(tag: string): Promise<void> {
    if (this.heard.has(tag)) return
    this.heard.add(tag)
    const { isSharded, listener } = this.options
    try {
      await (isSharded ? listener.ssubscribe(`${tag}:news`) : listener.subscribe(`${tag}:news`))
    } catch (error) {
      throw explainRedis(error)
    }
  }

  private async wake(tag: string): Promise<void> {
    const { client, isSharded, serverId } = this.options
    await (isSharded ? client.spublish(`${tag}:news`, serverId) : client.publish(`${tag}:news`, serverId))
  }
}
