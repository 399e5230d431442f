import t from 'tap'
import { compare, type MissingReplies, type ProbeResult } from '../../src/saves/core/store-seniority.js'

/** The most senior server comes first. */
function verdictOf(sights: ProbeResult[], unheard: Partial<MissingReplies> = {}) {
  const testimonies = sights.map((result, sinceMs) => ({ server: `s${sinceMs}`, sinceMs, result }))
  return compare({ server: 'own', sinceMs: 9 }, testimonies, { silent: [], ...unheard }).kind
}

t.test('a server cannot vouch for a store while its senior cannot tell', async (t) => {
  t.equal(verdictOf(['unknown', 'seen']), 'unchecked')
  t.equal(verdictOf(['seen'], { silent: ['mute'] }), 'unchecked')
  t.equal(verdictOf(['absent', 'seen', 'unknown', 'unseen']), 'agrees')
  t.equal(verdictOf(['unknown', 'unseen']), 'differs')
})

t.test('an absent opponent counts until another senior agrees', async (t) => {
  t.equal(verdictOf([], { disagreeingServer: 'away' }), 'unchecked')
  t.equal(verdictOf(['seen'], { disagreeingServer: 'away' }), 'agrees')
})
