import { spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import type { Test } from 'tap'
import { freePort } from '../../../src/platform/free-port.js'
import { ServerProgram } from '../../../src/platform/server-program.js'

/** Why tests that stop a NATS cannot run here; false when they can. */
export const withoutNatsServer = spawnSync('nats-server', ['--version']).error
  ? 'service missing: the program nats-server is not installed'
  : false

/** A NATS of the test's own, which it may kill. */
export class PrivateNats {
  private program: ServerProgram | undefined

  private constructor(
    readonly port: number,
    private readonly directory: string,
  ) {}

  static async start(t: Test): Promise<PrivateNats> {
    const nats = new PrivateNats(await freePort(), t.testdir())
    t.teardown(() => nats.kill())
    await nats.start()
    return nats
  }

  get address(): string {
    return `127.0.0.1:${this.port}`
  }

  async start(): Promise<void> {
    await this.restart()
  }

  async restart(options: readonly string[] = [], hasStreams = true): Promise<void> {
    await this.kill()
    const place = ['--addr', '127.0.0.1', '--port', String(this.port)]
    const streams = hasStreams ? ['--jetstream', '--store_dir', this.directory] : []
    const words = [...place, ...streams, ...options]
    this.program = new ServerProgram({ program: 'nats-server', words, port: this.port })
    await this.program.start()
  }

  async kill(): Promise<void> {
    await this.program?.kill()
  }

  /** Removes all that it has stored, while it does not run. */
  empty(): void {
    rmSync(`${this.directory}/jetstream`, { recursive: true, force: true })
  }
}

/** Whether a NATS with JetStream answers there. */
export async function answers(servers: string): Promise<boolean> {
  try {
    const connection = await connect({ servers, reconnect: false })
    try {
      await jetstreamManager(connection)
      return true
    } finally {
      await connection.close()
    }
  } catch {
    return false
  }
}
