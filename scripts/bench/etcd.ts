import { spawnSync } from 'node:child_process'
import { setTimeout as delay } from 'node:timers/promises'
import { freePort } from '../../src/platform/free-port.js'
import { ServerProgram } from '../../src/platform/server-program.js'
import { EtcdClient } from './etcd-client.js'
import type { Workplace } from './workplace.js'

const MEMBERS = 3
const START_TIMEOUT_MS = 20_000
const RETRY_MS = 50

export interface EtcdMember {
  readonly client: EtcdClient
  kill(): void
}

/** Three etcd processes with real disks on loopback, default settings; undefined when there is no etcd here. */
export async function startEtcd(workplace: Workplace): Promise<EtcdMember[] | undefined> {
  if (spawnSync('etcd', ['--version']).error) return undefined
  const ports = await Promise.all(Array.from({ length: MEMBERS * 2 }, freePort))
  const address = (number: number) => `http://127.0.0.1:${ports[number]}`
  const cluster = Array.from({ length: MEMBERS }, (_, n) => `m${n}=${address(MEMBERS + n)}`).join(',')
  const start = async (number: number): Promise<EtcdMember> => {
    const directory = await workplace.directory('etcd')
    const words = [
      ...['--name', `m${number}`, '--data-dir', directory, '--logger', 'zap', '--log-level', 'error'],
      ...['--listen-client-urls', address(number), '--advertise-client-urls', address(number)],
      ...['--listen-peer-urls', address(MEMBERS + number)],
      ...['--initial-advertise-peer-urls', address(MEMBERS + number)],
      ...['--initial-cluster', cluster, '--initial-cluster-state', 'new'],
    ]
    const port = ports[number]!
    const server = new ServerProgram({ program: 'etcd', words, port })
    workplace.onClose(() => server.kill())
    await server.start()
    return { kill: () => void server.kill(), client: await answering(port, workplace) }
  }
  return Promise.all(Array.from({ length: MEMBERS }, (_, number) => start(number)))
}

async function answering(port: number, workplace: Workplace): Promise<EtcdClient> {
  const limitMs = performance.now() + START_TIMEOUT_MS
  for (;;) {
    try {
      const client = await EtcdClient.connect(port)
      await client.put('ready', new Uint8Array(1), 5_000)
      workplace.onClose(async () => client.close())
      return client
    } catch (error) {
      if (performance.now() > limitMs) throw new Error('etcd does not answer', { cause: error })
      await delay(RETRY_MS)
    }
  }
}
