import { spawnSync } from 'node:child_process'
import { rmSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { jetstreamManager } from '@nats-io/jetstream'
import { connect } from '@nats-io/transport-node'
import type { Test } from 'tap'
import { natsProgram } from '../../../src/platform/database-programs.js'
import { freePort } from '../../../src/platform/free-port.js'
import type { ServerProgram } from '../../../src/platform/server-program.js'
import { until } from '../../until.js'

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
    /** Options of every start. */
    private readonly always: readonly string[] = [],
  ) {}

  static async start(t: Test): Promise<PrivateNats> {
    // Not `t.testdir()`, which tap removes while the server still writes to it.
    const directory = await mkdtemp(join(tmpdir(), 'silo-mesh-nats-'))
    const nats = new PrivateNats(await freePort(), directory)
    t.teardown(async () => {
      await nats.kill()
      rmSync(directory, { recursive: true, force: true })
    })
    await nats.start()
    return nats
  }

  /** Three servers of one cluster. Resolves when it can create a stream on all of them. */
  static async startCluster(t: Test): Promise<PrivateNats[]> {
    const directory = await mkdtemp(join(tmpdir(), 'silo-mesh-nats-'))
    const routes: string[] = []
    for (let count = 0; count < 3; count++) routes.push(`nats://127.0.0.1:${await freePort()}`)
    const servers: PrivateNats[] = []
    t.teardown(async () => {
      await Promise.all(servers.map((server) => server.kill()))
      rmSync(directory, { recursive: true, force: true })
    })
    for (const [number, route] of routes.entries()) {
      const cluster = ['--cluster_name', 'test', '--cluster', route, '--routes', routes.join(',')]
      const name = `nats-${number}`
      servers.push(new PrivateNats(await freePort(), join(directory, name), ['--name', name, ...cluster]))
      await servers.at(-1)!.start()
    }
    await until(async () => await replicatesStreams(servers[0]!.address), { stepMs: 200 })
    return servers
  }

  get address(): string {
    return `127.0.0.1:${this.port}`
  }

  async start(): Promise<void> {
    await this.restart()
  }

  async restart(options: readonly string[] = [], hasStreams = true): Promise<void> {
    await this.kill()
    this.program = natsProgram(hasStreams ? this.directory : undefined, this.port, [
      ...this.always,
      ...options,
    ])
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

async function replicatesStreams(servers: string): Promise<boolean> {
  const connection = await connect({ servers, reconnect: false })
  try {
    const { streams } = await jetstreamManager(connection)
    await streams.add({ name: 'first', subjects: ['first'], num_replicas: 3 })
    return true
  } catch {
    return false
  } finally {
    await connection.close()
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

export async function removeStreams(url: string, prefix: string): Promise<void> {
  const connection = await connect({ servers: url })
  const { streams } = await jetstreamManager(connection)
  for await (const name of streams.names()) if (name.startsWith(`${prefix}-`)) await streams.delete(name)
  await connection.close()
}
