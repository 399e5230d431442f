import t from 'tap'
import { ConfigError, InvalidArgumentError } from '../../../src/index.js'
import { LoopbackMesh } from '../loopback-mesh.js'

t.test('an item with a scale takes decimal amounts in every call', async (t) => {
  const mesh = new LoopbackMesh(t)
  const node = await mesh.startInMemory('a', { itemScales: { coins: 2 } })
  const purse = node.storage('purse')
  purse.deposit('coins', '12.34')
  purse.deposit({ id: 'coins', components: { custom_name: 'Old' } }, '1')
  t.equal(purse.quantity('minecraft:coins'), 1234n)
  t.equal(purse.quantity('coins[custom_name="Old"]'), 100n)
  purse.tryWithdraw('coins', '0.30')
  purse.withdrawNow('coins', '0.04')
  await purse.withdraw('coins', '2')
  purse.batch([
    { item: 'coins', withdraw: '9.5' },
    { item: 'coins', deposit: '9.5', storage: 'shop' },
  ])
  t.equal(purse.quantity('coins'), 50n)
  t.equal(node.storage('shop').quantity('coins'), 950n)
  const refused: [() => unknown, RegExp][] = [
    [() => purse.deposit('coins', '0.001'), /3 decimals/],
    [() => purse.deposit('coins', '0.00'), /not positive/],
    [() => purse.deposit('coins', '1e3'), /exponent/],
    [() => purse.deposit('coins', 0.5), /whole number/],
    [() => purse.deposit('stone', '5'), /minecraft:stone has none/],
    [() => purse.batch([{ item: 'coins', withdraw: '007' }]), /leading zeros/],
  ]
  for (const [call, message] of refused) {
    t.throws(call, InvalidArgumentError, String(message))
    t.throws(call, { message }, String(message))
  }
  t.equal(purse.quantity('coins'), 50n, 'nothing has changed')
  await t.rejects(mesh.startInMemory('b', { itemScales: { coins: 2.5 } }), ConfigError)
  await t.rejects(mesh.startInMemory('b', { itemScales: { 'No Coins': 2 } }), { message: /No Coins/ })
})
