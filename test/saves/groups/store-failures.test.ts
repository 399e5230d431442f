import t from 'tap'
import { failureOf, isRefusedContent } from '../../../src/saves/core/store-failures.js'
import { GEM, gems, world } from './world.js'

const ofPostgres = (code: string) => Object.assign(new Error(code), { code, severity: 'ERROR' })
const ofMariadb = (errno: number, sqlState: string) => Object.assign(new Error(sqlState), { errno, sqlState })

const TROUBLES = {
  'a lock timeout of PostgreSQL': ofPostgres('55P03'),
  'a statement timeout of PostgreSQL': ofPostgres('57014'),
  'a read-only PostgreSQL': ofPostgres('25006'),
  'a full disk of PostgreSQL': ofPostgres('53100'),
  'the guard of PostgreSQL against wraparound': Object.assign(ofPostgres('54000'), {
    routine: 'GetNewTransactionId',
  }),
  'an exhausted sequence of PostgreSQL': ofPostgres('2200H'),
  'a lock timeout of MariaDB': ofMariadb(1205, 'HY000'),
  'a statement timeout of MariaDB': ofMariadb(1969, '70100'),
  'a read-only MariaDB': ofMariadb(1290, 'HY000'),
}

for (const [trouble, error] of Object.entries(TROUBLES))
  t.test(`a deal and a logout both sit out ${trouble}`, async (t) => {
    const { ann, bob, give, line, logIn, mesh, stored } = await world(t)
    const cy = await logIn('cy')
    line.writeError = error
    give(ann, bob, 1)
    cy.state.bag[GEM] = 7
    cy.session.close().catch(() => undefined)
    await mesh.pass(32_000)
    await t.rejects(logIn('cy'), { code: 'OVERLOADED' })
    line.writeError = undefined
    await mesh.pass(1_000)
    t.notOk(ann.session.signal.aborted || bob.session.signal.aborted)
    t.same(await stored('ann', 'bob'), [99, 101])
    t.equal(gems((await logIn('cy')).state), 7)
  })

t.test('an error that a save may cause for good, or that is of no database, is a rejection', async (t) => {
  const errors = [ofPostgres('23514'), ofMariadb(1153, '08S01'), { code: '403' }, { errno: 1205 }, 'no', null]
  for (const error of errors) t.equal(failureOf(error).kind, 'rejection')
})

t.test('only a limit that one save exceeds counts against its state', async (t) => {
  for (const [trouble, error] of Object.entries(TROUBLES)) t.notOk(isRefusedContent(error), trouble)
  const tooLarge = ['convertJsonbArray', 'index_form_tuple_context', '_bt_check_third_page'].map((routine) =>
    Object.assign(ofPostgres('54000'), { routine }),
  )
  for (const error of [...tooLarge, ofPostgres('54001'), ofPostgres('22P05')])
    t.same([isRefusedContent(error), failureOf(error).kind], [true, 'rejection'])
})
