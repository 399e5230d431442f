import { join } from 'node:path'
import { createPool } from 'mysql2/promise'
import { Pool } from 'pg'
import type { Test } from 'tap'
import type { ArchivingSaveStores, MeshNode, SaveStoresOptions } from '../../src/index.js'
import { SHARED_URL as MARIADB, withoutMaria } from '../backends/sql/mariadb-server.js'
import { SHARED_URL as POSTGRES, withoutPostgres } from '../backends/sql/postgres-server.js'
import { Bag, type Items } from '../saves/carrier.js'
import { until } from '../until.js'
import type { Build } from './releases.js'
import { LOOPBACK, listenAgain, PATIENT, Servers } from './servers.js'

const DIAMOND = 'minecraft:diamond'

let places = 0
/** Tests that run at the same time need places of their own. */
const newName = () => `silo_released_saves_${process.pid}_${places++}`

export interface StoreKind {
  readonly name: string
  readonly skip: string | false
  /** Makes a place for saves, and returns how a build opens it. */
  prepare(
    t: Test,
    directory: string,
  ): Promise<(build: Build, options?: SaveStoresOptions) => ArchivingSaveStores>
}

export const STORE_KINDS: readonly StoreKind[] = [
  {
    name: 'a folder',
    skip: false,
    prepare: async (_, directory) => (build, options) =>
      build.library.folderSaves(join(directory, 'players'), options),
  },
  {
    name: 'PostgreSQL',
    skip: withoutPostgres,
    async prepare(t) {
      const name = newName()
      const pool = new Pool({ connectionString: POSTGRES })
      await pool.query(`create schema ${name}`)
      t.teardown(() => pool.query(`drop schema ${name} cascade`).then(() => pool.end()))
      return (build, options) => build.library.postgresSaves(pool, `${name}.players`, options)
    },
  },
  {
    name: 'MariaDB',
    skip: withoutMaria,
    async prepare(t) {
      const name = newName()
      const server = createPool(MARIADB)
      await server.query(`create database ${name}`)
      const pool = createPool(new URL(`/${name}`, MARIADB).href)
      t.teardown(async () => {
        await server.query(`drop database ${name}`)
        await Promise.all([pool.end(), server.end()])
      })
      return (build, options) => build.library.mariadbSaves(pool, 'players', options)
    },
  },
]

/**
 * The release leaves a save that carries the mark of a crashed server, and a keeper that holds the rights of a stopped one. After
 * the upgrade the mark is reconciled, and the keeper lends those rights.
 */
export async function checkStoredSaves(
  t: Test,
  kind: StoreKind,
  release: Build,
  today: Build,
): Promise<void> {
  const servers = new Servers(t)
  const storesOf = await kind.prepare(t, servers.directory)
  const logIn = async (build: Build, node: MeshNode) => {
    const visit = { bag: new Bag(), isCrashed: false }
    const session = await node.saves.open<Items>(
      { player: 'stéve' },
      {
        ...storesOf(build).of('stéve'),
        ...PATIENT,
        takeOverAfterMs: 200,
        ...(build !== today && { refuseOutdated: true }),
        inventory: visit.bag,
        apply: (saved) => Object.assign(visit.bag.items, saved ?? { [DIAMOND]: 64 }),
        snapshot() {
          if (visit.isCrashed) throw new Error('this server saves no more, as after a crash')
          return visit.bag.items
        },
      },
    )
    return Object.assign(visit, { session, vault: session.storage('vault') })
  }

  const oldKeeper = await servers.start(release, 'keeper', { found: true, listen: LOOPBACK, keeper: true })
  const joining = { peers: [oldKeeper.address], role: 'member' } as const
  const [oldMine, oldFarm] = [
    await servers.start(release, 'mine', joining),
    await servers.start(release, 'farm', joining),
  ]
  await Promise.all([oldMine.ready, oldFarm.ready])
  await oldFarm.storage('shop').deposit(DIAMOND, 500).reached('STRONG', PATIENT)
  await oldFarm.stop()
  const crashing = await logIn(release, oldMine)
  crashing.vault.insert(DIAMOND, 4)
  await crashing.session.save()
  crashing.isCrashed = true
  await crashing.vault.insert(DIAMOND, 30).reached('QUORUM', PATIENT)
  await oldMine.stop()
  const takenOver = await logIn(release, oldKeeper)
  t.strictSame([takenOver.bag.items, takenOver.session.awaitedServers], [{ [DIAMOND]: 60 }, ['mine']])
  const listen = listenAgain(oldKeeper)
  await servers.stop()

  const keeper = await servers.start(today, 'keeper', { found: true, listen, keeper: true })
  const mine = await servers.start(today, 'mine', joining)
  const { bag, session, vault } = await logIn(today, keeper)
  await until(() => session.awaitedServers, { is: [] })
  await until(() => vault.quantity(DIAMOND), { is: 4n })
  t.strictSame(bag.items, { [DIAMOND]: 60 })
  await mine.ready
  t.equal((await mine.storage('shop').take(DIAMOND, 500, PATIENT)).amount, 500n, 'the farm is still away')
  await servers.stop()
}
