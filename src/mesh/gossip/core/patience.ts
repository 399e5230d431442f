import { encodeMessage } from '../../../base/codec/encode.js'
import { expectBoolean, expectTuple } from '../../../base/codec/expect.js'
import { MessageType } from '../../../base/codec/message-type.js'
import type { WireTuple } from '../../../base/codec/wire-value.js'
import { serverOfReplica } from '../../../base/model/identity.js'
import type { Delta } from '../../../state/model/cell.js'
import type { Partition } from '../../../state/partition/partition.js'
import type { Acknowledger } from './acknowledger.js'
import type { Peer } from './peer.js'
import type { ReplicatorPorts } from './ports.js'

/**
 * Agrees with each peer whether deltas may wait for the receiver's beat before they are journalled and acknowledged.
 *
 * Only the writer knows whether anybody awaits an acknowledgement, so a delta waits only after its writer has said that it
 * is patient. Quiet servers and disposable ones never say so. A busy server says it to all peers but one,
 * the *confirmer*, because each save waits for one acknowledgement. This concerns only the shared partition, since the
 * confirmer may not host a world.
 */
export class Patience {
  /** The one peer that acknowledges at once while this server is patient with the others. */
  confirmer: Peer | undefined
  /** The callers that wait for acknowledgements. */
  private waiters = 0

  constructor(
    private readonly ports: Pick<ReplicatorPorts, 'beat' | 'isMember' | 'uniform'>,
    private readonly peers: ReadonlyMap<string, Peer>,
    private readonly acknowledger: Pick<Acknowledger, 'release' | 'table'>,
  ) {}

  /** Call it before own deltas are sent, so that a change travels in their frame. */
  review(partition: Partition): void {
    const { beat } = this.ports
    if (!beat || partition.name !== '') return
    const isPatient = this.waiters === 0 && beat.isBusy()
    this.confirmer = isPatient ? this.promptestPeer(partition) : undefined
    for (const peer of this.peers.values()) tell(peer, isPatient && peer !== this.confirmer)
  }

  /** Has all peers acknowledge at once, until the returned function is called. */
  suspend(): () => void {
    if (this.waiters++ === 0 && this.ports.beat) for (const peer of this.peers.values()) tell(peer, false)
    return () => void this.waiters--
  }

  /** @throws FrameError */
  onMessage(peer: Peer, tuple: WireTuple): void {
    const isPatient = expectBoolean(expectTuple(tuple, 2, 'patience')[1], 'patience.isPatient')
    if (!this.ports.beat) return
    peer.isPatient = isPatient
    if (isPatient) return
    this.ports.beat.flush()
    this.acknowledger.release()
  }

  /** Whether a delta from that peer may wait for this server's beat. A peer cannot speak for the writers whose deltas it relays. */
  allowsWaiting(peer: Peer, { partition, replica }: Delta): boolean {
    return peer.isPatient && partition === '' && serverOfReplica(replica) === peer.server
  }

  /** A confirmer that another peer has overtaken is stalled, far away or out of disk space, and loses its part. */
  private promptestPeer({ name, ownReplica }: Partition): Peer | undefined {
    const held = ({ server }: Peer) => this.acknowledger.table.get(server, name, ownReplica.replica)
    const able = [...this.peers.values()].filter(
      (peer) => peer.ready && !peer.isObserver && this.ports.isMember(peer.server),
    )
    const most = Math.max(...able.map(held))
    const best = able.filter((peer) => held(peer) === most)
    if (this.confirmer && best.includes(this.confirmer)) return this.confirmer
    return best[Math.floor(this.ports.uniform() * best.length)]
  }
}

function tell(peer: Peer, isPatient: boolean): void {
  if (peer.wasToldOfPatience === isPatient) return
  peer.wasToldOfPatience = isPatient
  peer.link.sendControl(encodeMessage([MessageType.patience, isPatient]))
}
