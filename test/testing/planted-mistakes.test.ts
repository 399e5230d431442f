import t from 'tap'
import { testGame } from '../../src/testing.js'
import { MISTAKES, plantedGame } from './planted-game.js'

const QUIET = { onProgress() {}, shrinkRuns: 0 }

for (const mistake of MISTAKES)
  t.test(`testGame finds this mistake within its 100 seeds: ${mistake}`, async (t) => {
    const { message, seed } = await testGame({ ...plantedGame(mistake), ...QUIET }).catch((error) => error)
    t.match(message, /^\d+ game:\w+ (duplicated|lost)\n/, `seed ${seed}`)
  })

t.test('the same game passes without a mistake, through every kind of fault', async (t) => {
  const { actions, faults } = await testGame({ ...plantedGame(), ...QUIET, seeds: 30 })
  t.ok(Math.min(...Object.values(actions), ...Object.values(faults)) > 0)
})
