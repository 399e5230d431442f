import t from 'tap'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import { scopeKeys } from '../../../src/durable/checkpoints/scope.js'
import { encodeOperation, operationFromTuple } from '../../../src/durable/checkpoints/scoped-operation.js'
import { OperationSeries, SingleChange } from '../../../src/durable/checkpoints/single-change.js'

t.test('a single change is journalled as any other operation', async (t) => {
  const series = new OperationSeries('prefix')
  const facts = {
    number: 7,
    madeAtMs: 1_700_000_000_000,
    scopes: ['player:steve'],
    by: 'hopper',
    operationId: undefined,
    partition: 'world:nether',
    storage: 'vault',
  }
  const changes = [
    { storage: 'vault', item: 'minecraft:dirt', deposited: 3, withdrawn: 0 },
    { storage: 'vault', item: 'minecraft:sand', deposited: 0, withdrawn: 2n ** 60n },
  ]
  const operations = changes.map((change) => new SingleChange(series, facts, change))
  for (const [at, operation] of operations.entries()) {
    t.strictSame(operationFromTuple(decodeTuple(encodeOperation(operation, 1))), {
      ...facts,
      id: `prefix-${at + 1}`,
      isWithdrawal: false,
      changes: [changes[at]],
      undone: 1,
    })
  }
})

t.test('the shared names are bounded', async (t) => {
  const series = new OperationSeries('prefix')
  const names = Array.from({ length: 16_385 }, (_, number) => `item-${number}`)
  t.ok(names.every((name) => series.shared(name) === name))
  t.equal((series as unknown as { names: Map<string, string> }).names.size, 1)
})

t.test('operations share the keys of a scope until many others have been named', async (t) => {
  const first = scopeKeys({ player: 'steve' })
  t.equal(scopeKeys({ player: 'steve' }), first)
  t.same(scopeKeys({ world: 'steve' }), ['world:steve'], 'a world of the same name is another scope')
  for (let number = 0; number < 4_096; number++) scopeKeys({ player: `player-${number}` })
  t.not(scopeKeys({ player: 'steve' }), first)
  t.same(scopeKeys({ player: 'steve' }), ['player:steve'])
  for (let attempt = 0; attempt < 2; attempt++)
    t.throws(() => scopeKeys({ player: '' }), { code: 'INVALID_ARGUMENT' }, 'a bad name is never remembered')
})
