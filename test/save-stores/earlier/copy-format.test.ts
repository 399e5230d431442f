import { readFileSync } from 'node:fs'
import t from 'tap'
import { contentHash } from '../../../src/base/util/content-hash.js'
import { decodeCopy, describeCopy, encodeCopy } from '../../../src/save-stores/earlier/copy-format.js'
import type { Copy } from '../../../src/save-stores/earlier/save-history.js'

const FIXTURE: Copy[] = JSON.parse(readFileSync('test/save-stores/earlier/copies-version-2.json', 'utf8'))

t.test('the copies of version 2 are read, and written as they were', async (t) => {
  const saves = FIXTURE.map(decodeCopy)
  t.strictSame(
    saves.map(({ keptFor, reason }) => keptFor ?? reason),
    ['logout', 'before a death', 'restore'],
  )
  const fingerprint = FIXTURE[0]!.id.slice(0, 5)
  t.match(
    FIXTURE.map(describeCopy),
    [false, true, true].map((hasReason) => ({ hasReason, fingerprint })),
  )
  t.strictSame(
    saves.map((save) => encodeCopy({ ...save, json: JSON.stringify(save.state) })),
    FIXTURE,
  )
})

t.test('the ids of version 1 are routine copies that equal no other', async (t) => {
  const copies = Array.from({ length: 1_000 }, (_, timeMs) =>
    describeCopy({ id: contentHash(`logout ${timeMs}`).slice(0, 12), timeMs }),
  )
  t.strictSame(
    copies.filter(({ fingerprint, hasReason }) => hasReason || fingerprint !== undefined),
    [],
  )
})

t.test('two saves are equal if their states and what they owe are', async (t) => {
  const save = decodeCopy(FIXTURE[0]!)
  const envelope = save.state as object
  const isEqual = (one: unknown, other: unknown) => {
    const [first, second] = [one, other].map((state) =>
      describeCopy(encodeCopy({ ...save, state, json: '0' })),
    )
    return first!.fingerprint === second!.fingerprint
  }
  t.ok(isEqual(envelope, { ...envelope, mayBeTakenOver: true, openedBy: 'x', identityComponent: 'serial' }))
  for (const change of [
    { state: {} },
    { debts: [{ text: 'a:gold', amount: '1' }] },
    { carried: [save.mark] },
  ])
    t.notOk(isEqual(envelope, { ...envelope, ...change }))
  t.ok(isEqual(null, null))
  t.notOk(isEqual({ state: 1, level: 1 }, { state: 1, level: 2 }), 'a plain state counts whole')
})
