import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import type { Build } from './releases.js'
import { LOOPBACK, PATIENT, Servers, until } from './servers.js'

/** A first pack needs 250,000 cells. A tenth of a load stays awake for up to a minute, and must not be needed for that. */
const VAULTS = 11_000
const KINDS = 30
const item = (kind: number) => `minecraft:item_${kind}`

function totalOf(node: MeshNode): bigint {
  return node.storageIds().reduce((sum, { id }) => sum + node.storage(id).totals().items, 0n)
}

/** A large directory of the release is packed, feeds a server of the release, and can be given back to the release. */
export async function checkDormancy(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const options = { found: true, listen: LOOPBACK }
  const hasFile = (ending: string) =>
    readdirSync(join(servers.directory, 'hub')).some((name) => name.endsWith(ending))
  const old = await servers.start(release, 'hub', options)
  for (let vault = 0; vault < VAULTS; vault++) {
    for (let kind = 0; kind < KINDS; kind++) old.storage(`vault-${vault}`).deposit(item(kind), 10)
    if (vault % 100 === 0) await old.flush()
  }
  await old.stop()

  const upgraded = await servers.start(today, 'hub', options)
  await until('the storages are packed', () => hasFile('.pack') && hasFile('.snap'))
  const peer = await servers.start(release, 'peer', { peers: [upgraded.address] })
  await peer.ready
  t.equal(totalOf(peer), BigInt(VAULTS * KINDS * 10))
  t.match(await peer.storage('vault-8000').take(item(3), 64, PATIENT), { amount: 10n })
  await peer.flush('STRONG', PATIENT)
  await servers.stop()

  await t.rejects(servers.start(release, 'hub', options), { code: 'JOURNAL_FORMAT_UNKNOWN' })
  await (await servers.start(today, 'hub', { ...options, dormantStorages: false })).stop()
  t.notOk(hasFile('.pack'))
  t.equal(totalOf(await servers.start(release, 'hub', options)), BigInt(VAULTS * KINDS * 10 - 10))
}
