import { spawnSync } from 'node:child_process'
import { chownSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import { Client } from 'pg'
import type { Test } from 'tap'
import { freePort } from '../../../src/platform/free-port.js'
import { runProgram, ServerProgram, userInsteadOfRoot } from '../../../src/platform/server-program.js'

/** Why tests that stop a PostgreSQL cannot run here; false when they can. */
export const withoutPostgresServer =
  spawnSync('postgres', ['--version']).error || spawnSync('initdb', ['--version']).error
    ? 'service missing: the programs postgres and initdb are not installed'
    : false

/** PostgreSQL does not run as root. */
const owner = withoutPostgresServer ? undefined : await userInsteadOfRoot('postgres')
/** The SQLSTATE of a server that still recovers. */
const CANNOT_CONNECT_NOW = '57P03'

/** A PostgreSQL of the test's own, which it may kill. Its user `mesh` owns the database, and has the password `secret-word`. */
export class PrivatePostgres {
  readonly kind = 'PostgreSQL'
  private program: ServerProgram | undefined

  private constructor(
    readonly port: number,
    private readonly directory: string,
  ) {}

  static async start(t: Test): Promise<PrivatePostgres> {
    const directory = mkdtempSync(join(tmpdir(), 'silo-postgres-'))
    const server = new PrivatePostgres(await freePort(), directory)
    t.teardown(async () => {
      await server.kill()
      rmSync(directory, { recursive: true, force: true, maxRetries: 10 })
    })
    writeFileSync(join(directory, 'password'), 'secret-word\n')
    if (owner) {
      for (const path of [directory, join(directory, 'password')]) chownSync(path, owner.uid, owner.gid)
    }
    const options = [
      '--username=mesh',
      '--auth=scram-sha-256',
      `--pwfile=${directory}/password`,
      '--no-sync',
      '--locale=C',
    ]
    await runProgram('initdb', [`--pgdata=${directory}/data`, ...options], owner)
    await server.start()
    return server
  }

  get url(): string {
    return `postgres://mesh:secret-word@127.0.0.1:${this.port}/postgres`
  }

  async start(port = this.port): Promise<void> {
    const words = ['-D', `${this.directory}/data`, '-p', String(port), '-h', '127.0.0.1', '-k', '']
    words.push('-c', 'max_wal_size=64MB')
    this.program = new ServerProgram({ program: 'postgres', words, port, user: owner })
    await this.program.start()
    for (;;) {
      try {
        await this.run('select 1', port)
        return
      } catch (error) {
        if ((error as { code?: string }).code !== CANNOT_CONNECT_NOW) throw error
        await delay(50)
      }
    }
  }

  async run(statements: string, port = this.port): Promise<void> {
    const client = new Client(this.url.replace(`:${this.port}/`, `:${port}/`))
    client.on('error', () => undefined)
    await client.connect()
    try {
      await client.query(statements)
    } finally {
      await client.end()
    }
  }

  /** Starts it where its servers do not find it, and changes something. */
  async changeUnseen(statements: string): Promise<void> {
    const port = await freePort()
    await this.start(port)
    await this.run(statements, port)
    await this.kill()
  }

  async kill(): Promise<void> {
    await this.program?.kill()
  }
}
