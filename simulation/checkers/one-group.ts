import { serverOfReplica } from '../../src/base/model/identity.js'
import { majority } from '../../src/consensus/raft/quorum.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { strongOf } from '../strong/access.js'
import { GroupEnds } from '../strong/group-ends.js'
import { ENDED_GROUP_FILE } from '../strong/group-writes.js'
import type { Checker } from './checker.js'

/** Two groups that know of each other may both have a leader for this long. */
const LIMIT_US = 5_000_000
/** A link counts as alive if a message arrived over it within this time. */
const HEARD_WITHIN_MS = 1_500

interface Member {
  readonly server: Server<MeshNode>
  readonly node: MeshNode
  readonly groupId: string
}

/**
 * A mesh has one strong group (RAFT-18). Two leaders of different groups are never linked for more than five seconds,
 * directly or through their members. At the end all servers belong to one group. What a group that ended had
 * acknowledged is in the files that its members wrote (RAFT-19).
 */
export function oneGroup(run: Run): Checker {
  const since = new Map<string, number>()
  /** Servers with disks that belong to a group, and since when. */
  const belongs = new Map<number, number>()
  const ends = new GroupEnds(run)
  const belonged = new Set<number>()
  const { durability, founder, names, peers, selfFounding } = run.options
  run.probes.on('memberStarted', ({ entry, member }) => {
    const server = names.indexOf(serverOfReplica(member))
    // A server without peers and without a disk cannot know that there is a group.
    const canKnow = peers[server]?.length !== 0 || belonged.has(server)
    // Without peers it can only ask those who dial it, and they may be as new as it is (docs/internals/consensus.md).
    const isMisled = peers[server]?.length === 0 && hearsOnlyNewcomers(run, server)
    const hasOther = [...belongs].some(([other, atUs]) => other !== server && run.nowUs - atUs > LIMIT_US)
    // founded-once.ts judges the servers that choose their founder.
    const isNamed = server === founder && !selfFounding
    if (entry === 'found' && isNamed && canKnow && !isMisled && hasOther)
      run.fail('RAFT-18', `s${server} founds a group although there is one`, server)
  })
  return {
    invariants: ['RAFT-18', 'RAFT-19'],
    observe() {
      if (founder !== undefined) ends.observe()
      const members = membersOf(run)
      for (const { node, number } of run.members) {
        if (node === undefined || durability[number] === 'memory') continue
        if (inspect(node).groupId === '') belongs.delete(number)
        else if (!belongs.has(number)) {
          belongs.set(number, run.nowUs)
          belonged.add(number)
        }
      }
      if (new Set(members.map(({ groupId }) => groupId)).size < 2) {
        since.clear()
        return
      }
      const leading = new Set(members.filter(leads).map(({ groupId }) => groupId))
      const met = new Set<string>()
      for (const one of members) {
        for (const other of members) {
          if (one.groupId >= other.groupId || !leading.has(one.groupId) || !leading.has(other.groupId))
            continue
          if (hears(one, other) && hears(other, one)) met.add(`${one.groupId} and ${other.groupId}`)
        }
      }
      for (const pair of since.keys()) if (!met.has(pair)) since.delete(pair)
      for (const pair of met) {
        const atUs = since.get(pair) ?? run.nowUs
        since.set(pair, atUs)
        if (run.nowUs - atUs > LIMIT_US)
          run.fail('RAFT-18', `groups ${pair} both lead, and are linked`, undefined)
      }
    },
    // A learner belongs to the group once it has the snapshot, which may take a round trip for every few hundred bytes.
    isUnderWay: () =>
      founder !== undefined && membersOf(run).length < run.members.length && !hasLostMajority(run),
    atEnd() {
      if (run.options.founder === undefined || hasLostMajority(run)) return
      const members = membersOf(run)
      const groups = new Set(members.map(({ groupId }) => groupId))
      run.checked('RAFT-18')
      if (groups.size !== 1 || members.length < run.members.length)
        run.fail('RAFT-18', `a healed mesh has the groups ${[...groups].join(', ')}`, undefined)
      const files = endedGroupFiles(run)
      const circle = ends.findCircle()
      if (circle !== undefined)
        run.fail('RAFT-18', `group ${circle} ended for one that ended for it`, undefined)
      keepsWhatWasAcknowledged(run, members, files)
    },
  }
}

/**
 * A server whose data directory was copied returns as a later incarnation, which is a new member of the group. If the
 * other voters are no majority, the group waits for an operator (`silo-mesh raft recover`).
 */
function hasLostMajority(run: Run): boolean {
  if (run.copy === undefined) return false
  const members = run.members.flatMap(({ node }) => (node && strongOf(node).status()?.raft) ?? [])
  const present = new Set(members.map(({ id }) => id))
  members.sort((left, right) => right.lastIndex - left.lastIndex)
  // A promotion that only learners have received elects nobody.
  const newest = members.find(({ configuration, id }) => configuration.voters.includes(id)) ?? members[0]
  const voters = newest?.configuration.voters ?? []
  return voters.length > 0 && voters.filter((voter) => present.has(voter)).length < majority(voters.length)
}

/** It has links, and none of them is with a member of a group. */
function hearsOnlyNewcomers(run: Run, server: number): boolean {
  const { servers } = run.cluster
  const { node } = servers[server]!
  const linked = node ? [...inspect(node).links.keys()] : []
  const isMember = (name: string) =>
    servers.some((other) => other.name === name && other.node && inspect(other.node).groupId !== '')
  return linked.length > 0 && !linked.some(isMember)
}

function membersOf(run: Run): Member[] {
  return run.members.flatMap((server) => {
    const { node } = server
    if (node === undefined || server.machine.process?.blocked) return []
    const groupId = inspect(node).groupId
    return groupId === '' ? [] : [{ server, node, groupId }]
  })
}

function leads({ node }: Member): boolean {
  const status = strongOf(node).status()
  return status?.raft.role === 'leader' && status.raft.committedInTerm && status.stopped === undefined
}

function hears({ node }: Member, other: Member): boolean {
  const { links, nowMs } = inspect(node)
  const heardMs = links.get(other.server.name)?.lastHeardMs
  return heardMs !== undefined && nowMs - heardMs < HEARD_WITHIN_MS
}

/** What the members of each ended group wrote down, by group. */
function endedGroupFiles(run: Run): ReadonlyMap<string, string> {
  const files = new Map<string, string>()
  for (const { machine } of run.cluster.servers) {
    for (const [path, bytes] of machine.disk.image()) {
      const [, groupId] = ENDED_GROUP_FILE.exec(path) ?? []
      if (groupId !== undefined)
        files.set(groupId, (files.get(groupId) ?? '') + Buffer.from(bytes).toString())
    }
  }
  return files
}

function keepsWhatWasAcknowledged(
  run: Run,
  members: readonly Member[],
  files: ReadonlyMap<string, string>,
): void {
  const { acknowledged, lostFiles } = run.groupWrites
  for (const { groupId, isKept, key, server } of acknowledged) {
    if (!isKept) continue
    run.checked('RAFT-19')
    const isHere = members.every(({ node }) => strongOf(node).get(key) !== undefined)
    // A recovered group goes on with the entries of the former one.
    if (isHere || [...files.values(), ...lostFiles].some((text) => text.includes(JSON.stringify(key))))
      continue
    run.fail('RAFT-19', `${key}, acknowledged on s${server} by group ${groupId}, is nowhere`, server)
  }
}
