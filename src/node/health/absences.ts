import { refusedNameRemedy } from '../../base/model/remedies.js'
import { isHolderRunning } from '../../mesh/link/namesakes.js'
import { SILENCE } from '../../mesh/link/open-link.js'
import type { LastingReason, LastingRefusal } from '../../mesh/link/refusal-log.js'
import { keepsMajority } from '../../mesh/trust/core/rules.js'
import type { HealthFacts, PeerFacts } from './health-facts.js'

/** A restart or an update is shorter. */
export const LONG_ABSENCE_MS = 10 * 60_000

/** A suspect server that is still linked is only late, and usually recovers within a heartbeat or two. */
export const isAway = ({ linked, self, status }: PeerFacts): boolean =>
  !self && status !== 'alive' && !(status === 'suspect' && linked)

/** This is a guess for a server that has not been heard since this one started, which was most likely stopped too. */
export const isStopped = (server: PeerFacts): boolean =>
  isAway(server) && (server.status === 'left' || server.status === 'unknown')

/** A stopped member that holds no rights is not missed. */
export const isOffDuty = (server: PeerFacts): boolean =>
  isStopped(server) && server.role === 'member' && !server.keeper && server.outOfReach === 0n

const REMEDIES: Readonly<Record<Exclude<LastingReason, 'name-in-use'>, string>> = {
  'wrong-secret':
    'Give the server that differs the mesh.key of the others, and restart it. If the address belongs to another mesh, remove it from `peers`.',
  'wrong-cluster': 'Correct `cluster_id` on the server that differs, or remove the address from `peers`.',
  'unsupported-version': 'Upgrade the older server, and remove `protocol_version` from its settings.',
  retired: 'Restart the retired server, which then begins as a new one.',
  'old-secret':
    'Make a token with `silo-mesh invite`, and give it to `silo-mesh join -` on the refused server, or have its game call redeemInvite().',
  'other-restore':
    'Stop the games, since players can take every item twice. Keep one restore: stop the servers of the other, and let them join with empty directories. Or restore the newest backups of all servers with one command.',
  cut: 'A test or a chaos script has cut the link, and has to heal it.',
  certificate:
    'Renew the certificate of the proxy at that address, or name its authority in NODE_EXTRA_CA_CERTS on this server.',
}

const REMEDY_OF_NAMESAKE =
  'Stop the process that was started by mistake, which is the first if it got in while its original was off. A further server needs its own name and a new data directory. This finding ends a minute later.'

/** What becomes of a disposable server that is away. */
export const comingRetirement = (serverId: string): string =>
  `${serverId} is disposable, so the mesh retires it unless it returns with its data directory, by default after two minutes. If that is gone for good, \`silo-mesh members retire ${serverId}\` shortens the wait.`

/** A refusal, with the member that it concerns if that is known. */
interface KnownRefusal extends LastingRefusal {
  readonly member: PeerFacts | undefined
}

/** Anybody can reach the port, so a refused incoming connection without a name counts only while a member is missing. */
export function refusalsOf({ refusals, servers }: HealthFacts): KnownRefusal[] {
  return refusals
    .filter(({ dialled, serverId }) => serverId !== '' || dialled !== '' || servers.some(isAway))
    .map((refusal) => {
      const { dialled, serverId } = refusal
      const member = servers.find((server) =>
        serverId === '' ? dialled !== '' && server.address === dialled : server.serverId === serverId,
      )
      return { ...refusal, member }
    })
    .filter((refusal) => !refusal.member?.linked || isHolderRunning(refusal))
}

/** A new container often has the name of a lost one. Nothing has to be mended then. */
const awaitsRetirement = ({ by, member, reason }: KnownRefusal): boolean =>
  reason === 'name-in-use' && by !== 'remote' && member?.isDisposable === true && isAway(member)

function remedyOfNameInUse({ by, member, serverId }: KnownRefusal, facts: HealthFacts): string {
  const { hasLoaded = false, replacements, status } = facts
  const stop = 'Stop the second process of that name.'
  if (by === 'remote') return `${stop} ${refusedNameRemedy(status.serverId, hasLoaded)}.`
  const name = serverId || member?.serverId || '<its name>'
  const obstacle = replacements?.get(name)
  if (obstacle === undefined)
    return `${stop} If the server has lost only its key, run \`silo-mesh release ${name}\`. If it has lost its data directory, make sure that the former process has ended, and ${howToReplace(facts, name)}.`
  return `${name} has returned with an empty data directory, and has not replaced its former self because ${obstacle}. Start it with its former directory if that still exists. Otherwise make sure that the former process has ended, and ${howToReplace(facts, name)}.`
}

/** A retirement needs a majority, in which no server that has returned empty counts. */
function howToReplace({ raft, replacements }: HealthFacts, name: string): string {
  const retire = `run \`silo-mesh members retire ${name}\``
  if (!raft) return retire
  const voters = raft.peers.flatMap(({ serverId, voter }) => (voter ? serverId : []))
  if (raft.groupId === '') return `run \`silo-mesh release ${name}\``
  if (voters.length === 0 || keepsMajority(voters, [name, ...(replacements?.keys() ?? [])])) return retire
  return `recover the Raft group, which has lost its majority: stop one server that still has it, run \`silo-mesh raft recover --accept-data-loss\` on that, and start it again. Then ${retire}`
}

export function describeRefusal(
  refusal: KnownRefusal,
  facts: HealthFacts,
): {
  readonly message: string
  readonly remedy: string
} {
  const { by, detail, dialled, member, reason, serverId } = refusal
  if (by === 'local' && isHolderRunning(refusal))
    return { message: `this server refuses a process, because ${detail}`, remedy: REMEDY_OF_NAMESAKE }
  const peer =
    serverId || member?.serverId || (dialled ? `the server at ${dialled}` : 'a server that dials it')
  const who = by === 'remote' ? `${peer} refuses this server` : `this server refuses ${peer}`
  const remedy = awaitsRetirement(refusal)
    ? `The new server is admitted once the former one of its name is retired. ${comingRetirement(peer)}`
    : reason === 'name-in-use'
      ? remedyOfNameInUse(refusal, facts)
      : REMEDIES[reason]
  return { message: `${who} (${reason}): ${detail}`, remedy }
}

/**
 * Says what to mend if something other than its loss explains why a server is away. Retiring such a server, or
 * recovering the group without it, would split a mesh whose servers are all intact.
 */
export function explainAbsence(facts: HealthFacts, server: PeerFacts): string | undefined {
  const { backend, secondBackend, swarm, nameRefused } = facts.status
  const mayConcern = ({ member, serverId }: KnownRefusal) => (member ? member === server : serverId === '')
  if (
    nameRefused !== undefined ||
    refusalsOf(facts).some((each) => mayConcern(each) && !awaitsRetirement(each))
  )
    return 'Mend the refused link, which may be all that keeps them apart.'
  if (server.address === '' && [backend, secondBackend, swarm].some((relay) => relay?.connected === false))
    return 'Bring back the backend or the DHT, by which the servers reach each other.'
  if (facts.blockedByNat?.includes(server.serverId))
    return `${server.serverId} is running, so mend the NAT between the two servers.`
  if (server.hasSilentLink)
    return `The link to ${server.serverId} is still open, so check whether its process is frozen.`
  // A process that ends closes its links. After a long time, a machine that is gone becomes the likelier cause.
  if (server.reason.includes(SILENCE) && (server.silentMs ?? server.forMs) < LONG_ABSENCE_MS)
    return `The link to ${server.serverId} fell silent instead of closing, so check whether its process is frozen, and its machine and network.`
  return undefined
}
