import t from 'tap'
import { openRows } from '../../src/cli/inventory/read-rows.js'

t.test('an import refuses an overlong line before it parses any', async (t) => {
  const long = 'x'.repeat(5_000_000)
  t.throws(() => openRows(long, false), /^line 1: it has 5000000 characters/)
  t.throws(() => openRows(`storage,item,quantity\n${long}`, false), /^line 2: .* at most 4000000 are read/)
  t.throws(
    () => openRows(`[{"a":"${long}"}]`, false),
    /this is a JSON array/,
    'the better advice comes first',
  )
})

t.test('a long title may stand above the header', async (t) => {
  t.equal(openRows(`${'x'.repeat(100_000)}\nstorage;item;quantity\n`, false).delimiter, ';')
})
