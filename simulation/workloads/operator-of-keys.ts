import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { redeemInvite } from '../../src/node/api/redeem-invite.js'
import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { attempt } from './attempt.js'

const LOOK_EVERY_MS = 500
const TIMEOUT_MS = 3_000
/** A process that was asked may have died: the operator asks again after this. */
const GIVE_UP_MS = 8_000
const SPREAD_MS = 40_000

/** The mesh cannot change its members or its keys at this moment. */
export const REFUSALS = new Set([
  'RETIREMENT_REFUSED',
  'DEPARTURE_REFUSED',
  'TRUST_CHANGE_REFUSED',
  'JOIN_REFUSED',
  'NO_QUORUM',
  'OUTCOME_UNKNOWN',
  'CONFLICT',
  'OVERLOADED',
  'NOT_RUNNING',
  'ABORTED',
  'DISK_FULL',
  'DISK_FAILED',
  'JOURNAL_FAILED',
  'SERVER_RETIRED',
])

/** Rotates the mesh secret, removes servers, and invites those that the mesh refuses. Checks invariants Y1 and Y2. */
export class OperatorOfKeys {
  private readonly random: SeededRandom
  private readonly refused = new Set<Server<MeshNode>>()
  /** When a server was last given a token, or asked one for. */
  private readonly invitedUs = new Map<Server<MeshNode>, number>()
  /** Removed servers, with the first generation that they must not have. */
  private readonly removed = new Map<Server<MeshNode>, number>()

  constructor(private readonly run: Run) {
    this.random = run.cluster.kernel.random.fork('keys')
    run.onRunning((server, node) => {
      this.refused.delete(server)
      node.on('linkRefused', ({ reason }) => {
        if (reason === 'old-secret') this.refused.add(server)
      })
    })
    this.look()
  }

  /** Sometimes the server loses its power while only it has the new secret. */
  rotate(at: Server<MeshNode>, fell: () => void): void {
    this.call(at, 'rotate', (node) => node.keys.rotate({ timeoutMs: TIMEOUT_MS }))
    if (this.random.chance(0.4)) fell()
  }

  async remove(node: MeshNode, gone: readonly Server<MeshNode>[]): Promise<void> {
    const askedUs = this.run.nowUs
    await node.members.remove(
      gone.map(({ name }) => name),
      { timeoutMs: TIMEOUT_MS },
    )
    for (const server of gone)
      if ((this.invitedUs.get(server) ?? 0) <= askedUs) this.removed.set(server, node.keys.view().generation)
  }

  private look(): void {
    const { run } = this
    if (run.over) return
    run.cluster.after(LOOK_EVERY_MS, () => this.look())
    for (const [{ name, node, number }, generation] of this.removed) {
      run.checked('Y1')
      if (node && coreOf(node).trust.parts.ring.generation >= generation)
        run.fail('Y1', `${name} was removed, and has generation ${generation} of the secret`, number)
    }
    for (const server of this.refused) {
      const at = this.random.pick(run.cluster.servers)
      const isAsked = run.nowUs - (this.invitedUs.get(server) ?? -Infinity) < GIVE_UP_MS * 1_000
      // An operator would invite a member again that the mesh refuses by mistake. Here that must show.
      const isBound = at.node && coreOf(at.node).trust.parts.entries.binding(server.name)
      if (!isAsked && !isBound && server.node && at !== server && at.node?.raft.view()?.leader)
        this.invite(server, at)
    }
  }

  private invite(server: Server<MeshNode>, at: Server<MeshNode>): void {
    const { run } = this
    this.invitedUs.set(server, run.nowUs)
    this.call(at, 'invite', async (inviter) => {
      const { token } = await inviter.invites.create({ timeoutMs: TIMEOUT_MS })
      this.invitedUs.set(server, run.nowUs)
      this.removed.delete(server)
      this.call(server, 'join', (node) => this.join(server, node, token))
    })
  }

  private async join(server: Server<MeshNode>, node: MeshNode, token: string): Promise<void> {
    const { run } = this
    const { environment } = coreOf(node)
    const spend = (serverId: string, directory: string) =>
      redeemInvite({ token, serverId, directory, environment })
    const wasBound = run.cluster.servers.some(
      (other) => other.node && coreOf(other.node).trust.parts.entries.binding(server.name),
    )
    const isInGroup = () => Boolean(node.raft.view()?.groupId)
    const wasInGroup = isInGroup()
    await spend(server.name, '/data')
    run.invited.add(server.number)
    // A server whose key is bound already spends nothing, and one in the group binds it by itself, also while it waits.
    if (!wasBound && !wasInGroup && !isInGroup()) {
      run.checked('Y2')
      const second = await spend('second', '/second').catch(() => undefined)
      if (second) run.fail('Y2', 'two servers have joined with a token for one', server.number)
    }
    run.cluster.after(0, () => {
      if (server.node !== node) return
      server.kill()
      server.start()
    })
  }

  private call(server: Server<MeshNode>, what: string, act: (node: MeshNode) => Promise<void>): void {
    attempt(this.run, server, what, act, REFUSALS)
  }
}

/** In a healed mesh every server gets the present secret, also after a rotation that was interrupted. */
export function awaitSecret(run: Run): void {
  const untilUs = run.nowUs + SPREAD_MS * 1_000
  const spread = new Promise<void>((resolve) => {
    const look = () => {
      const lacking = run.members.find(({ node }) => node && !coreOf(node).trust.parts.exchange.hasSecret)
      // A founder that was cut off founds only when it has dialled all its peers. RAFT-18 judges that afterwards.
      const isFounded = run.members.every(({ node }) => !node || node.raft.view()?.groupId)
      if ((lacking || !isFounded) && run.nowUs <= untilUs) run.cluster.after(LOOK_EVERY_MS, look)
      else if (lacking) run.fail('Y1', `${lacking.name} lacks the mesh secret`, lacking.number)
      else resolve()
    }
    look()
  })
  run.ask(run.members[0]!, 'the mesh secret', spread, () => undefined)
}
