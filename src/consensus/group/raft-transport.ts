import { encodeMessage } from '../../base/codec/encode.js'
import { expectString, expectTuple, expectUint } from '../../base/codec/expect.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { serverOfReplica } from '../../base/model/identity.js'
import { messageFromTuple } from '../raft/message-codec.js'
import type { Message } from '../raft/messages.js'
import { encodeGroupMessage } from './entry-encoder.js'
import type { RaftGroup } from './raft-records.js'

/** The links of this server as the Raft group sees them. */
export interface RaftLinks {
  /** Sends to a linked server; false when there is no link. */
  sendTo(server: string, message: Uint8Array): boolean
  /**
   * Another linked server that is not quiet, and that is linked with `server`, or else routes a message of this size to it;
   * undefined when none is.
   */
  relayTo(server: string, bytes: number): string | undefined
  /** Sends over a link that is not silent, or else over any route; false when there is none. */
  route(server: string, message: Uint8Array): boolean
  /** There is a link, but nothing has come over it for longer than a live peer is silent. */
  isQuiet(server: string): boolean
}

/** A message between members of one group. */
export interface GroupMessage extends RaftGroup {
  readonly message: Message
}

/** A message may be relayed by one server. Longer ways use routed messages. */
const MAX_RELAYS = 1

/**
 * The feature of a relay that routes a message to a server with which it has no link. An edge of 0.10.0 uses only such a hub
 * as a relay. That is worth it because relayed messages overtake a backlog of deltas, and routed ones do not.
 */
export const ROUTES_RAFT_FEATURE = 'routes-raft'

/** [type, group id, epoch, relays left, message]. */
export class RaftTransport {
  constructor(
    private readonly serverId: string,
    private readonly links: RaftLinks,
  ) {}

  /** Returns false when no path was found. */
  send(group: RaftGroup, message: Message): boolean {
    const server = serverOfReplica(message.to)
    const encode = (relays: number) => encodeGroupMessage(group, relays, message)
    // Also relay when the link is quiet: a silently dead connection takes half a minute to detect, too long for Raft
    // heartbeats.
    const direct = encode(0)
    const sent = this.links.sendTo(server, direct)
    if (sent && !this.links.isQuiet(server)) return true
    const relay = this.links.relayTo(server, direct.length)
    if (relay !== undefined) return this.links.sendTo(relay, encode(MAX_RELAYS))
    return sent || this.links.route(server, direct)
  }

  /**
   * Returns the message if it is for this server. Otherwise forwards it, if it has a relay left.
   * @throws FrameError
   */
  receive(tuple: WireTuple): GroupMessage | undefined {
    const fields = expectTuple(tuple, 5, 'raft')
    const groupId = expectString(fields[1], 64, 'raft.group')
    const epoch = expectUint(fields[2], 'raft.epoch')
    const relays = expectUint(fields[3], 'raft.relays', MAX_RELAYS)
    const message = messageFromTuple(fields[4])
    const server = serverOfReplica(message.to)
    if (server === this.serverId) return { groupId, epoch, message }
    if (relays > 0) {
      this.links.route(server, encodeMessage([MessageType.raft, groupId, epoch, relays - 1, fields[4]!]))
    }
    return undefined
  }
}
