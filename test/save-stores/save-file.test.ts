import { readdirSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { saveFile } from '../../src/index.js'

const SAVE = { state: { name: 'Jörg', items: [1, 2] }, mark: 'a mark' }

t.test('a save file is created with its directories, and replaced whole', async (t) => {
  const directory = join(t.testdir(), 'saves', 'players')
  const { read, write } = saveFile(join(directory, 'steve.json'))
  t.equal(await read(), undefined)
  await write({ state: 1, mark: 'first' })
  await write(SAVE)
  await t.rejects(write({ state: new Map(), mark: 'third' }), /a Map/)
  t.same([await read(), readdirSync(directory)], [SAVE, ['steve.json']])
})

t.test('a file that an editor has saved loads, and a damaged one is never a first login', async (t) => {
  const path = join(t.testdir(), 'steve.json')
  const { read } = saveFile(path)
  const text = `\ufeff${JSON.stringify(SAVE, undefined, 2).replaceAll('\n', '\r\n')}`
  for (const encoding of ['utf8', 'utf16le'] as const) {
    writeFileSync(path, text, encoding)
    t.same(await read(), SAVE, encoding)
  }
  writeFileSync(path, '{"diamonds":3}')
  t.same(await read(), { state: { diamonds: 3 }, mark: null }, 'a save from before sessions')
  for (const damaged of [
    '',
    '{"state":',
    'null',
    '{"state":3}',
    Buffer.from(JSON.stringify(SAVE), 'latin1'),
  ]) {
    writeFileSync(path, damaged)
    await t.rejects(read(), { code: 'SAVE_DAMAGED', message: /steve\.json/ })
  }
})
