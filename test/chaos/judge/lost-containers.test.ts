import t from 'tap'
import { historyOf } from '../../../src/chaos/core/history/history.js'
import type { Recovery } from '../../../src/chaos/core/history/records.js'
import { playersItems } from '../../../src/chaos/core/judge/players/count.js'
import { recoversAlone } from '../../../src/chaos/core/judge/recovery.js'

const GEM = 'game:gem'

/** Steve inserts 10 of his 64 gems on a server that is then lost. He ends with all 64, and the vault with the 10. */
function day({ movedAt = 0, accepted = false, recovery = {} as Partial<Recovery> }) {
  const players = { names: ['steve'], saves: 'folder', created: { [GEM]: 64 }, silentMs: 60_000 }
  const run = { scenario: 'day', title: '', seed: 1, seconds: 1, servers: ['s1', 'pod'], disposable: ['pod'] }
  const login = { type: 'login', player: 'steve', outcome: 'ok' } as const
  const loaded = { login: 'first', gift: 0, movedAt }
  const move = {
    id: 'move',
    server: 'pod',
    login: 'first',
    storage: 'vault',
    asked: { [GEM]: 10 },
    moved: 10,
  }
  const pod = ['pod']
  return historyOf([
    { type: 'run', ...run, players },
    {
      type: 'fault',
      title: 'lost',
      start: 300,
      end: 900,
      servers: pod,
      down: pod,
      lostDisk: pod,
      effects: [],
    },
    { ...login, id: 'first', server: 'pod', start: 10, end: 20, loadedAt: 15 },
    { type: 'insert', ...move, start: 100, end: 110, outcome: 'ok' },
    { ...login, id: 'second', server: 's1', start: 400, end: 500, loadedAt: 450, loaded, accepted },
    { type: 'recovery', server: 's1', locked: 0, hasQuorum: true, ...recovery },
    { type: 'inventory', player: 'steve', login: 'second', items: { [GEM]: 64 }, debts: {}, awaited: [] },
    { type: 'read', server: 's1', at: 1_000, quantities: [['vault', GEM, '10']], anchors: [] },
  ])
}

t.test('only an unsaved move on a lost disposable server excuses a wrong count', async (t) => {
  t.equal(playersItems(day({ movedAt: 50 })).verdict, 'pass')
  t.equal(playersItems(day({ movedAt: 120 })).verdict, 'fail')
})

t.test('a mesh that needs an operator fails', async (t) => {
  t.equal(recoversAlone(day({})).verdict, 'pass')
  t.match(recoversAlone(day({ recovery: { locked: 3 } })).findings, [{ text: /3 items stay out of reach/ }])
  t.match(recoversAlone(day({ recovery: { hasQuorum: false } })).findings, [{ text: /QUORUM/ }])
  t.match(recoversAlone(day({ accepted: true })).findings, [{ text: /had to be accepted/ }])
})
