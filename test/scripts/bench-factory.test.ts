import { execFile } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import t from 'tap'
import { CentralPool } from '../../scripts/bench/factory/central-pool.js'
import { jainIndex, relativeShares } from '../../scripts/bench/factory/fairness.js'
import { buildFloor, type FloorSettings, LAYOUTS } from '../../scripts/bench/factory/layouts.js'
import { startMesh, WAYS } from '../../scripts/bench/factory/on-mesh.js'
import { runFactory } from '../../scripts/bench/factory/run.js'
import { fairShares } from '../../simulation/checkers/fair-shares.js'

const SMALL: FloorSettings = { servers: 4, kinds: 3, machines: 'equal', supply: 'scarce', seed: 1 }

t.test('fairness is judged against max-min fair shares', async (t) => {
  t.same(fairShares([50, 2, 10, 50], 42), [15, 2, 10, 15])
  t.same(fairShares([3, 4], 100), [3, 4])
  const rivals = [
    { wanted: 2, got: 2 },
    { wanted: 50, got: 30 },
    { wanted: 50, got: 10 },
  ]
  t.same(relativeShares(rivals), [1, 1.5, 0.5])
  t.equal(jainIndex([7, 7, 7]), 1)
  t.equal(jainIndex([8, 0, 0, 0]), 0.25)
  t.equal(jainIndex(relativeShares([{ wanted: 5, got: 0 }])), 0, 'to starve everybody is not fair')
})

t.test('the central pool is even and delivers, whatever the machines', async (t) => {
  for (const machines of Object.keys(LAYOUTS) as (keyof typeof LAYOUTS)[]) {
    const floor = buildFloor({ ...SMALL, machines })
    await using pool = new CentralPool(floor, 100)
    const { delivered, jain } = await runFactory(floor, pool, { warmUpSeconds: 20, seconds: 120 })
    t.ok(jain >= 0.995 && delivered! >= 0.98, `${machines}: Jain ${jain}, ${delivered} delivered`)
  }
})

t.test('a factory that doubles an item is found out', async (t) => {
  const floor = buildFloor(SMALL)
  await using pool = new CentralPool(floor)
  floor.sites.at(-1)!.machines[0]!.box.add(floor.items[0]!, 1)
  await t.rejects(runFactory(floor, pool, { warmUpSeconds: 0, seconds: 5 }), /lost or doubled/)
})

t.test('every way feeds the machines of a mesh, with an exact count', async (t) => {
  for (const way of Object.keys(WAYS) as (keyof typeof WAYS)[]) {
    const floor = buildFloor({ ...SMALL, machines: 'recipes', supply: 'plenty' })
    await using mesh = await startMesh(floor, { way, roundTripMs: 20, seed: 1 })
    const { demand_met, kb_per_s } = await runFactory(floor, mesh, { warmUpSeconds: 5, seconds: 10 })
    t.ok(demand_met > 0.9 && kb_per_s > 0, `${way}: ${demand_met} of the demand met`)
  }
})

t.test('the command prints the rows that it is asked for, and refuses unknown values', async (t) => {
  const program = fileURLToPath(import.meta.resolve('../../scripts/bench.js'))
  const factory = (flags: string) =>
    promisify(execFile)(process.execPath, [program, 'factory', ...flags.split(' ')])
  const small = '--json --servers 3 --kinds 1 --warm 2 --seconds 5 --supply scarce'
  const { ratios, rows } = JSON.parse((await factory(`${small} --systems central,mesh`)).stdout)
  t.same(Object.keys(rows), ['central', 'mesh'])
  t.ok(ratios['mesh against central, scarce'].bytes > 1)
  await t.rejects(factory('--way belts'), { code: 64, stderr: /belts is none of hoppers/ })
})
