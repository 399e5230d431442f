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
import { RedisChannels } from './redis-channels.js'
import { runScript } from './redis-client.js'
import type { RedisLink } from './redis-connection.js'
import { MAX_PUBLISHED_BYTES } from './redis-news.js'
import {
  APPEND,
  FORGET,
  FORMAT,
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
  readonly database: number
  readonly warnings: readonly string[]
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
 * Each tag has a channel `…:news:<database>`. It wakes, and may bring a small piece. What was missed is read.
 */
export class RedisSession implements BackendSession {
  readonly identity?: string
  readonly warnings: readonly string[]
  private readonly channels: RedisChannels

  constructor(private readonly options: RedisSessionOptions) {
    if (options.identity !== undefined) this.identity = options.identity
    this.warnings = options.warnings
    this.channels = new RedisChannels({ ...options, mailbox: this.tag(`@${options.serverId}`) })
  }

  get losesOnCrash(): CrashLoss {
    return this.options.losesOnCrash
  }

  async open(): Promise<void> {
    const { client, listener, serverId } = this.options
    // Close the command connection when the listener ends, so that the next call reveals the failure.
    if (listener !== client) listener.once('end', () => client.disconnect())
    await Promise.all([this.channels.hear(this.tag()), this.channels.hear(this.tag(`@${serverId}`))])
    // Run a script now, so that a user without the needed permissions is refused at connect time instead of
    // mid-game.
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
      await this.channels.hear(tag)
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
        [...new Set(pieces.map(({ partition }) => this.tag(partition)))].map((tag) =>
          this.channels.wake(tag),
        ),
      )
      return taken.every((answer) => answer === 1)
    },
    forget: async (partition, replica) => {
      await this.run(FORGET, this.cellKeys(this.tag(partition), replica), [replica])
    },
  }

  readonly keys: CommandLog = {
    read: async ({ from, maxBytes }) => {
      const found = (await this.runOnLog(READ_LOG, [from, maxBytes])) as Buffer[]
      const [first, last, ...commands] = found
      return { first: Number(first!.toString()), last: Number(last!.toString()), commands }
    },
    append: async ({ after, commands }) => {
      const stored = (await this.runOnLog(APPEND, [after, ...commands])) as number
      if (stored > 0) await this.channels.wake(this.tag())
      return stored
    },
    truncate: async (before) => {
      await this.runOnLog(TRUNCATE, [before])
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
          await this.channels.wake(tag)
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
    const tag = this.tag(partition)
    const values = [replica, from, to, bytes, ...this.channels.carrying(tag, piece)]
    return (await this.run(OFFER, this.cellKeys(tag, replica), values)) === 1
  }

  private tag(part?: string): string {
    return tagOf(this.options.prefix, this.options.clusterId, part)
  }

  private cellKeys(tag: string, replica: string): string[] {
    return [`${tag}:partition:positions`, `${tag}:pieces:${replica}`, `${tag}:bytes:${replica}`]
  }

  private runOnLog(script: RedisScript, values: readonly (number | Uint8Array)[]): Promise<unknown> {
    const keys = [`${this.tag()}:log:ends`, `${this.tag()}:log:commands`]
    return runScript(this.options.logClient, script, keys, values)
  }

  private run(
    script: RedisScript,
    keys: readonly string[],
    values: readonly (string | number | Uint8Array)[],
  ): Promise<unknown> {
    return runScript(this.options.client, script, keys, values)
  }
}

/** Braces in a name would end the hash tag early. */
function tagOf(prefix: string, clusterId: string, part?: string): string {
  return `${prefix}:{${part === undefined ? clusterId : `${clusterId}/${encodeURIComponent(part)}`}}`
}

/** A mesh that has stored anything has one of these keys. The first one belongs to the log. */
export function keysOfData(prefix: string, clusterId: string): [string, string] {
  return [`${tagOf(prefix, clusterId)}:log:ends`, `${tagOf(prefix, clusterId, '')}:partition:positions`]
}
