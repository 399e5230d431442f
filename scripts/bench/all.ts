import { allOfItems } from './all-of-items.js'
import { anchors } from './anchors.js'
import { backendLoads } from './backend-loads.js'
import { backends } from './backends.js'
import type { Benchmark } from './benchmark.js'
import { churn } from './churn.js'
import { crowd } from './crowd.js'
import { databases } from './databases.js'
import { gameApi } from './game-api.js'
import { large } from './large.js'
import { listing } from './listing.js'
import { local } from './local.js'
import { network } from './network.js'
import { previous } from './previous.js'
import { propagation } from './propagation.js'
import { rights } from './rights.js'
import { scale } from './scale.js'
import { search } from './search.js'
import { sqliteStalls } from './sqlite-stalls.js'
import { strong } from './strong.js'
import { sync } from './sync.js'
import { withdraw } from './withdraw.js'

/** By the name given on the command line. A new benchmark is a file of its own and a line here. */
export const BENCHMARKS: ReadonlyMap<string, Benchmark> = new Map([
  ['anchors', anchors],
  ['backends', backends],
  ['loads', backendLoads],
  ['items', allOfItems],
  ['listing', listing],
  ['churn', churn],
  ['crowd', crowd],
  ['databases', databases],
  ['game-api', gameApi],
  ['large', large],
  ['local', local],
  ['network', network],
  ['previous', previous],
  ['propagation', propagation],
  ['rights', rights],
  ['scale', scale],
  ['search', search],
  ['sqlite', sqliteStalls],
  ['strong', strong],
  ['sync', sync],
  ['withdraw', withdraw],
])
