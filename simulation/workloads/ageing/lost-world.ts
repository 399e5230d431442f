import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import type { Run } from '../../run/run.js'
import type { Host, Operator } from './operator.js'

const WORLD = 'island'
const PEARL = 'sim:pearl'
/** No fault lasts so long. */
const LIMIT = { timeoutMs: 30_000 }

const chestOf = (node: MeshNode) => node.storage('treasure', { world: WORLD })

/**
 * The only host of a world is retired while it is off, and then returns with its disk. It must keep exactly the items of that world
 * in a file, and put none of them into the mesh (F15).
 */
export async function playLostWorld(
  run: Run,
  random: SeededRandom,
  operator: Operator,
  host: Host,
): Promise<void> {
  const pearls = BigInt(random.integer(1, 50))
  await operator.start(host)
  await operator.insist('H2', host, 'stocking a world', async (node) => {
    await node.worlds.add(WORLD, LIMIT)
    if (chestOf(node).visible(PEARL) === 0n) chestOf(node).deposit(PEARL, pearls)
    await node.flush()
  })
  const replica = await operator.awaitKnown(host)
  if (random.chance(0.5)) operator.crash(host)
  else await operator.stop(host)
  await operator.retire(host, replica, run.members)

  operator.switchOn(host)
  await operator.until('F15', () => {
    const kept = pearlsInFiles(host)
    return kept === pearls ? undefined : `${host.name} has kept ${kept} of the ${pearls} items of its world`
  })
  await operator.start(host)
  await operator.insist('H2', host, 'adding a world', async (node) => {
    await node.worlds.add(WORLD, LIMIT)
    if (chestOf(node).visible(PEARL) > 0n)
      run.fail('F15', `${host.name} has the items of its lost world in a file and in the mesh`, host.number)
    await node.worlds.drop(WORLD, { force: true })
  })
  run.checked('F15')
  await operator.depart(host)
}

function pearlsInFiles({ machine }: Host): bigint {
  const files = [...machine.disk.image()].filter(([path]) => /\/lost-worlds-[^/]*\.jsonl$/.test(path))
  const lines = files.flatMap(([, bytes]) => Buffer.from(bytes).toString().split('\n').slice(0, -1))
  const rows: { item: string; quantity: string }[] = lines.map((line) => JSON.parse(line))
  return rows.reduce((sum, { item, quantity }) => sum + (item === PEARL ? BigInt(quantity) : 0n), 0n)
}
