import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { forFounders } from './for-founders.js'
import type { RunOptions } from './options.js'

/**
 * How the lists of `peers` relate in a mesh in which no server has `found`:
 * - 'shared': all name the same two or more servers, with or without themselves, so the mesh must found its group.
 * - 'overlapping': they have a server in common. The mesh may be unable to choose, but never founds two groups.
 * - 'disjoint': two meshes found a group each, and meet later.
 */
export type PeerLists = 'shared' | 'overlapping' | 'disjoint'

export const SELF_FOUNDING_SERVERS = 5
/** With disjoint lists, these servers form the smaller mesh. */
export const SMALLER_MESH: readonly number[] = [0, 1]
const DISJOINT = [SMALLER_MESH, SMALLER_MESH, [2, 3], [2, 3], [0, 2, 3]]
/** Any four seeds in a row try each. */
const LISTS: readonly PeerLists[] = ['disjoint', 'shared', 'overlapping', 'overlapping']

/** The hardware and the timings of `founders`, on lasting servers without kinds. */
export function forSelfFounding(options: RunOptions, random: SeededRandom): RunOptions {
  const { secondFounder: _, ...drawn } = forFounders(options, random.fork('founders'))
  const all = [...options.names.keys()]
  const lists = LISTS[options.seed % LISTS.length]!
  const peers =
    lists === 'disjoint' ? DISJOINT : (lists === 'shared' ? drawShared : drawOverlapping)(all, random)
  const otherShare = random.pick([0, 0.3])
  const spell = (peer: number) =>
    (random.chance(otherShare) ? random.pick([[true], [true, false]]) : [false]).map((isOther) => ({
      peer,
      isOther,
    }))
  return {
    ...drawn,
    selfFounding: lists,
    kinds: all.map(() => undefined),
    nonVoters: [],
    peers,
    spellings: peers.map((listed) => listed.flatMap(spell)),
    durability: all.map(() => 'group'),
    worlds: all.map(() => []),
    places: [{ storage: 'vault', world: undefined }],
    core: all,
    safetyMs: lists === 'disjoint' ? 60_000 : 15_000,
  }
}

function drawShared(all: readonly number[], random: SeededRandom): number[][] {
  const list = random.shuffle([...all]).slice(0, random.integer(2, all.length))
  const omitsItself = list.length > 2 && random.chance(0.4)
  return all.map((server) => list.filter((peer) => peer !== server || !omitsItself))
}

/** Some lists have the common server alone, and even its own may. All can agree on it if it has the lowest name. */
function drawOverlapping(all: readonly number[], random: SeededRandom): number[][] {
  const common = random.chance(0.5) ? 0 : random.pick(all)
  const share = random.pick([0, 0.3, 0.6])
  return all.map(() => all.filter((peer) => peer === common || random.chance(share)))
}
