import { randomBytes } from 'node:crypto'
import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { createPool } from 'mysql2/promise'
import pg from 'pg'
import type { Test } from 'tap'
import { folderSaves, mariadbSaves, postgresSaves, type SaveStores } from '../../src/index.js'
import { SHARED_URL as MARIADB_URL } from '../backends/sql/mariadb-server.js'
import { SHARED_URL as POSTGRES_URL } from '../backends/sql/postgres-server.js'
import type { LoopbackMesh } from '../node/loopback-mesh.js'
import { variables } from './backup-game.js'

/** An empty place for saves. */
export interface Place {
  /** The value of `--saves`. */
  readonly flag: string
  /** What an owner puts into the command that a restore prints. */
  readonly inShell: string
  readonly stores: SaveStores
  readonly variables: Record<string, string>
}

export interface Database extends Place {
  readonly name: string
  /** Runs statements as the superuser. Returns the rows if there is only one statement. */
  run(statements: string): Promise<unknown[]>
  /** Makes a role that has only the rights which `grant` gives it, and returns its value of `--saves`. */
  addRole(grant: (role: string) => string): Promise<string>
}

const newName = () => `backup_${randomBytes(6).toString('hex')}`

export function inFolder(mesh: LoopbackMesh, name = 'saves'): Place {
  const flag = join(mesh.directory, name)
  mkdirSync(flag, { recursive: true })
  return { flag, inShell: flag, stores: folderSaves(flag), variables }
}

export async function inPostgres(t: Test): Promise<Database> {
  const server = new pg.Pool({ connectionString: POSTGRES_URL })
  const name = newName()
  const roles: string[] = []
  await server.query(`create database ${name}`)
  const url = new URL(`/${name}`, POSTGRES_URL)
  const pool = new pg.Pool({ connectionString: url.href }).on('error', () => undefined)
  t.teardown(async () => {
    await pool.end()
    await server.query(`drop database ${name} with (force)`)
    for (const role of roles) await server.query(`drop role if exists ${role}`)
    await server.end()
  })
  const place = withoutPassword(url, 'PGPASSWORD')
  return {
    ...place,
    name,
    inShell: place.flag,
    stores: postgresSaves(pool, 'saves'),
    run: async (statements) => (await pool.query(statements)).rows,
    async addRole(grant) {
      const role = newName()
      roles.push(role)
      await pool.query(`create role ${role} login password '${url.password}'; ${grant(role)}`)
      return Object.assign(new URL(place.flag), { username: role }).href
    },
  }
}

export const inMariadb = (t: Test): Promise<Database> => onServer(t, MARIADB_URL)

/** A database of MariaDB or MySQL. */
export async function onServer(t: Test, serverUrl: string): Promise<Database> {
  const server = createPool(serverUrl)
  const name = newName()
  const roles: string[] = []
  await server.query(`create database ${name}`)
  const url = new URL(`/${name}`, serverUrl)
  const pool = createPool(url.href)
  const admin = createPool({ uri: url.href, multipleStatements: true, connectionLimit: 1 })
  t.teardown(async () => {
    await Promise.all([pool.end(), admin.end()])
    await server.query(`drop database ${name}`)
    for (const role of roles) await server.query(`drop user if exists ${role}`)
    await server.end()
  })
  const place = withoutPassword(url, 'MYSQL_PWD')
  return {
    ...place,
    name,
    inShell: `-h ${url.hostname} -P ${url.port} -u ${url.username} ${name}`,
    stores: mariadbSaves(pool, 'saves'),
    run: async (statements) => (await admin.query(statements))[0] as unknown[],
    async addRole(grant) {
      const role = newName()
      roles.push(role)
      await admin.query(`create user ${role} identified by '${url.password}'; ${grant(role)}`)
      return Object.assign(new URL(place.flag), { username: role }).href
    },
  }
}

function withoutPassword(url: URL, variable: string) {
  const flag = Object.assign(new URL(url), { password: '' }).href
  return { flag, variables: { ...variables, ...(url.password && { [variable]: url.password }) } }
}
