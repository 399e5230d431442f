import { NotRunningError } from '../base/model/errors.js'
import { leaveMesh } from './leaving.js'
import type { NodeCore } from './node-core.js'

/** Stops the parts of a node, each while those that it needs still work. */
export async function shutDown(core: NodeCore, depart: boolean): Promise<void> {
  const { consistency, durables, gossip, groups, links, presence, reachable, retirements } = core
  const { settlements, startupCheck, targets, transfers, upkeep } = core
  for (const part of [startupCheck, upkeep, groups, presence, targets, reachable, transfers, retirements])
    part.stop()
  for (const part of [core.trust.upkeep, core.departedNames, core.writerIdentity]) part.stop()
  consistency.stopReads()
  core.home.stop()
  await core.registry.stop()
  const isLeaving = depart || core.config.dataDir === undefined
  const handOver = async () => {
    // Others have to know, or servers that leave together would hand their rights to each other again and again.
    const others = links.links.size > 0 ? consistency.waiters : undefined
    await Promise.all([isLeaving && presence.depart(others), settlements.stop(isLeaving)])
  }
  const leavesGroup = depart && durables.raftDisk.belongsTo !== ''
  if (leavesGroup) {
    await handOver()
    await leaveMesh(core)
  }
  await core.strong.stop()
  if (!leavesGroup) await handOver()
  gossip.announceLeave()
  // Writes become durable and go out before the links close; a disk that takes none is reported by `close`.
  await durables.committer.whenIdle()
  for (const part of [core.auditor, gossip]) part.stop()
  await links.stop()
  await core.trust.parts.ring.saved
  await core.events.stop()
  core.recorder?.writeSums()
  const failure = await durables.close().catch((error: unknown) => error)
  consistency.stop()
  core.readiness.fail(new NotRunningError('the node stopped before it was ready'), true)
  core.emitter.emit('stopped')
  if (failure) throw failure
}
