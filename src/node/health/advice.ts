import { countText } from '../../base/util/count-text.js'
import { describeUnidentified, REMEDY_OF_UNIDENTIFIED } from '../../saves/core/store-refusals.js'
import type { StoreGroup, StoreLabel } from '../../saves/core/store-uses.js'
import { REJOINING_REMEDY } from '../lifecycle/restored-directory.js'
import { isAway, isOffDuty, isStopped } from './absences.js'
import type { HealthFacts, PeerFacts } from './health-facts.js'

/** A decision or a change of configuration that would spare trouble later. It has no part in the verdict. */
export interface Advice {
  readonly topic: 'keepers' | 'links' | 'members' | 'protections' | 'saves'
  readonly message: string
  readonly remedy: string
}

const MAX_GROUPS_NAMED = 10
const SET_KEEPERS =
  'Run two or more keepers, so that a server which stops leaves its rights with them. If no server is named a keeper, every lasting one without a kind is one. Otherwise set `keeper: true`, which is keeper=true in the silo-mesh.properties of a Java game.'

/** Servers without a kind all may vote, so too many that are off cost the majority. */
export const SPARE_VOTES =
  "Set `kind: 'game'` (SILO_MESH_KIND=game) on each server that is often off, so that it gives up its vote at its next start. Of fewer than three servers that remain, only one votes."

export const RESTORED_SAVES: Advice = {
  topic: 'saves',
  message:
    'after a restore of the whole mesh, the saves from before it are refused, unless it has restored their store too',
  remedy:
    '`silo-mesh saves accept --before-restore` lets them load as they are. If a save is newer than the backup, even a closed one, ' +
    'what its player took in between is doubled and what they put in is lost. For an older save it is the reverse.',
}

export const RESTORED_ALONE: Advice = {
  topic: 'saves',
  message: 'this server was restored without its mesh, and admits no login until it finds that mesh',
  remedy: REJOINING_REMEDY,
}

export function advise(facts: HealthFacts): Advice[] {
  if (facts.isRetired) return []
  return [
    adviseKeepers(facts),
    adviseMembers(facts),
    adviseOffDuty(facts),
    adviseLinks(facts),
    adviseTakeOver(facts),
  ].filter((advice) => advice !== undefined)
}

/** This is no finding, because the mesh cannot tell a mistake from a game that has a store for each realm. */
export function adviseStores(groups: readonly StoreGroup[]): Advice[] {
  if (groups.length < 2) return []
  const described = groups.slice(0, MAX_GROUPS_NAMED).map(({ servers, stores }) => {
    const places = stores.map(({ identity, place }) => `${place} (${identity})`)
    return `${servers.join(', ')} in ${places.join(' and ')}`
  })
  const more = groups.length > MAX_GROUPS_NAMED ? `; and ${groups.length - MAX_GROUPS_NAMED} more` : ''
  return [
    {
      topic: 'saves',
      message: `servers keep their players in different stores, so a player has another save on each: ${described.join('; ')}${more}`,
      remedy:
        'Unless that is intended, as among friends who host at home, give all servers the same table or the same folder on one machine, and restart them. Then run `silo-mesh saves forget-store <id>` for the wrong store.',
    },
  ]
}

/** A check that cannot be made is no finding, so that it changes no exit code. */
export function adviseUncheckedStores(stores: readonly StoreLabel[], unchecked: readonly string[]): Advice[] {
  const advice = (messages: readonly string[], remedy: string) =>
    messages.slice(0, MAX_GROUPS_NAMED).map((message): Advice => ({ topic: 'saves', message, remedy }))
  return [
    ...advice(
      stores.flatMap((store) => describeUnidentified(store) ?? []),
      REMEDY_OF_UNIDENTIFIED,
    ),
    ...advice(
      unchecked,
      'Until that check can be made, make sure yourself that all servers name the same database or folder.',
    ),
  ]
}

const names = (servers: readonly PeerFacts[]) => servers.map(({ serverId }) => serverId).join(', ')

