/**
 * Destroys one disk while its server has unsaved moves. No checker excuses an amount for that (U19), so the moment must avoid
 * the one limit that applies to a single disk: a save that has given up waiting for a peer.
 */

import { coreOf } from '../../src/node/internals.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { MAX_REPLICATION_WAIT_MS } from '../../src/saves/core/save-policy.js'
import { RemoteSessions } from '../../src/saves/remote/remote-sessions.js'
import { ReplicationWait } from '../../src/saves/writing/replication-wait.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import type { LostDisk } from '../run/with-lost-disk.js'
import { attempt } from './attempt.js'
import { TIMEOUT_MS } from './come-about.js'
import { cutBetween } from './cut-between.js'
import { restartWhenRetired } from './membership.js'
import { REFUSALS } from './operator-of-keys.js'

const LOOK_MS = 5
const RETRY_MS = 1_000
/** The share of a save's wait that counts, since clocks drift and the harness looks only now and then. */
const SURE_SHARE = 0.75
/** The share of a save's wait for which a server falls silent. A save that did not wait would be stored in that time. */
const SILENT_SHARE = 0.5

/** How far a server that has a peer for each partition had written at one moment. */
interface Written {
  readonly atUs: number
  readonly numbers: ReadonlyMap<string, number>
}

interface Silence {
  readonly server: Server<MeshNode>
  readonly untilUs: number
}

export function loseOneDisk(run: Run): void {
  const { cluster, options } = run
  const plan = options.lostDisk
  if (!plan) return
  const untilUs = run.nowUs + options.safetyMs * 1_000
  const shortestWaitMs = watchWaits(run)
  const pasts = new Map<number, Written[]>()
  let silence: Silence | undefined
  const look = () => {
    if (run.over || run.nowUs >= untilUs) return
    const sureUs = run.nowUs - SURE_SHARE * shortestWaitMs() * 1_000
    for (const server of plan.candidates.map((number) => cluster.servers[number]!)) {
      const { node, number } = server
      const isSettled = node && (pasts.get(number)?.length || !hasUnnumberedWrites(node))
      const written = isSettled ? writtenBy(run, node) : undefined
      const past = written ? [...(pasts.get(number) ?? []), written] : []
      while (past[1] && past[1].atUs <= sureUs) past.shift()
      pasts.set(number, past)
      const isSafe = node && past[0] && past[0].atUs <= sureUs && isAcknowledged(node, past[0])
      if (!isSafe || !hasUnsavedMoves(node) || !cluster.mayLoseDisk(number)) continue
      if (plan.fallsSilent) silence ??= fallSilent(run, server, SILENT_SHARE * shortestWaitMs())
      if (!silence || (silence.server === server && run.nowUs >= silence.untilUs))
        return destroy(run, server, plan, untilUs)
    }
    if (silence && run.nowUs >= silence.untilUs) silence = undefined
    cluster.after(LOOK_MS, look)
  }
  cluster.after(plan.earliestMs, look)
}

/** Cuts the server off from its peers, but not from the store. The cut outlasts the look that may destroy its disk. */
function fallSilent(run: Run, server: Server<MeshNode>, forMs: number): Silence {
  const peers = run.cluster.servers.filter((each) => each !== server)
  run.cluster.after(forMs + 2 * LOOK_MS, cutBetween(run, [server], peers))
  return { server, untilUs: run.nowUs + forMs * 1_000 }
}

/** A short `takeOverAfterMs` shortens the wait for a peer. */
function watchWaits(run: Run): () => number {
  let shortestMs = MAX_REPLICATION_WAIT_MS
  run.override(ReplicationWait.prototype, 'wait', (original) => {
    return function (this: ReplicationWait, timeoutMs, inBeat) {
      shortestMs = Math.min(shortestMs, timeoutMs)
      return original.call(this, timeoutMs, inBeat)
    }
  })
  run.override(RemoteSessions.prototype, 'replicated', (original) => {
    return function (this: RemoteSessions, session, timeoutMs) {
      shortestMs = Math.min(shortestMs, timeoutMs)
      return original.call(this, session, timeoutMs)
    }
  })
  return () => shortestMs
}

/** Returns undefined while a save of this server would not wait for a peer, or would wait in vain. */
function writtenBy(run: Run, node: MeshNode): Written | undefined {
  const { durableState, gossip, readiness, view } = coreOf(node)
  const partitions = [...durableState.partitions.byName.values()]
  const peers = [...gossip.replicator.peers.keys()]
  const hasPeers = partitions.every(({ name }) => peers.some((peer) => view.isKnown(peer, name)))
  if (!hasPeers || !readiness.reached || durableState.committer.numberingHeld) return undefined
  const numbers = new Map(partitions.map((each) => [each.name, each.known(each.ownReplica.replica)]))
  return { atUs: run.nowUs, numbers }
}

/** Saves may contain the writes from before the numbering began, and a slow or full disk keeps those without a number for long. */
function hasUnnumberedWrites(node: MeshNode): boolean {
  const { committer, partitions } = coreOf(node).durableState
  return [...partitions.byName.values()].some((each) => committer.unnumberedEntries(each) > 0)
}

function isAcknowledged(node: MeshNode, { numbers }: Written): boolean {
  const core = coreOf(node)
  const { acknowledgements } = core.gossip.replicator
  return [...numbers].every(([name, number]) => {
    const replica = core.partition(name)?.ownReplica.replica
    const others = core.view.knownServers(name).filter((server) => server !== core.config.serverId)
    return replica !== undefined && acknowledgements.count(others, name, replica, number) > 0
  })
}

function hasUnsavedMoves(node: MeshNode): boolean {
  const log = coreOf(node).durableState.checkpoints
  return log.unreconciled().some((scope) => log.since(scope, { at: 0 }).length > 0)
}

function destroy(run: Run, server: Server<MeshNode>, { downMs, isRetired }: LostDisk, untilUs: number): void {
  const { cluster } = run
  run.coverage.count('lost disk', isRetired ? 'retirement' : 'return under its name')
  run.destroyDisk(server)
  server.heldDown = true
  const comeBack = () =>
    cluster.after(downMs, () => {
      server.heldDown = false
      server.start()
    })
  if (!isRetired) return void comeBack()

  run.onRunning((started, node) => started === server && restartWhenRetired(run, started, node))
  const retire = () => {
    if (!server.heldDown || run.nowUs > untilUs) return
    const ask = async (node: MeshNode) => {
      await node.members.retire([server.name], { timeoutMs: TIMEOUT_MS })
      comeBack()
    }
    const operator = run.members.find(({ node }) => node)
    if (operator) attempt(run, operator, 'retire', ask, REFUSALS)
    cluster.after(RETRY_MS, retire)
  }
  retire()
}
