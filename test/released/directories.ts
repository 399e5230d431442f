import { randomBytes } from 'node:crypto'
import { readdirSync } from 'node:fs'
import { join } from 'node:path'
import type { Test } from 'tap'
import { collect } from '../../src/cli/commands/common.js'
import type { LedgerEntry, MeshNode } from '../../src/index.js'
import { until } from '../until.js'
import { checkContents, checkGoesOn, checkListing, ungrouped, writeContents } from './contents.js'
import type { Build } from './releases.js'
import { LOOPBACK, listenAgain, Servers } from './servers.js'

/** Opens the data directories that a release has written, with a snapshot, a journal after it, and a ledger. */
export async function checkDirectories(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const isUngrouped = release.name === '0.1.0-ungrouped'
  const oldLobby = await servers.start(release, 'lobby', { found: true, listen: LOOPBACK, ledger: {} })
  const listen = listenAgain(oldLobby)
  const peers = [oldLobby.address]
  const oldMine = await servers.start(release, 'mine', { peers })
  const contents = await writeContents(release, oldLobby, oldMine)
  await oldMine.stop()

  const setFiller = (value?: Uint8Array) =>
    isUngrouped ? ungrouped(oldLobby).setState('filler', value) : oldLobby.state.set('filler', value)
  while (!readdirSync(join(servers.directory, 'lobby')).some((name) => name.endsWith('.snap')))
    await setFiller(randomBytes(60_000)).durable
  setFiller(undefined)
  await oldLobby.storage('vault').deposit('minecraft:stick', 1, { by: 'last' }).durable
  const stocks = [...contents.stocks, { storage: 'vault', item: 'minecraft:stick', quantity: 1n }]
  let lines: LedgerEntry[] = []
  await until(
    async () => {
      lines = await collect(isUngrouped ? ungrouped(oldLobby).ledger() : oldLobby.ledger.entries())
      return lines.some((line) => line.type !== 'gap' && line.by === 'last')
    },
    { what: 'the ledger has the last line' },
  )
  await servers.stop()

  // The first server runs alone, so that no peer makes up for what it cannot read.
  const lobby = await servers.start(today, 'lobby', { found: true, listen, ledger: {} })
  await checkContents(t, lobby, { ...contents, stocks })
  await checkListing(t, lobby, { ...contents, stocks })
  t.equal(lobby.state.get('filler'), undefined)
  await checkLedger(t, lobby, lines)
  const mine = await servers.start(today, 'mine', { peers })
  await mine.ready
  await checkGoesOn(t, lobby, mine, contents)
  await servers.stop()
  for (const serverId of ['lobby', 'mine'])
    await t.rejects(servers.start(today, serverId, { clusterId: 'staging' }), /data of the mesh released/)
}

async function checkLedger(t: Test, node: MeshNode, written: readonly LedgerEntry[]): Promise<void> {
  const read = await collect(node.ledger.entries())
  t.ok(written.length > 50, `${written.length} ledger lines`)
  t.has(read, written, 'the ledger')
  t.notOk(
    read.some(({ type }) => type === 'gap'),
    'no gap',
  )
}
