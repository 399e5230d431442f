/** What 0.10.0 has stored in ways that today's build no longer offers, and in the format that it added. */
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import type { Test } from 'tap'
import type { ItemCounts } from '../../src/index.js'
import { until } from '../until.js'
import { HUB } from './market.js'
import type { Place } from './places.js'
import { logIn } from './players.js'
import { type Build, run } from './releases.js'
import { PATIENT, Servers } from './servers.js'

const SICK_DISK = fileURLToPath(new URL('./sick-disk-process.js', import.meta.url))
const COIN = 'game:coin'

/** The journal knows neither the mark of the player who stayed, nor that of the logout. */
export async function checkSavesWithoutJournal(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  await t.rejects(
    run(process.execPath, [SICK_DISK, release.folder, servers.directory], servers.directory),
    /stored$/,
  )

  const hub = await servers.startGame(today, 'hub', { ...HUB, saves: join(servers.directory, 'saves') })
  const [ann, bob] = [await hub.logIn('ann'), await hub.logIn('bób')]
  t.same([ann.state, bob.state], [{ [COIN]: 91 }, { [COIN]: 92 }])
  t.equal((await ann.session.storage('vault').take(COIN, 64, PATIENT)).amount, 20n)
}

/** Without `defaults`, the release deletes an emptied count, and gives a new one the item's full id. */
export async function checkSavesWithoutDefaults(
  t: Test,
  place: Place,
  release: Build,
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const counts = {
    create: (): ItemCounts => ({ iron: 5, gold: 7 }),
    inventory: (bag: ItemCounts) => bag,
    session: PATIENT,
  }
  const options = { ...HUB, player: counts, chunk: counts, saves: await place.create(t, servers.directory) }
  const visit = async (build: Build) => {
    const game = await servers.startGame<ItemCounts, ItemCounts>(build, 'hub', options)
    return {
      vault: game.node.storage('vault'),
      saves: [await game.logIn('ann'), await game.loadChunk('0,0')],
    }
  }
  const old = await visit(release)
  old.vault.deposit('stick', 6)
  for (const { session } of old.saves) {
    const vault = session.storage('vault')
    vault.insert('iron', 5)
    vault.insert('gold', 7)
    await vault.take('stick', 3, PATIENT)
  }
  await servers.stop()

  const { saves, vault } = await visit(today)
  for (const { session, state } of saves) {
    t.same(state, { 'minecraft:stick': 3 })
    session.storage('vault').insert('stick', 2)
    t.same(state, { 'minecraft:stick': 1 }, 'the count is found under its full id')
  }
  t.strictSame(
    ['iron', 'gold', 'stick'].map((item) => vault.quantity(item)),
    [10n, 14n, 4n],
  )
  await servers.stop()
}

/** The release's session has no inventory, so its save is the game's bare state. Its server has crashed with an unsaved move. */
export async function checkSaveWithoutInventory(
  t: Test,
  kept: 'in a folder' | 'by saveFile',
  release: Build,
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const [folder, file] = [join(servers.directory, 'players'), join(servers.directory, 'ann.json')]
  const old = await servers.start(release, 'hub', { found: true })
  await old.ready
  const bag = { [COIN]: 64, 'game:gem': 1 }
  let isCrashed = false
  const options = {
    ...(kept === 'by saveFile'
      ? release.library.saveFile(file)
      : release.library.folderSaves(folder).of('ann')),
    apply: () => undefined,
    correct: () => undefined,
    snapshot() {
      if (isCrashed) throw new Error('this server saves no more, as after a crash')
      return bag
    },
  }
  const session = await old.saves.open({ player: 'ann' }, options as never)
  const insert = (amount: number) => {
    bag[COIN] -= amount
    return old.storage('vault').deposit(COIN, amount, { scope: session.scope }).durable
  }
  await insert(4)
  await session.save()
  isCrashed = true
  await insert(30)
  await servers.stop()

  const from = kept === 'by saveFile' ? today.library.saveFile(file) : undefined
  const stores = today.library.folderSaves(folder)
  for (const store of [stores.of('ann', { from }), stores.of('ann')]) {
    const hub = await servers.start(today, 'hub', { found: true })
    await hub.ready
    const items: ItemCounts = {}
    await logIn(today, hub, { of: () => store }, 'ann', items)
    t.strictSame([items, hub.storage('vault').quantity(COIN)], [{ [COIN]: 60, 'game:gem': 1 }, 4n])
    await servers.stop()
  }
}

/** The manual of the release has told operators to add these keys. */
export async function checkRemovedKeys(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const removed = {
    namesake_stays_out: true,
    outlast_disk: true,
    protocol_version: 6,
    ration_scarce_items: true,
    spare_keepers: true,
  }
  const path = join(servers.directory, 'hub/config.json')
  await servers.command(release, 'init', '-c', 'released', '-s', 'hub', '-l', '127.0.0.1:0', '-d', 'hub')
  writeFileSync(path, JSON.stringify({ ...JSON.parse(readFileSync(path, 'utf8')), rounds: true, ...removed }))
  /** Runs one command beside `silo-mesh up`, and returns its output and the server's log. */
  const beside = async (build: Build, ...words: string[]) => {
    const silo = (...more: string[]) => servers.command(build, ...more, '-d', 'hub')
    const up = servers.commandWithLog(build, 'up', '-d', 'hub')
    await Promise.race([up, until(() => silo('status').catch(() => undefined))])
    const output = await silo(...words).finally(() => silo('stop'))
    return { output, log: (await up).stderr.split('\n') }
  }
  await beside(release, 'storage', 'deposit', 'vault', COIN, '7')
  // The first start has written its port into the file.
  const text = readFileSync(path, 'utf8')
  t.has(JSON.parse(text), removed)

  const { log, output } = await beside(today, 'storage', 'show', 'vault')
  t.match(output, /game:coin\W+7\b/)
  const told = log.filter((line) => line.includes('config.json'))
  t.equal(told.length, 1)
  for (const key of Object.keys(removed)) t.match(told[0], key)
  t.equal(readFileSync(path, 'utf8'), text, 'the file is left as it is')
}
