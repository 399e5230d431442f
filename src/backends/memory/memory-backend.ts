import {
  type Backend,
  type BackendConnectOptions,
  type BackendSession,
  MAX_MESSAGES_SENT,
  MAX_MESSAGES_WAITING,
  type MessageStore,
} from '../../base/ports/backend.js'
import { MemoryCells } from './memory-cells.js'
import { MemoryLog } from './memory-log.js'

/** What the servers of one cluster share. */
interface Cluster {
  readonly cells: MemoryCells
  readonly log: MemoryLog
  /** By server; a mailbox lives as long as the session of its server. */
  readonly sessions: Map<string, Mailbox>
}

interface Mailbox {
  readonly onNews: BackendConnectOptions['onNews']
  messages: Uint8Array[]
}

/** Backends of this process so far. */
let count = 0

/**
 * A backend in the memory of one process. Servers of this process that share it need no network and no disk:
 *
 * ```ts
 * const backend = new MemoryBackend()
 * const one = await MeshNode.start({ clusterId: 'test', serverId: 'one', secret, backend })
 * const two = await MeshNode.start({ clusterId: 'test', serverId: 'two', secret, backend })
 * ```
 *
 * What it holds ends with the process, so it is for tests and for single servers.
 */
export class MemoryBackend implements Backend {
  readonly name = 'memory'
  readonly #identity = `memory-${++count}`
  /** A cluster stays as long as the backend: its cells outlive the sessions of its servers. */
  readonly #clusters = new Map<string, Cluster>()

  async connect({ clusterId, serverId, onNews }: BackendConnectOptions): Promise<BackendSession> {
    const cluster = this.#clusterOf(clusterId)
    const { cells, log, sessions } = cluster
    const mailbox: Mailbox = { onNews, messages: [] }
    sessions.set(serverId, mailbox)
    const inform = (others: Iterable<Mailbox>) => {
      for (const other of others) if (other !== mailbox) other.onNews()
    }
    const requireOpen = () => {
      if (sessions.get(serverId) !== mailbox) throw new Error('the session is closed')
    }
    return {
      identity: this.#identity,
      losesOnCrash: 'everything',
      cells: {
        positions: async (partition) => {
          requireOpen()
          return cells.positions(partition)
        },
        read: async (query) => {
          requireOpen()
          return cells.read(query)
        },
        offer: async (pieces) => {
          requireOpen()
          const areTaken = cells.offer(pieces)
          inform(sessions.values())
          return areTaken
        },
        forget: async (partition, replica) => {
          requireOpen()
          cells.forget(partition, replica)
        },
      },
      keys: {
        read: async (query) => {
          requireOpen()
          return log.read(query)
        },
        append: async (commands) => {
          requireOpen()
          const stored = log.append(commands)
          if (stored > 0) inform(sessions.values())
          return stored
        },
        truncate: async (before) => {
          requireOpen()
          log.truncate(before)
        },
      },
      messages: messagesOf(sessions, mailbox, requireOpen),
      close: async () => {
        if (sessions.get(serverId) === mailbox) sessions.delete(serverId)
      },
    }
  }

  #clusterOf(clusterId: string): Cluster {
    let cluster = this.#clusters.get(clusterId)
    if (!cluster) {
      cluster = { cells: new MemoryCells(), log: new MemoryLog(), sessions: new Map() }
      this.#clusters.set(clusterId, cluster)
    }
    return cluster
  }
}

function messagesOf(
  sessions: ReadonlyMap<string, Mailbox>,
  mailbox: Mailbox,
  requireOpen: () => void,
): MessageStore {
  return {
    send: async (messages) => {
      requireOpen()
      const receivers = new Set<Mailbox>()
      for (const { to, bytes } of messages) {
        const receiver = sessions.get(to)
        if (!receiver || receiver.messages.length >= MAX_MESSAGES_WAITING) continue
        receiver.messages.push(bytes)
        receivers.add(receiver)
      }
      for (const { onNews } of receivers) onNews('messages')
    },
    receive: async () => {
      requireOpen()
      return mailbox.messages.splice(0, MAX_MESSAGES_SENT)
    },
  }
}
