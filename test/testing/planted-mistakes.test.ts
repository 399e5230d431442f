import t from 'tap'
import { testGame } from '../../src/testing.js'
import { MISTAKES, type Mistake, plantedGame } from './planted-game.js'

const QUIET = { onProgress() {}, shrinkRuns: 0 }

/** The library renders these harmless. */
const PREVENTED: readonly Mistake[] = ['shared pouch', 'ignored onEnded']

for (const mistake of MISTAKES.filter((each) => !PREVENTED.includes(each)))
  t.test(`testGame finds this mistake within its 100 seeds: ${mistake}`, async (t) => {
    const { message, seed } = await testGame({ ...plantedGame(mistake), ...QUIET }).catch((error) => error)
    t.match(message, /^\d+ game:\w+ (duplicated|lost)\n/, `seed ${seed}`)
  })

t.test('a shared pouch fails at the login, before it can double anything', async (t) => {
  await t.rejects(testGame({ ...plantedGame('shared pouch'), ...QUIET }), {
    message: /^logIn threw .*same inventory/,
  })
})

t.test('a character who plays on after the end of its session has nothing to steal', async (t) => {
  await t.resolves(testGame({ ...plantedGame('ignored onEnded'), ...QUIET, seeds: 10 }))
})

t.test('the same game passes without a mistake, through every kind of fault', async (t) => {
  const { actions, faults } = await testGame({ ...plantedGame(), ...QUIET, seeds: 30 })
  t.ok(Math.min(...Object.values(actions), ...Object.values(faults)) > 0)
})