function adviseKeepers({ servers, status }: HealthFacts): Advice | undefined {
  const holders = servers.filter((server) => isStopped(server) && server.outOfReach > 0n)
  // A server without a kind becomes a keeper only once it has loaded.
  if (holders.length === 0) return status.standing === 'ready' ? adviseFirstKeepers(servers) : undefined
  const items = holders.reduce((sum, { outOfReach }) => sum + outOfReach, 0n)
  const remedy = servers.some((server) => server.keeper && !isAway(server))
    ? 'Before its next long downtime, run the command `hand-over` on that server while another keeper stays. A stop gives only what it can in five seconds, and nothing to keepers that stop too.'
    : SET_KEEPERS
  const cause = holders.every(({ status }) => status === 'left') ? 'stop' : 'absence'
  return {
    topic: 'keepers',
    message: `the ${cause} of ${names(holders)} has put ${countText(items)} items out of reach`,
    remedy,
  }
}

function adviseFirstKeepers(servers: readonly PeerFacts[]): Advice | undefined {
  if (servers.length < 2 || servers.some(({ keeper }) => keeper)) return undefined
  return {
    topic: 'keepers',
    message: 'this mesh has no keeper, so even a clean stop of a server locks what was deposited there',
    remedy: SET_KEEPERS,
  }
}

function adviseMembers({ raft, servers }: HealthFacts): Advice | undefined {
  const voters = raft?.peers.filter(({ voter }) => voter) ?? []
  const absent = servers.filter(
    (server) => isAway(server) && voters.some(({ serverId }) => serverId === server.serverId),
  )
  const stopped = absent.filter(isStopped)
  const majority = Math.floor(voters.length / 2) + 1
  const spare = voters.length - absent.length - majority
  if (stopped.length === 0 || spare > 0) return undefined
  const danger = spare === 0 ? 'cannot lose another voter' : 'has no majority'
  return {
    topic: 'members',
    message: `with ${names(stopped)} stopped, the Raft group ${danger}`,
    remedy: SPARE_VOTES,
  }
}

/** Such a server causes no finding, since players do not miss it, but the operator's tools do. */
function adviseOffDuty({ servers }: HealthFacts): Advice | undefined {
  const awaited = servers.filter(
    (server) => isOffDuty(server) && !server.hasStandingReport && !server.isDisposable,
  )
  if (awaited.length === 0) return undefined
  return {
    topic: 'members',
    message: `without ${names(awaited)}, no backup with saves is consistent, and rollbacks cannot finish`,
    remedy:
      'Start every server before such a job, or see "Servers that are often off" in docs/operations/running.md.',
  }
}

/** Servers without an address cannot link with each other, unless a swarm or a backend connects them. */
function adviseLinks({ servers }: HealthFacts): Advice | undefined {
  const listeners = servers.filter(({ address }) => address !== '')
  const diallers = servers.filter((server) => server.address === '' && !isAway(server))
  const hasOneLink = diallers.some(({ linkedWith }) => linkedWith?.length === 1)
  if (listeners.length !== 1 || diallers.length < 2 || !hasOneLink) return undefined
  return {
    topic: 'links',
    message: `only ${names(listeners)} listens, so the others are cut off from each other whenever it stops`,
    remedy: 'Set `listen` on every server that others can reach, and at least on two.',
  }
}

function adviseTakeOver({ unwatchable = [] }: HealthFacts): Advice | undefined {
  if (unwatchable.length === 0) return undefined
  return {
    topic: 'saves',
    message:
      `this server reaches ${unwatchable.join(', ')} only through a published port, a proxy or their own dial, so it cannot tell a crash there from silence. ` +
      'Their players then wait for the take-over until `takeOverSilentAfterMs`, usually a minute, or until that server is back',
    remedy:
      "Let each server listen and advertise an address that leads straight to its process, such as the container's own address in a shared network, or the host's with host networking.",
  }
}
