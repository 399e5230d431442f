import { randomBytes } from 'node:crypto'
import type { Test } from 'tap'
import { type BackendSession, MeshNode } from '../../src/index.js'
import type { BackendUnderTest } from '../../src/testing.js'
import { until } from '../until.js'

const ITEM = 'minecraft:diamond'
const DEPOSITS = 4
const TIMEOUT_MS = 600_000

const anchorAt = (x: number) => ({ storage: 'vault', world: 'overworld', position: { x, y: 64, z: 0 } })

/** An operator edits the store under a running server. Afterwards the store alone gives a new server everything. */
export async function checkEdit(
  t: Test,
  open: BackendUnderTest['open'],
  edit: () => Promise<unknown>,
): Promise<void> {
  const secret = randomBytes(32)
  const start = async (serverId: string) => {
    const intervals = { syncIntervalMs: 100, checksumIntervalMs: 300 }
    const node = await MeshNode.start({
      clusterId: 'test',
      serverId,
      secret,
      backend: await open(),
      ...intervals,
    })
    t.teardown(() => node.stop())
    return node
  }
  const one = await start('one')
  const operator = await (await open()).connect({
    clusterId: 'test',
    serverId: 'operator',
    onNews: () => undefined,
  })
  t.teardown(() => operator.close())
  const ids: string[] = []
  for (let count = 0; count < DEPOSITS; count++) {
    await one.storage('vault').deposit(ITEM, 10).durable
    await until(async () => await hasAllCells(operator, one))
  }
  for (const x of [1, 2]) ids.push((await one.anchors.create(anchorAt(x), { timeoutMs: TIMEOUT_MS })).id)

  await edit()
  await until(async () => await hasAllCells(operator, one))
  const two = await start('two')
  await until(() => !ids.some((id) => two.anchors.peek(id) === undefined))
  await two.ready
  t.equal(
    await two.storage('vault').read(ITEM, { level: 'STRONG', timeoutMs: TIMEOUT_MS }),
    BigInt(10 * DEPOSITS),
  )
  const { id } = await two.anchors.create(anchorAt(3), { timeoutMs: TIMEOUT_MS })
  await until(() => one.anchors.peek(id) !== undefined)
  t.pass('strong writes go on')
}

/** Whether the pieces in the store lead from 0 to the last write of the server. */
async function hasAllCells({ cells }: BackendSession, node: MeshNode): Promise<boolean> {
  const { partitions, replica } = node.status()
  const last = partitions[0]!.versionVector[replica] ?? 0
  const position = (await cells.positions('')).find((each) => each.replica === replica)
  let end = 0
  for (const { from, to } of await cells.read({ partition: '', replica, after: 0, maxBytes: 1_000_000 }))
    if (from <= end) end = Math.max(end, to)
  return last > 0 && end >= last && (position?.to ?? 0) >= last
}
