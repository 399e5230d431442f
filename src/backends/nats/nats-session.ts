import type { JetStreamClient, JetStreamManager } from '@nats-io/jetstream'
import type { NatsConnection } from '@nats-io/transport-node'
import { BackendRefusedError } from '../../base/model/errors.js'
import {
  type BackendConnectOptions,
  type BackendSession,
  type CrashLoss,
  MAX_COMMAND_BYTES,
  MAX_MESSAGES_SENT,
  MAX_MESSAGES_WAITING,
  type MessageStore,
} from '../../base/ports/backend.js'
import { isOlderVersion } from '../../base/util/older-version.js'
import { NatsCells } from './nats-cells.js'
import { NatsLog } from './nats-log.js'
import { NatsStream } from './nats-stream.js'
import { NatsSubjects } from './nats-subjects.js'

export interface NatsSessionOptions extends BackendConnectOptions {
  readonly connection: NatsConnection
  readonly client: JetStreamClient
  readonly manager: JetStreamManager
  readonly prefix: string
  /** Undefined if the settings name none. */
  readonly replicas: number | undefined
  readonly uniqueName: () => string
}

/** What a message has besides its content: headers, and what CBOR adds. */
const OVERHEAD_BYTES = 8_192
/** Larger messages make no difference, and a server of NATS has less to hold in memory. */
const MAX_PART_BYTES = 512 * 1024

/** Before this version, two conditional writes to one subject of a replicated stream can both succeed. */
const SAFE_REPLICAS_SINCE = '2.9.21'

/** The session of one server: two streams, and plain messages for what need not last. */
export class NatsSession implements BackendSession {
  readonly identity?: string
  readonly warnings: string[] = []
  readonly losesOnCrash: CrashLoss = 'latest'
  readonly cells: NatsCells
  readonly keys: NatsLog
  /** The subjects that this session listens to, one for each partition. */
  private readonly heard = new Set<string>()
  private readonly subjects: NatsSubjects
  private readonly cellStream: NatsStream
  private readonly keyStream: NatsStream
  private waiting: Uint8Array[] = []

  /** @throws BackendRefusedError when NATS takes no message of the size of a command */
  constructor(private readonly options: NatsSessionOptions) {
    const { client, clusterId, connection, manager, prefix, serverId, uniqueName } = options
    const messageBytes = (connection.info?.max_payload ?? 0) - OVERHEAD_BYTES
    if (messageBytes < MAX_COMMAND_BYTES + OVERHEAD_BYTES)
      throw new BackendRefusedError(
        'the message size limit of NATS is too low: set max_payload to 1MB, which is its default',
      )
    // A single server of NATS has a new id after each start. In a cluster each connection may lead to another one.
    if (connection.info!.cluster === undefined) this.identity = connection.info!.server_id
    const subjects = new NatsSubjects(prefix, clusterId)
    this.subjects = subjects
    this.cellStream = new NatsStream(subjects.cellStream, client, manager)
    this.keyStream = new NatsStream(subjects.keyStream, client, manager)
    const wake = (subject: string) => connection.publish(subject, serverId)
    this.cells = new NatsCells({
      stream: this.cellStream,
      uniqueName,
      subjects,
      partBytes: Math.min(messageBytes, MAX_PART_BYTES),
      onRead: (partition) => this.hear(subjects.news(partition)),
      onOffered: (partition) => wake(subjects.news(partition)),
    })
    this.keys = new NatsLog({
      keys: this.keyStream,
      cells: this.cellStream,
      subjects,
      messageBytes,
      onAppended: () => wake(subjects.news()),
    })
  }

  async open(): Promise<void> {
    const { connection, onNews, replicas, serverId } = this.options
    const { version } = connection.info!
    const losesWrites = isOlderVersion(version, SAFE_REPLICAS_SINCE)
    const danger = `NATS ${version} can lose acknowledged writes in a replicated stream: upgrade it to ${SAFE_REPLICAS_SINCE} or newer`
    if (losesWrites && (replicas ?? 1) > 1 && !(await this.cellStream.exists()))
      throw new BackendRefusedError(`${danger}, or use one replica`)
    const shared = { num_replicas: replicas ?? 1, allow_direct: true }
    const { allCells, commands, firstCommand } = this.subjects
    const { config } = await this.cellStream.create(
      { ...shared, subjects: [allCells], max_msgs_per_subject: 1 },
      firstCommand,
    )
    // Readers search the log by sequence, so nobody may delete a single message of it.
    await this.keyStream.create({ ...shared, subjects: [commands], deny_delete: true }, commands)
    // Streams that exist hold the mesh's data, so they are used as they are.
    if (losesWrites && config.num_replicas > 1) this.warnings.push(danger)
    if (replicas !== undefined && replicas !== config.num_replicas)
      this.warnings.push(
        `replicas is ${replicas}, but the streams exist with ${config.num_replicas}: change them with \`nats stream edit\``,
      )
    this.hear(this.subjects.news())
    connection.subscribe(this.subjects.mailbox(serverId), {
      callback: (error, message) => {
        if (error || this.waiting.length >= MAX_MESSAGES_WAITING) return
        this.waiting.push(message.data)
        onNews('messages')
      },
    })
    await connection.flush()
  }

  async close(): Promise<void> {
    await this.options.connection.close()
  }

  readonly messages: MessageStore = {
    send: async (messages) => {
      const { connection } = this.options
      for (const { to, bytes } of messages) connection.publish(this.subjects.mailbox(to), bytes)
      await connection.flush()
    },
    receive: async () => {
      if (this.options.connection.isClosed()) throw new Error('the connection to NATS is closed')
      return this.waiting.splice(0, MAX_MESSAGES_SENT)
    },
  }

  private hear(subject: string): void {
    if (this.heard.has(subject)) return
    this.heard.add(subject)
    const { connection, onNews, serverId } = this.options
    connection.subscribe(subject, {
      callback: (error, message) => {
        if (!error && message.string() !== serverId) onNews()
      },
    })
  }
}
