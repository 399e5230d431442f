import type { Test } from 'tap'
import type { LedgerSearchOptions, MeshLedgerEntry, MeshNode } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { type RollbackRequest, Rollbacks } from '../../src/node/rollback/rollbacks.js'
import { TestMesh, type TestNodeOptions } from '../../src/testing.js'

export const DIAMOND = 'minecraft:diamond'
export const STEVE = { by: 'player:steve' }
export const MEMORY_ONLY = { dataDir: undefined, durability: 'memory' } as unknown as TestNodeOptions
export const LIMIT = { timeoutMs: 5_000 }

/** Three voters with ledgers, of which the named ones are keepers. Zones are members that come and go. */
export async function historyMesh(
  t: Test,
  keepers = ['a', 'b'],
  ofKeepers: TestNodeOptions = { ledger: {} },
) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const warnings: string[] = []
  const silent = () => {}
  const warn = (_: unknown, text: string) => void warnings.push(text)
  const logger = { debug: silent, info: silent, warn, error: warn }
  const start = (name: string, options: TestNodeOptions = {}) =>
    mesh.start(name, {
      logger,
      ...(keepers.includes(name) ? { keeper: true, ...ofKeepers } : { keeper: false, ledger: {} }),
      ...options,
    })
  const [a, b, c] = [await start('a'), await start('b'), await start('c')]
  while (a.raft.view()?.peers.filter(({ voter }) => voter).length !== 3) await mesh.pass(500)
  const zone = async (name = 'zone', options: TestNodeOptions = {}) => {
    const node = await start(name, { role: 'member', ...options })
    await mesh.passUntil(node.ready)
    await mesh.pass(1_000)
    return node
  }
  const retired = async () => {
    do await mesh.pass(1_000)
    while (coreOf(c).retirements.status().length > 0)
    await mesh.pass(1_000)
  }
  const retire = async (name: string) => {
    await mesh.pass(20_000)
    await mesh.passUntil(c.members.retire([name]))
  }
  const search = (options: LedgerSearchOptions = {}, node: MeshNode = c) =>
    mesh.passUntil(node.ledger.search({ ...STEVE, ...options }))
  const draft = (request: RollbackRequest = STEVE) => mesh.passUntil(new Rollbacks(c).draft(request, LIMIT))
  const rollBack = async (request?: RollbackRequest) => {
    const reports = await mesh.passUntil((await draft(request)).run(LIMIT))
    await mesh.pass(1_000)
    return reports
  }
  return { mesh, a, b, c, start, zone, retire, retired, search, draft, rollBack, warnings }
}

/** Each line as its server and amount. */
export function linesOf({ entries }: { readonly entries: readonly MeshLedgerEntry[] }): string[] {
  return entries.flatMap((entry) => (entry.type === 'gap' ? [] : [`${entry.serverId} ${entry.amount}`]))
}
