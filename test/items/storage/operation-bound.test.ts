import t from 'tap'
import { OverloadedError } from '../../../src/index.js'
import { MAX_OPERATION_IDS } from '../../../src/items/storage/idempotency-store.js'
import { CellTable } from '../../../src/state/table/cell-table.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'

const STONE = 'minecraft:stone'

t.test('at the bound a new operation id is refused, and all else goes on', async (t) => {
  await using mesh = new TestMesh()
  const vault = (await mesh.start('a')).storage('vault')
  await mesh.passUntil(vault.deposit(STONE, 10, { operationId: 'old' }).durable)

  const { restore } = t.intercept(CellTable.prototype, 'operationCount', { value: MAX_OPERATION_IDS })
  const options = { operationId: 'new' }
  t.throws(() => vault.deposit(STONE, 1, options), /lower operationRetentionMs/)
  t.throws(() => vault.insert(STONE, 1, options), OverloadedError)
  t.throws(() => vault.tryWithdraw(STONE, 1, options), OverloadedError)
  t.throws(() => vault.withdrawNow(STONE, 1, options), OverloadedError)
  await t.rejects(vault.withdraw(STONE, 1, { ...options, mode: 'backed' }), OverloadedError)
  await t.rejects(vault.take(STONE, 1, options), OverloadedError)
  vault.deposit(STONE, 10, { operationId: 'old' })
  t.equal(vault.quantity(STONE), 10n, 'neither the refusals nor the retry changed anything')
  vault.deposit(STONE, 1)

  restore()
  vault.deposit(STONE, 1, options)
  t.equal(vault.quantity(STONE), 12n)
})
