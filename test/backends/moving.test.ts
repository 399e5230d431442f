import { randomBytes } from 'node:crypto'
import { setTimeout as delay } from 'node:timers/promises'
import t from 'tap'
import { MeshNode, type MeshNodeOptions, SiloMeshError } from '../../src/index.js'
import { temporaryDirectory } from '../cli/harness.js'
import { nonEmpty } from '../non-empty.js'
import { until } from '../until.js'
import { PrivateRedis, withoutRedisServer } from './redis/private-redis.js'
import { postgresUnderTest, withoutPostgres } from './sql/postgres-server.js'

const NAMES = ['a', 'b', 'c']

/** Three servers whose players deposit, withdraw and place anchors all the time. */
class Network {
  readonly nodes = new Map<string, MeshNode>()
  readonly anchors: string[] = []
  stones = 0n
  isPlaying = true
  private readonly secret = randomBytes(32)

  constructor(private readonly root: string) {}

  async restartEach(options: () => Partial<MeshNodeOptions>): Promise<void> {
    for (const serverId of NAMES) {
      const former = this.nodes.get(serverId)
      this.nodes.delete(serverId)
      await former?.stop()
      const common = {
        clusterId: 'test',
        secret: this.secret,
        syncIntervalMs: 200,
        heartbeatIntervalMs: 200,
        rejoinGraceMs: 200,
      }
      this.nodes.set(
        serverId,
        await MeshNode.start({ ...common, serverId, dataDir: `${this.root}/${serverId}`, ...options() }),
      )
      await this.each((node) => node.status().links === this.nodes.size - 1 && !node.status().numberingHeld)
    }
    const { length } = this.anchors
    await until(() => this.anchors.length > length + NAMES.length)
  }

  async move(place: string): Promise<void> {
    const { home } = this.nodes.get('b')!
    // The mover refuses until heartbeats say that all servers are connected to the place.
    while (home.view().place !== place) await home.move(place).catch(passOver)
    await this.each((node) => node.home.view().place === place && node.home.view().problem === undefined)
  }

  async play(name: string, z: number): Promise<void> {
    for (let x = 0; this.isPlaying; x++) {
      await delay(50)
      const node = this.nodes.get(name)
      if (!node) continue
      const vault = node.storage('vault')
      vault.deposit('stone', 5)
      this.stones += vault.tryWithdraw('stone', 2) ? 3n : 5n
      const anchor = { storage: 'vault', world: 'overworld', position: { x, y: 64, z } }
      await node.anchors.create(anchor).then(({ id }) => this.anchors.push(id), passOver)
    }
  }

  each(condition: (node: MeshNode) => boolean): Promise<unknown> {
    return until(() => [...this.nodes.values()].every(condition))
  }
}

async function passOver(error: unknown): Promise<void> {
  if (!(error instanceof SiloMeshError)) throw error
  await delay(50)
}

const skip = withoutRedisServer || withoutPostgres

t.test('three servers under load move from Redis to PostgreSQL, and on to links', { skip }, async (t) => {
  const redis = await PrivateRedis.start(t)
  const postgres = await postgresUnderTest()
  const database = await postgres.open()
  const network = new Network(await temporaryDirectory(t))
  const players = Promise.all(NAMES.map((name, z) => network.play(name, z)))
  const backend = { type: 'redis', url: redis.url } as const
  const links = () => ({
    listen: { host: '127.0.0.1', port: 0 },
    peers: [...network.nodes.values()].map(({ address }) => address).filter((address) => address !== ''),
  })
  try {
    await network.restartEach(() => ({ backend }))
    await network.restartEach(() => ({ backend, secondBackend: database }))
    await network.move('postgres')
    await network.restartEach(() => ({ backend: database, strongKeys: 'backend', ...links() }))
    await redis.kill()
    await network.move('mesh')
    await network.restartEach(links)
    network.isPlaying = false
    await players
    const nodes = [...network.nodes.values()]
    await Promise.all(nodes.map((node) => node.flush('STRONG', { timeoutMs: 120_000 })))
    await network.each((node) => nonEmpty(network.anchors).every((id) => node.anchors.peek(id)))
    for (const node of nodes) {
      t.equal(node.storage('vault').quantity('stone'), network.stones)
      t.match(node.home.view(), { place: 'mesh', epoch: 2 })
    }
  } finally {
    network.isPlaying = false
    await Promise.all([...network.nodes.values()].map((node) => node.stop()))
    await postgres.close()
  }
})
