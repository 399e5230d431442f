/**
 * `npm run games -- [--seeds N] [--seed FIRST] [GAME...]` divides so many seeds among the manual's recipes and the game without a planted
 * mistake. Without `--seed`, they are fresh ones.
 */

import { log } from 'node:console'
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { type GameTest, testGame } from 'silo-mesh/testing'
import { plantedGame } from '../testing/planted-game.js'
import { RECIPE_GAMES } from './recipe-games.js'

const GAMES: typeof RECIPE_GAMES = {
  ...RECIPE_GAMES,
  'role-playing': (seeds) => testGame({ ...(plantedGame() as unknown as GameTest), ...seeds }),
}

const { positionals, values } = parseArgs({
  allowPositionals: true,
  options: {
    seeds: { type: 'string', default: '200' },
    seed: { type: 'string', default: String(randomInt(1e9)) },
  },
})
const names = positionals.length > 0 ? positionals : Object.keys(GAMES)
if (!names.every((name) => name in GAMES)) throw new Error(`the games are ${Object.keys(GAMES).join(', ')}`)
const seeds = Math.ceil(Number(values.seeds) / names.length)

for (const [index, name] of names.entries()) {
  const seed = Number(values.seed) + index * seeds
  try {
    const { actions, faults } = await GAMES[name]!({ seed, seeds, onProgress() {} })
    const struck = Object.values(faults).reduce((sum, count) => sum + count, 0)
    log(
      `${name}: exact in ${seeds} seeds from ${seed}, through ${struck} faults and ${JSON.stringify(actions)}`,
    )
  } catch (error) {
    const failing = (error as { seed?: number }).seed
    log(
      `${name}: ${String(error)}\nnpm run games -- --seeds ${failing === undefined ? seeds : 1} --seed ${failing ?? seed} ${name}`,
    )
    process.exitCode = 1
  }
}
