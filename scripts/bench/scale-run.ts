/** The thread in which `bench scale` measures a mesh of one size. */

import { parentPort, workerData } from 'node:worker_threads'
import { inspect } from '../../src/node/inspect.js'
import { Ballast } from './ballast.js'
import { rounded } from './report.js'
import { type FleetServer, VirtualFleet } from './virtual-fleet.js'

/** Signatures are repeated once within twenty seconds of a write, so a mesh is at rest only after that. */
const SETTLING_SECONDS = 21
const IDLE_SECONDS = 5
/** A deposit's messages and those of a join are counted for so long. Signatures follow a write within a second. */
const DEPOSIT_SECONDS = 2
const JOIN_SECONDS = 5
/** The messages that a write can cause. Those of these types that a mesh sends at rest are subtracted. */
const OF_A_WRITE = ['delta', 'acknowledge', 'acknowledgeRequest', 'holdings', 'signedSum', 'digest']
/** About the array buffers that a run allocates for good, for each pair of servers. */
const BALLAST_BYTES_PER_PAIR = 8_000
const MESSAGES_PER_TRIM = 16

export type ScaleResult = Awaited<ReturnType<typeof measure>>
/** What the thread tells the benchmark: lines for the report, and at last the result. */
export type ScaleNews = string | ScaleResult

const tell = (news: ScaleNews) => parentPort!.postMessage(news)
tell(await measure(workerData, tell))

async function measure(size: number, line: (text: string) => void) {
  using fleet = new VirtualFleet()
  const ballast = new Ballast(BALLAST_BYTES_PER_PAIR * size ** 2)
  let messages = 0
  fleet.onMessage = () => {
    if (++messages % MESSAGES_PER_TRIM === 0) ballast.trim()
  }
  const startedCpu = process.cpuUsage()
  const step = (label: string, value: string) =>
    line(
      `  ${label.padEnd(52)} ${value}  (${Math.round(process.cpuUsage(startedCpu).user / 1e6)} s of CPU so far)`,
    )
  line(`${size} servers`)

  await fleet.grow(size)
  const formed = await fleet.secondsUntil(() => isFormed(fleet))
  await fleet.pass(SETTLING_SECONDS * 1_000)
  step('all know each other and have the strong keys', `${formed?.toFixed(1)} s after the last start`)

  const edges = edgesOf(fleet)
  const edgeLinksMax = Math.max(...edges.map((edge) => fleet.linksOf(edge)))
  const hubLinksMax = Math.max(...fleet.servers.map((server) => fleet.linksOf(server)))
  step('most links of an edge, of any server', `${edgeLinksMax}, ${hubLinksMax} (all to all: ${size - 1})`)

  fleet.takeTraffic()
  await fleet.pass(IDLE_SECONDS * 1_000)
  const idle = fleet.takeTraffic()
  const rateOf = ({ name }: FleetServer) => Math.round((idle.sentBytes.get(name) ?? 0) / IDLE_SECONDS)
  const edgeIdle = Math.max(...edges.map(rateOf))
  const hubIdle = Math.max(...fleet.servers.map(rateOf))
  step('bytes a second at rest: busiest edge, busiest server', `${edgeIdle}, ${hubIdle}`)

  const deposit = await measureDeposit(fleet, edges.at(-1)!, countOf(idle.byType) / IDLE_SECONDS)
  step('one deposit', `${deposit.messages} messages, at most ${deposit.hops} hops`)

  const joiner = await fleet.start()
  await fleet.pass(JOIN_SECONDS * 1_000)
  const joinBytes = Math.round(fleet.takeTraffic().bytes - (idle.bytes * JOIN_SECONDS) / IDLE_SECONDS)
  const hasJoined = isFormed(fleet) && joiner.node.storage('vault').visible('diamond') > 0n
  step('one join', `${Math.round(joinBytes / 1_000)} kB in the whole mesh`)

  const afterDeaths = await killMany(fleet)
  step('healed after a tenth and half of the hubs die', `${afterDeaths} s`)
  const split = await splitInHalves(fleet)
  step('each half works after a split, and all after its end', `${split.halves} s, ${split.healed} s`)

  const stages = [formed, afterDeaths, split.halves, split.healed]
  return {
    servers: size,
    converged: hasJoined && deposit.hasArrived && stages.every((seconds) => seconds !== undefined),
    edge_links_max: edgeLinksMax,
    hub_links_max: hubLinksMax,
    edge_idle_bytes_per_s: edgeIdle,
    hub_idle_bytes_per_s: hubIdle,
    messages_per_deposit: deposit.messages,
    deposit_hops_max: deposit.hops,
    join_bytes: joinBytes,
    heal_after_deaths_s: afterDeaths ?? null,
    heal_within_halves_s: split.halves ?? null,
    heal_after_split_s: split.healed ?? null,
    links_ratio: rounded(edgeLinksMax / (size - 1), 4),
  }
}

