import { spawnSync } from 'node:child_process'
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { setTimeout as delay } from 'node:timers/promises'
import pg from 'pg'
import type { Test } from 'tap'
import { type InstalledDatabase, installPostgres } from '../../../src/platform/database-programs.js'
import { freePort } from '../../../src/platform/free-port.js'
import type { ServerProgram } from '../../../src/platform/server-program.js'

/** Why tests that stop a PostgreSQL cannot run here; false when they can. */
export const withoutPostgresServer =
  spawnSync('postgres', ['--version']).error || spawnSync('initdb', ['--version']).error
    ? 'service missing: the programs postgres and initdb are not installed'
    : false

/** The SQLSTATE of a server that still recovers. */
const CANNOT_CONNECT_NOW = '57P03'

/** A PostgreSQL of the test's own, which it may kill. Its user `mesh` owns the database, and has the password `secret-word`. */
export class PrivatePostgres {
  readonly kind = 'PostgreSQL'
  private program: ServerProgram | undefined

  private constructor(
    readonly port: number,
    private readonly programOn: InstalledDatabase,
    private readonly settings: readonly string[],
  ) {}

  static async start(t: Pick<Test, 'teardown'>, settings: readonly string[] = []): Promise<PrivatePostgres> {
    const directory = mkdtempSync(join(tmpdir(), 'silo-postgres-'))
    const passwordFile = join(directory, 'password')
    writeFileSync(passwordFile, 'secret-word\n')
    const programOn = await installPostgres(directory, passwordFile)
    const server = new PrivatePostgres(await freePort(), programOn, settings)
    t.teardown(async () => {
      await server.kill()
      rmSync(directory, { recursive: true, force: true, maxRetries: 10 })
    })
    await server.start()
    return server
  }

  get url(): string {
    return `postgres://mesh:secret-word@127.0.0.1:${this.port}/postgres`
  }

  async start(port = this.port): Promise<void> {
    this.program = this.programOn(port, ['-c', 'max_wal_size=64MB', ...this.settings])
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
    const client = new pg.Client(this.url.replace(`:${this.port}/`, `:${port}/`))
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
