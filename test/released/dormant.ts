import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { MeshNode } from '../../src/index.js'
import { until } from '../until.js'
import type { Build } from './releases.js'
import { LOOPBACK, PATIENT, Servers } from './servers.js'

/** A first pack needs 250,000 cells. A tenth of a load stays awake for up to a minute, and must not be needed for that. */
const VAULTS = 11_000
const KINDS = 30
/** Enough vaults for a second pack, and too few for it to take in the first. */
const CHANGED = 1_700
const item = (kind: number) => `minecraft:item_${kind}`

const options = { found: true, listen: LOOPBACK }

const hasFile = ({ directory }: Servers, ending: string) =>
  readdirSync(join(directory, 'hub')).some((name) => name.endsWith(ending))

const packsIn = ({ directory }: Servers, server: string) =>
  readdirSync(join(directory, server)).filter((name) => name.endsWith('.pack'))

async function fill(node: MeshNode): Promise<void> {
  for (let vault = 0; vault < VAULTS; vault++) {
    for (let kind = 0; kind < KINDS; kind++) node.storage(`vault-${vault}`).deposit(item(kind), 10)
    if (vault % 100 === 0) await node.flush()
  }
}

function totalOf(node: MeshNode): bigint {
  return node.storageIds().reduce((sum, { id }) => sum + node.storage(id).totals().items, 0n)
}

/** A large directory of the release is packed, feeds a new server, and is unpacked again. */
export async function checkDormancy(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const old = await servers.start(release, 'hub', options)
  await fill(old)
  await old.stop()

  const upgraded = await servers.start(today, 'hub', options)
  await until(() => hasFile(servers, '.pack') && hasFile(servers, '.snap'), {
    what: 'the storages are packed',
  })
  const peer = await servers.start(today, 'peer', { peers: [upgraded.address] })
  await peer.ready
  t.equal(totalOf(peer), BigInt(VAULTS * KINDS * 10))
  t.match(await peer.storage('vault-8000').take(item(3), 64, PATIENT), { amount: 10n })
  await peer.flush('STRONG', PATIENT)
  await servers.stop()

  const awake = { ...options, dormantStorages: false }
  await (await servers.start(today, 'hub', awake)).stop()
  t.notOk(hasFile(servers, '.pack'))
  t.equal(totalOf(await servers.start(today, 'hub', awake)), BigInt(VAULTS * KINDS * 10 - 10))
}

/** A pack that the release has written opens whole, with the writes that came after it. The release refuses a stack. */
export async function checkPack(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  await fill(await servers.start(release, 'hub', options))
  await servers.stop()
  // After a restart the storages are idle, so the release packs them without its usual wait.
  const old = await servers.start(release, 'hub', options)
  await until(() => hasFile(servers, '.pack') && hasFile(servers, '.snap'))
  old.storage('vault-7').deposit(item(3), 5)
  await old.stop()

  const upgraded = await servers.start(today, 'hub', options)
  await upgraded.ready
  t.equal(totalOf(upgraded), BigInt(VAULTS * KINDS * 10 + 5))
  t.match(await upgraded.storage('vault-7').take(item(3), 64, PATIENT), { amount: 15n })
  t.match(await upgraded.storage('vault-8000').take(item(3), 64, PATIENT), { amount: 10n })

  const joiner = await servers.start(today, 'joiner', { peers: [upgraded.address] })
  await joiner.ready
  t.same(packsIn(servers, 'joiner'), packsIn(servers, 'hub'), 'a new server copies that pack')
  t.equal(totalOf(joiner), BigInt(VAULTS * KINDS * 10 - 20))

  for (let vault = 0; vault < CHANGED; vault++) upgraded.storage(`vault-${vault}`).deposit(item(0), 1)
  await servers.stop()
  t.equal(packsIn(servers, 'hub').length, 2)
  await t.rejects(servers.start(release, 'hub', options), { code: 'JOURNAL_FORMAT_UNKNOWN' })
  t.equal(totalOf(await servers.start(today, 'hub', options)), BigInt(VAULTS * KINDS * 10 - 20 + CHANGED))
}

/** A stack of packs that the release has written opens whole, and its upper pack hides what the lower one has of a storage. */
export async function checkStack(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  await fill(await servers.start(release, 'hub', options))
  await servers.stop()
  const old = await servers.start(release, 'hub', options)
  await until(() => hasFile(servers, '.pack') && hasFile(servers, '.snap'))
  await old.ready
  for (let vault = 0; vault < CHANGED; vault++) old.storage(`vault-${vault}`).deposit(item(0), 1)
  for (let kind = 0; kind < KINDS; kind++) await old.storage('vault-9000').take(item(kind), 64, PATIENT)
  await servers.stop()
  t.equal(packsIn(servers, 'hub').length, 2)

  const upgraded = await servers.start(today, 'hub', options)
  await upgraded.ready
  t.equal(totalOf(upgraded), BigInt((VAULTS - 1) * KINDS * 10 + CHANGED))
  const taken = (vault: string) =>
    upgraded
      .storage(vault)
      .take(item(0), 64, PATIENT)
      .then(({ amount }) => amount)
  t.strictSame([await taken('vault-7'), await taken('vault-8000'), await taken('vault-9000')], [11n, 10n, 0n])
}
