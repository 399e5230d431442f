import assert from 'node:assert/strict'
import t from 'tap'
import { override } from '../../../simulation/override.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { MAX_BATCH_CHANGES } from '../../../src/state/model/limits.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { ProcessDisk } from '../../../src/virtual/disk/process-disk.js'
import { until } from '../../until.js'

/** Nearly the longest keys, of three bytes a letter: a batch of them travels and is journalled in parts. */
const ITEMS = Array.from(
  { length: MAX_BATCH_CHANGES / 2 },
  (_, kind) => `mod:"${kind} ${'世'.repeat(1_000)}"`,
)

const carry = (from: string, to: string) =>
  ITEMS.flatMap((item) => [
    { item, withdraw: 7, storage: from },
    { item, deposit: 7, storage: to },
  ])

/** How many kinds are in both storages, as one text. */
function placesOf(node: MeshNode): string {
  const count = (id: string) => ITEMS.filter((item) => node.storage(id).quantity(item) === 7n).length
  return `bag ${count('bag')} chest ${count('chest')}`
}

const BEFORE = `bag ${ITEMS.length} chest 0`
const AFTER = `bag 0 chest ${ITEMS.length}`

t.test('a crash at any disk operation leaves a large batch whole or undone', async (t) => {
  const found = new Set<string>()
  for (let crashAt = 0; ; crashAt++) {
    await using mesh = new TestMesh({ seed: crashAt + 1 })
    const first = await mesh.start('a')
    const filled = first.storage('bag').batch(ITEMS.map((item) => ({ item, deposit: 7 })))
    await mesh.passUntil(filled.durable)
    let operations = 0
    const undo = override(ProcessDisk.prototype, 'perform', (original) => {
      return function <T>(this: ProcessDisk, durationUs: number, operation: () => T) {
        const done = original.call(this, durationUs, operation) as Promise<T>
        // The operation is under way: of what it writes some may reach the disk.
        if (operations++ === crashAt) mesh.crash('a', { losePower: crashAt % 2 === 0 })
        return done
      }
    })
    let isDurable = false
    const { durable } = first.storage('bag').batch(carry('bag', 'chest'), { operationId: 'carry-1' })
    durable.then(
      () => {
        isDurable = true
      },
      () => undefined,
    )
    await mesh.pass(200)
    undo()
    const hasCrashed = operations > crashAt
    const again = hasCrashed ? await mesh.start('a') : first
    const places = placesOf(again)
    assert.ok(places === BEFORE || places === AFTER, `crash at operation ${crashAt}: ${places}`)
    if (isDurable) assert.equal(places, AFTER, 'what was durable is there')
    found.add(places)
    // A retry takes effect once, whatever the crash left.
    again.storage('bag').batch(carry('bag', 'chest'), { operationId: 'carry-1' })
    assert.equal(placesOf(again), AFTER)
    if (!hasCrashed) break
  }
  t.same(found, new Set([BEFORE, AFTER]))
})

t.test('other servers see a large batch whole, also when it had no number at first', async (t) => {
  await using mesh = new TestMesh()
  const a = await mesh.start('a')
  const b = await mesh.start('b')
  await mesh.pass(3_000)
  await mesh.passUntil(
    a
      .storage('bag')
      .batch(ITEMS.map((item) => ({ item, deposit: 7 })))
      .reached('STRONG'),
  )
  t.equal(placesOf(b), BEFORE)
  const seen = new Set<string>()
  const ended = new AbortController()
  const watch = async () => {
    for await (const _ of b.storage('chest').changes({ signal: ended.signal })) seen.add(placesOf(b))
  }
  const watching = watch()
  await mesh.passUntil(a.storage('bag').batch(carry('bag', 'chest')).reached('STRONG'))
  t.equal(placesOf(b), AFTER)
  t.same([...seen], [AFTER])
  ended.abort()
  await watching

  // Until it has heard b, a numbers nothing. It journals a batch all the same, and another crash follows.
  const writes = Array.from({ length: MAX_BATCH_CHANGES }, (_, kind) => ({
    item: `mod:"${'世'.repeat(1_000)} ${kind}"`,
    deposit: 1,
  }))
  const countOn = (node: MeshNode) => [...node.storage('late').items()].length
  mesh.crash('a')
  mesh.cut('a', 'b')
  const alone = await mesh.start('a')
  await mesh.passUntil(alone.storage('late').batch(writes).durable)
  t.ok(alone.status().numberingHeld)
  mesh.crash('a', { losePower: true })
  const again = await mesh.start('a')
  t.equal(countOn(again), MAX_BATCH_CHANGES)
  t.equal(countOn(b), 0)
  mesh.heal()
  await until(() => countOn(b), { mesh, stepMs: 10 })
  t.equal(countOn(b), MAX_BATCH_CHANGES)
  t.equal(placesOf(again), AFTER)
})
