import type { Benchmark } from './benchmark.js'
import { busy } from './busy.js'
import { core } from './core.js'
import { crowd } from './crowd.js'
import { factory } from './factory.js'
import { gameApi } from './game-api.js'
import { local } from './local.js'
import { million } from './million.js'
import { network } from './network.js'
import { paced } from './paced.js'
import { propagation } from './propagation.js'
import { ranking } from './ranking.js'
import { regions } from './regions.js'
import { rights } from './rights.js'
import { scale } from './scale.js'
import { search } from './search.js'
import { strong } from './strong.js'
import { sync } from './sync.js'
import { week } from './week.js'
import { withdraw } from './withdraw.js'

/** By the name given on the command line. A new benchmark is a file of its own and a line here. */
export const BENCHMARKS: ReadonlyMap<string, Benchmark> = new Map([
  ['busy', busy],
  ['regions', regions],
  ['core', core],
  ['crowd', crowd],
  ['factory', factory],
  ['game-api', gameApi],
  ['local', local],
  ['million', million],
  ['network', network],
  ['paced', paced],
  ['propagation', propagation],
  ['ranking', ranking],
  ['rights', rights],
  ['scale', scale],
  ['search', search],
  ['strong', strong],
  ['sync', sync],
  ['week', week],
  ['withdraw', withdraw],
])
