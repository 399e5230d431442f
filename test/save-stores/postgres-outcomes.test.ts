import t from 'tap'
import { classifyRefusal } from '../../src/save-stores/queue/postgres-outcomes.js'

t.test('the code of an error decides whether a claim was refused, in any language', async (t) => {
  for (const severity of ['ERROR', 'FEHLER', 'ОШИБКА']) {
    t.same(classifyRefusal({ code: 'XX000', severity }), { batchFailure: 'rejected' })
    for (const code of ['08006', '57P01', '58030'])
      t.throws(() => classifyRefusal(Object.assign(new Error(code), { code, severity })))
  }
  t.throws(() => classifyRefusal(Object.assign(new Error('reset'), { code: 'ECONNRESET' })))
})
