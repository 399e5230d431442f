import t from 'tap'
import { COIN, guild, guildOf } from './guild.js'

for (const [player, rival] of [
  ['near', undefined],
  ['far', undefined],
  ['far', 'town'],
] as const)
  t.test(
    `quick clicks of ${player} beside a hopper get what they see, with a rival hopper on ${rival ?? 'no server'}`,
    async (t) => {
      const { hopper, mesh, until, ...parts } = await guild(t, { batchContainers: false })
      const { node } = player === 'near' ? parts.zone : parts.town
      ;(await hopper(parts.zone, 'input', 20)).state.bag[COIN] = 1_000_000
      if (rival) await hopper(parts[rival], 'output', 40)
      const missing: bigint[] = []
      for (let round = 0; missing.length < 30 && round < 300; round++) {
        await mesh.pass(30 + ((round * 37) % 120))
        const seen = node.storage('guild').quantity(COIN)
        if (seen === 0n) continue
        const { amount } = await until(guildOf(parts[player]).take(COIN, seen, { timeoutMs: 100 }))
        missing.push(seen - amount)
      }
      t.same(missing, Array(30).fill(0n))
    },
  )

t.test('machines hasten the save of a chunk at most once a second, even at a full storage', async (t) => {
  const { database, hopper, mesh, town, until, zone } = await guild(t, { batchContainers: false })
  await until(zone.node.storages.create({ id: 'guild', capacity: { items: 8 } }))
  ;(await hopper(zone, 'input', 100)).state.bag[COIN] = 1_000_000
  for (const server of [zone, town]) await hopper(server, 'output', 200)
  await mesh.pass(5_000)
  database.writes.clear()
  await mesh.pass(20_000)
  const saves = database.writes.get('input/0')!
  t.ok(saves >= 10 && saves <= 21, `${saves} saves in twenty seconds`)
})
