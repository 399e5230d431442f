import { serverOfReplica } from '../../src/base/model/identity.js'
import { majority } from '../../src/consensus/raft/quorum.js'
import { inspect } from '../../src/node/inspect.js'
import { coreOf } from '../../src/node/internals.js'
import type { Run } from '../run/run.js'
import { strongOf } from './access.js'

/**
 * Members whose disks were lost or put back to an earlier state. A group that loses a majority of its voters for good
 * is gone, though an operator may recover it. So a disk may lose data only if the group survives that and its voters
 * are known. This happens to one disk at a time: the next one waits until the last one is confirmed.
 *
 * This class also plays the operator. Where a voter that could confirm the others' disks is gone for good, it vouches
 * for these disks.
 */
export class GroupSurvival {
  readonly #lost = new Set<string>()
  /** Their leader may have promoted them since. */
  readonly #lostLearners = new Set<string>()
  /** Voters whose disks went back, by server, until they are confirmed. */
  readonly #older = new Map<number, string>()
  /** Those that were confirmed. Such a voter is lost after all if its server then finds writes missing, and becomes a new replica. */
  readonly #confirmed = new Set<string>()

  constructor(private readonly run: Run) {}

  /** Whether that server's disk may lose what was written; if so, it counts as lost from now on. */
  mayLose(server: number): boolean {
    const { names, founder } = this.run.options
    if (founder === undefined) return true
    const voters = this.#voters()
    if (voters === undefined || this.#older.size > 0) return false
    const own = voters.filter((voter) => serverOfReplica(voter) === names[server])
    const left = voters.filter((voter) => !own.includes(voter) && this.#lasts(voter))
    // The leader may promote a learner before it notices the loss. The group must survive that, too.
    const promoted = own.length === 0 && this.#isLearner(server) ? 1 : 0
    if (left.length < majority(voters.length + promoted)) return false
    for (const voter of own) {
      this.#lost.add(voter)
      this.#older.set(server, voter)
    }
    const learner = promoted > 0 ? this.run.cluster.servers[server]!.node?.status().replica : undefined
    if (learner !== undefined) this.#lostLearners.add(learner)
    return true
  }

  observe(): void {
    if (this.run.options.founder === undefined) return
    for (const { node, number } of this.run.cluster.servers) {
      const older = this.#older.get(number)
      if (node === undefined || older === undefined) continue
      const raft = strongOf(node).status()?.raft
      if (raft === undefined || !raft.isConfirmed || raft.configuration.voters.length === 0) continue
      this.#older.delete(number)
      // It is the same member again, so its disk no longer counts as lost.
      if (raft.id === older && this.#lost.delete(older)) this.#confirmed.add(older)
    }
    for (const voter of this.#confirmed) {
      const node = this.run.cluster.servers[this.run.options.names.indexOf(serverOfReplica(voter))]?.node
      if (node && inspect(node).replica > voter && this.#confirmed.delete(voter)) this.#lost.add(voter)
    }
    if (this.#voters() === undefined) this.#vouch()
  }

  #vouch(): void {
    const { cluster } = this.run
    const replicas = new Set(cluster.servers.flatMap(({ node }) => node?.status().replica ?? []))
    const isLost = (voter: string) =>
      (this.#lost.has(voter) || this.#lostLearners.has(voter)) && !replicas.has(voter)
    const isRetired = (voter: string) =>
      cluster.servers.some(({ node }) => node && coreOf(node).durableState.partitions.gone.has(voter))
    // The member that waits may lack the entry that has promoted the lost one.
    const voters = cluster.servers.flatMap(
      ({ node }) => (node && strongOf(node).status()?.raft.configuration.voters) ?? [],
    )
    if (!voters.some((voter) => isLost(voter) || isRetired(voter))) return
    for (const server of cluster.servers) {
      // No election waits for a server that never votes, and its disk may well be an older copy.
      if (this.run.options.nonVoters?.includes(server.number)) continue
      const raft = server.node && strongOf(server.node).status()?.raft
      if (raft === undefined || raft.isConfirmed || this.#older.get(server.number) === raft.id) continue
      cluster.within(server, (node) => node.raft.confirm())
    }
  }

  #isLearner(server: number): boolean {
    return this.run.cluster.servers
      .flatMap(({ node }) => (node && strongOf(node).status()?.raft.configuration.learners) ?? [])
      .some((learner) => serverOfReplica(learner) === this.run.options.names[server])
  }

  #lasts(voter: string): boolean {
    const { names, durability } = this.run.options
    return !this.#lost.has(voter) && durability[names.indexOf(serverOfReplica(voter))] !== 'memory'
  }

  /** The voters as the leader of the latest term sees them, once no change is under way. */
  #voters(): readonly string[] | undefined {
    const nodes = this.run.cluster.servers.flatMap(({ node }) => node ?? [])
    const members = nodes.flatMap((node) => strongOf(node).status() ?? [])
    // A server that has just started takes no part yet. Its disk may be the only one with the entries of its group.
    const waiting = nodes.flatMap((node) => (strongOf(node).status() ? [] : inspect(node).groupId || []))
    if (new Set([...members.map(({ group }) => group.groupId), ...waiting]).size > 1) return undefined
    const term = Math.max(...members.map(({ raft }) => raft.term))
    const leader = members.find(({ raft }) => raft.role === 'leader' && raft.term === term)?.raft
    return leader?.committedInTerm && leader.configurationApplied ? leader.configuration.voters : undefined
  }
}
