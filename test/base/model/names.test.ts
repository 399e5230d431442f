import t from 'tap'
import { InvalidArgumentError } from '../../../src/base/model/errors.js'
import { checkStorageId, checkWorldId } from '../../../src/base/model/names.js'

t.test('storages and worlds are named as players name them', async (t) => {
  for (const check of [checkStorageId, checkWorldId]) {
    for (const name of [
      'New World',
      "Bob's world",
      '世界',
      '.steve',
      ' steve',
      'minecraft:overworld',
      'island/12',
      '100%',
      '👩‍👩‍👧',
      'a\u202eb',
      'a'.repeat(128),
    ]) {
      t.equal(check(name), name)
    }
    t.equal(check('Cafe\u0301'), 'Caf\u00e9', 'in one normal form')
  }
  t.equal(checkStorageId('世'.repeat(85)).length, 85)
  const refused: [unknown, RegExp][] = [
    ['', /is empty/],
    [' ', /no visible character/],
    ['\u200b', /no visible character/],
    ['a\nb', /control character/],
    ['a\u2028b', /line break/],
    ['a\u0000', /control character/],
    ['\ud800', /half a character/],
    ['.', /would be a directory/],
    ['..', /would be a directory/],
    ['a'.repeat(257), /257 characters, at most 256 bytes/],
    ['世'.repeat(86), /258 bytes as UTF-8, at most 256/],
    [5, /got number/],
    [undefined, /got undefined/],
  ]
  for (const [name, message] of refused) {
    t.throws(() => checkStorageId(name), InvalidArgumentError, String(message))
    t.throws(() => checkStorageId(name), { message }, String(message))
  }
  t.throws(() => checkWorldId('a'.repeat(129)), { message: /at most 128 bytes/ })
})
