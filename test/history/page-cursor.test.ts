import t from 'tap'
import { AWAY, readCursor, writeCursor } from '../../src/history/core/page-cursor.js'

t.test('a cursor has the text that servers of 0.7.0 write and read', async (t) => {
  const json = '[["lobby",17],["mine",-2],["keeper/copies",40],["lobby/own",1000],["mine/from/keeper",0]]'
  const text = Buffer.from(json).toString('base64url')
  const cursor = {
    inLedger: new Map(Object.entries({ lobby: 17, mine: AWAY })),
    inCopies: new Map([['keeper', 40]]),
    runBeganMs: new Map([['lobby', 1000]]),
    preferredKeeper: new Map([['mine', 'keeper']]),
  }
  t.strictSame(readCursor(text), cursor)
  t.equal(writeCursor(cursor), text)
  t.throws(() => readCursor('page 2'), { code: 'INVALID_ARGUMENT' })
})
