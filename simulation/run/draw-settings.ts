import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import type { ServerKind } from '../../src/node/config/kinds.js'
import type { RunOptions } from './options.js'

type Kinds = readonly (ServerKind | undefined)[]
type Draw = (all: readonly number[], random: SeededRandom) => Partial<RunOptions>

const OCCASIONAL_SHARE = 0.3

/** The settings that an owner gives the servers. Most meshes have equal ones. */
export function drawSettings(all: readonly number[], random: SeededRandom): Partial<RunOptions> {
  const draws: readonly Draw[] = [
    equal,
    equal,
    equal,
    equal,
    equal,
    planned,
    planned,
    mixed,
    mixed,
    overridden,
  ]
  return random.pick(draws)(all, random)
}

/** No server has a kind or `found`. */
function equal(all: readonly number[], random: SeededRandom): Partial<RunOptions> {
  const kinds = all.map(() => undefined)
  return { ...rolesOf(kinds), ...sharing(all, random.chance(0.6) ? all : someOf(all, random)) }
}

/** One keeper or three, and a kind for every other server. The first keeper is the founder, unless three choose. */
function planned(all: readonly number[], random: SeededRandom): Partial<RunOptions> {
  const keepers = all.slice(0, random.pick([1, 3, 3]))
  const roles = rolesOf(all.map((server) => (keepers.includes(server) ? 'keeper' : otherKind(random))))
  if (keepers.length > 1 && random.chance(0.5)) return { ...roles, ...sharing(all, keepers) }
  return { ...roles, peers: all.map((server) => keepers.filter((keeper) => keeper !== server)) }
}

/** One or two named keepers among servers without a kind. */
function mixed(all: readonly number[], random: SeededRandom): Partial<RunOptions> {
  const keepers = random.shuffle([...all]).slice(0, random.integer(1, 2))
  const kinds = all.map((server) => (keepers.includes(server) ? 'keeper' : undefined))
  return { ...rolesOf(kinds), ...sharing(all, all) }
}

/** Equal servers, and perhaps some whose kinds keep them from voting and from keeping rights. */
function overridden(all: readonly number[], random: SeededRandom): Partial<RunOptions> {
  const equals = all.slice(0, 3)
  const kinds = all.map((server) => (equals.includes(server) ? undefined : otherKind(random)))
  return { ...rolesOf(kinds), ...sharing(all, equals) }
}

/** The named keepers keep rights and vote. Without any, the servers that have no kind do. */
function rolesOf(kinds: Kinds): Partial<RunOptions> {
  const keeping = kinds.includes('keeper') ? 'keeper' : undefined
  const all = [...kinds.keys()]
  return {
    kinds,
    keepers: all.filter((server) => kinds[server] === keeping),
    nonVoters: all.filter((server) => kinds[server] !== keeping),
  }
}

function sharing(all: readonly number[], list: readonly number[]): Partial<RunOptions> {
  return { selfFounding: 'shared', peers: all.map(() => list) }
}

function someOf(all: readonly number[], random: SeededRandom): number[] {
  return random.shuffle([...all]).slice(0, random.integer(2, 3))
}

function otherKind(random: SeededRandom): ServerKind {
  return random.chance(OCCASIONAL_SHARE) ? 'occasional' : 'game'
}
