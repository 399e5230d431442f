import type { SeededRandom } from '../../../base/util/seeded-random.js'
import type { Lane } from '../../../platform/link-proxy.js'
import { dropPackets } from '../../../platform/network-namespace.js'
import { BACKEND } from '../links.js'
import type { FaultRecipe } from '../scripted-fault.js'
import type { Stage } from '../stage.js'
import { list, seen, sum, theyAre } from './words.js'

const SLOW_DELAY_MS = 100
const MOST_DELAY_MS = 2_000
const SLOW_BYTES_PER_SECOND = 100_000

type Names = readonly string[]

/** A backend is on the side of `some`. */
export function split(stage: Stage, some: Names, others: Names): FaultRecipe {
  const near = stage.backend ? [...some, BACKEND] : some
  return cut(`${theyAre(near)} cut off from ${list(others)}`, [some, others], bothWays(stage, near, others))
}

/** A backend is on the side of `to`. */
export function cutOneWay({ backend, network }: Stage, from: Names, to: Names): FaultRecipe {
  const far = backend ? [BACKEND] : to
  return cut(`nothing from ${list(from)} arrives at ${list(far)}`, [from, to], network.between(from, far))
}

export function slow(stage: Stage, servers: Names, random: SeededRandom): FaultRecipe {
  const begin = async () => {
    const lanes = bothWays(stage, servers, everybody(stage))
    const passed = () => sum(lanes.map(({ passedBytes }) => passedBytes))
    const before = passed()
    const delayMs = () => random.delay(SLOW_DELAY_MS, MOST_DELAY_MS)
    const restore = change(lanes, { delayMs, bytesPerSecond: SLOW_BYTES_PER_SECOND })
    return async () => {
      restore()
      return seen(passed() - before, 'bytes came late')
    }
  }
  return { title: `the network of ${list(servers)} is slow`, servers, begin }
}

export function reset(stage: Stage, servers: Names): FaultRecipe {
  const begin = async () => {
    const connections = stage.network.reset(servers, everybody(stage))
    return async () => seen(connections, 'connections were reset')
  }
  return { title: `the connections of ${list(servers)} are reset`, servers, begin }
}

export function reorder(stage: Stage, servers: Names, random: SeededRandom): FaultRecipe {
  const begin = async () => {
    let late = 0
    const connectDelayMs = () => {
      late += 1
      return random.integer(1, MOST_DELAY_MS)
    }
    const restore = change(bothWays(stage, servers, everybody(stage)), { connectDelayMs })
    stage.network.reset(servers, everybody(stage))
    return async () => {
      restore()
      return seen(late, 'connections came late')
    }
  }
  return { title: `new connections of ${list(servers)} overtake each other`, servers, begin }
}

export function losePackets({ servers }: Stage, share: number): FaultRecipe {
  const begin = async () => {
    const end = await dropPackets(share)
    return async () => seen(await end(), 'packets were dropped')
  }
  return { title: `the kernel drops ${100 * share} % of all packets`, servers: [...servers.keys()], begin }
}

function cut(title: string, sides: readonly [Names, Names], lanes: readonly Lane[]): FaultRecipe {
  const bytes = () => sum(lanes.map(({ heldBytes }) => heldBytes))
  const connections = () => sum(lanes.map(({ heldConnections }) => heldConnections))
  const begin = async () => {
    const [bytesBefore, connectionsBefore] = [bytes(), connections()]
    const heal = lanes.map((lane) => lane.cut())
    return async () => {
      for (const mend of heal) mend()
      return [
        ...seen(bytes() - bytesBefore, 'bytes had to wait'),
        ...seen(connections() - connectionsBefore, 'connections had to wait'),
      ]
    }
  }
  return { title, servers: sides.flat(), sides, begin }
}

/** Changes the lanes, and returns a function that restores them. */
function change(
  lanes: readonly Lane[],
  to: Partial<Pick<Lane, 'delayMs' | 'connectDelayMs' | 'bytesPerSecond'>>,
): () => void {
  const before = lanes.map(({ bytesPerSecond, connectDelayMs, delayMs }) => ({
    bytesPerSecond,
    connectDelayMs,
    delayMs,
  }))
  for (const lane of lanes) Object.assign(lane, to)
  return () => {
    for (const [index, lane] of lanes.entries()) Object.assign(lane, before[index])
  }
}

function bothWays({ network }: Stage, some: Names, others: Names): Lane[] {
  return [...new Set([...network.between(some, others), ...network.between(others, some)])]
}

function everybody({ servers }: Stage): Names {
  return [...servers.keys(), BACKEND]
}
