import { spawnSync } from 'node:child_process'
import { chmodSync, mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { createConnection } from 'mysql2/promise'
import type { Test } from 'tap'
import { freePort } from '../../../src/platform/free-port.js'
import { runProgram, ServerProgram } from '../../../src/platform/server-program.js'

/** Why tests that stop a MariaDB cannot run here; false when they can. */
export const withoutMariaServer =
  spawnSync('mariadbd', ['--version']).error || spawnSync('mariadb-install-db', ['--help']).error
    ? 'service missing: the programs mariadbd and mariadb-install-db are not installed'
    : false

/** It refuses to run as root without this. */
const USER = process.getuid?.() === 0 ? ['--user=root'] : []

/** A MariaDB of the test's own, which it may kill. Its user `mesh` has the database `mesh`, and the password `secret-word`. */
export class PrivateMaria {
  private program: ServerProgram | undefined

  private constructor(
    readonly port: number,
    private readonly directory: string,
    private readonly settings: readonly string[],
  ) {}

  static async start(t: Test, settings: readonly string[] = []): Promise<PrivateMaria> {
    const directory = mkdtempSync(join(tmpdir(), 'silo-mariadb-'))
    chmodSync(directory, 0o755)
    const server = new PrivateMaria(await freePort(), directory, settings)
    t.teardown(async () => {
      await server.kill()
      rmSync(directory, { recursive: true, force: true })
    })
    const options = ['--no-defaults', '--auth-root-authentication-method=normal', '--skip-test-db', ...USER]
    await runProgram('mariadb-install-db', [...options, ...server.places])
    await server.start()
    await server.run("create database mesh; grant all on mesh.* to mesh@'%' identified by 'secret-word'")
    return server
  }

  get url(): string {
    return `mariadb://mesh:secret-word@127.0.0.1:${this.port}/mesh`
  }

  async start(port = this.port): Promise<void> {
    const options = [
      '--no-defaults',
      ...this.places,
      `--socket=${this.directory}/socket`,
      `--pid-file=${this.directory}/pid`,
      `--port=${port}`,
      '--bind-address=127.0.0.1',
      ...USER,
      ...this.settings,
    ]
    this.program = new ServerProgram({ program: 'mariadbd', words: options, port })
    await this.program.start()
    await this.run('select 1', port)
  }

  /** At its start a MariaDB removes all temporary tables in its directory, also those of other servers. */
  private get places(): string[] {
    return [`--datadir=${this.directory}/data`, `--tmpdir=${this.directory}`]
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
