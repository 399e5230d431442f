import { spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createConnection } from 'mysql2/promise'
import type { Test } from 'tap'
import { type InstalledDatabase, installMariaDb } from '../../../src/platform/database-programs.js'
import { freePort } from '../../../src/platform/free-port.js'
import type { ServerProgram } from '../../../src/platform/server-program.js'

/** Why tests that stop a MariaDB cannot run here; false when they can. */
export const withoutMariaServer =
  spawnSync('mariadbd', ['--version']).error || spawnSync('mariadb-install-db', ['--help']).error
    ? 'service missing: the programs mariadbd and mariadb-install-db are not installed'
    : false

/** A MariaDB of the test's own, which it may kill. Its user `mesh` has the database `mesh`, and the password `secret-word`. */
export class PrivateMaria {
  private program: ServerProgram | undefined

  private constructor(
    readonly port: number,
    private readonly programOn: InstalledDatabase,
    private readonly settings: readonly string[],
  ) {}

  static async start(t: Pick<Test, 'teardown'>, settings: readonly string[] = []): Promise<PrivateMaria> {
    const directory = mkdtempSync(join(tmpdir(), 'silo-mariadb-'))
    chmodSync(directory, 0o755)
    const programOn = await installMariaDb(directory)
    const server = new PrivateMaria(await freePort(), programOn, settings)
    t.teardown(async () => {
      await server.kill()
      rmSync(directory, { recursive: true, force: true })
    })
    await server.start()
    await server.run("create database mesh; grant all on mesh.* to mesh@'%' identified by 'secret-word'")
    return server
  }

  get url(): string {
    return `mariadb://mesh:secret-word@127.0.0.1:${this.port}/mesh`
  }

  async start(port = this.port): Promise<void> {
    this.program = this.programOn(port, this.settings)
    await this.program.start()
    await this.run('select 1', port)
  }

  /** As root, in the database of the mesh if it is there. */
  async run(statements: string, port = this.port): Promise<void> {
    const options = { host: '127.0.0.1', port, user: 'root', multipleStatements: true }
    const connection = await createConnection({ ...options, connectTimeout: 60_000 })
    try {
      await connection.query('use mesh').catch(() => undefined)
      await connection.query(statements)
    } finally {
      await connection.end()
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

  /** It answers nothing until it goes on. */
  async freeze(): Promise<void> {
    await this.program?.signal('SIGSTOP')
  }

  async goOn(): Promise<void> {
    await this.program?.signal('SIGCONT')
  }
}
