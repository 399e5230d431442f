import '../without-async-hooks.js'

import t from 'tap'
import { MUTANTS } from '../../simulation/mutants/all.js'
import { drawRunOptions } from '../../simulation/run/options.js'
import { simulate } from '../../simulation/run/simulate.js'

/** One in which the copy knows that there are three voters, and nobody knows that it is one. */
const SEED = 3

t.test('a voter whose disk went back to an older copy breaks no promise of the group', async (t) => {
  const { violation, excuse } = await simulate(drawRunOptions(SEED, 'older-copy-hunt'))
  t.equal(violation, undefined)
  t.equal(excuse, undefined)
})

t.test('if it counted at once, an acknowledged write would be gone', async (t) => {
  const mutant = MUTANTS.find(({ name }) => name === 'a-voter-from-an-older-copy-counts-at-once')
  const { violation } = await simulate(drawRunOptions(SEED, 'older-copy-hunt'), { mutant })
  t.match(violation?.invariant, /^RAFT-/)
})