/** In a flat mesh, every server counts as an edge. */
function edgesOf({ servers }: VirtualFleet): FleetServer[] {
  return servers.filter(({ node }) => inspect(node).tier !== 'core')
}

function isFormed({ servers }: VirtualFleet): boolean {
  const revision = inspect(servers[0]!.node).strongState.revision
  return servers.every(({ node }) => {
    const { partitions, strongState } = inspect(node)
    return (
      partitions.get('')!.replicas().length >= servers.length &&
      revision > 0 &&
      strongState.revision === revision
    )
  })
}

async function measureDeposit(fleet: VirtualFleet, writer: FleetServer, idlePerSecond: number) {
  const hops = new Map([[writer.name, 0]])
  const { replica } = inspect(writer.node)
  fleet.onMerged = (server, peer, merged) => {
    if (merged === replica && !hops.has(server)) hops.set(server, hops.get(peer)! + 1)
  }
  const reached = writer.node.storage('vault').deposit('diamond', 100).reached('STRONG')
  await Promise.all([fleet.passUntil(reached), fleet.pass(DEPOSIT_SECONDS * 1_000)])
  const { byType } = fleet.takeTraffic()
  const messages = Math.round(countOf(byType) - idlePerSecond * DEPOSIT_SECONDS)
  return { messages, hops: Math.max(...hops.values()), hasArrived: hops.size === fleet.servers.length }
}

function countOf(byType: ReadonlyMap<string, { readonly count: number }>): number {
  return OF_A_WRITE.reduce((sum, type) => sum + (byType.get(type)?.count ?? 0), 0)
}

function killMany(fleet: VirtualFleet): Promise<number | undefined> {
  const core = fleet.servers.filter(({ node }) => inspect(node).tier === 'core')
  // Half of the hubs could be a majority of the voters, whose loss only an operator can mend.
  const voters = (fleet.servers[0]!.node.raft.view()?.peers ?? []).filter(({ voter }) => voter)
  const spared = new Set(voters.slice(0, Math.ceil(voters.length / 2)).map(({ serverId }) => serverId))
  const hubs = core.filter(({ name }) => !spared.has(name)).slice(0, Math.ceil(core.length / 2))
  const others = edgesOf(fleet).filter(({ name, number }) => number % 10 === 9 && !spared.has(name))
  for (const server of [...hubs, ...others]) fleet.kill(server)
  return secondsUntilWorking(fleet, [[...fleet.servers]], 'after-deaths')
}

async function splitInHalves(fleet: VirtualFleet) {
  const sides = [0, 1].map((side) => fleet.servers.filter((_, index) => index % 2 === side))
  const heal = fleet.split(sides[0]!, sides[1]!)
  const halves = await secondsUntilWorking(fleet, sides, 'split')
  heal()
  return { halves, healed: await secondsUntilWorking(fleet, [[...fleet.servers]], 'healed') }
}

/** A side works when all its servers see a deposit of its last one, and another of them takes from it for good. */
async function secondsUntilWorking(fleet: VirtualFleet, sides: readonly FleetServer[][], storage: string) {
  const taken = new Set<number>()
  const isSeen = (side: readonly FleetServer[], index: number) =>
    side.every(({ node }) => node.storage(storage).quantity(`item_${index}`) > 0n)
  for (const [index, side] of sides.entries())
    side.at(-1)!.node.storage(storage).deposit(`item_${index}`, 100)
  const works = (side: readonly FleetServer[], index: number) => {
    if (side.at(-2)?.node.storage(storage).tryWithdraw(`item_${index}`, 1)) taken.add(index)
    return taken.has(index) && isSeen(side, index)
  }
  const seconds = await fleet.secondsUntil(() => sides.map(works).every(Boolean))
  return seconds === undefined ? undefined : rounded(seconds, 1)
}
