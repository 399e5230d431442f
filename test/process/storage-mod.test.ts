import { randomUUID } from 'node:crypto'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { ForkedProgram } from '../../src/platform/forked-program.js'
import { freePort } from '../../src/platform/free-port.js'
import { Lane, LinkProxy } from '../../src/platform/link-proxy.js'
import { programIn } from '../project.js'
import { until } from '../until.js'
import type { Arguments, Handlers } from './storage-mod-process.js'

const NAMES = ['north', 'south', 'west']
const OLD_ANCHORS = 20
const KILLS = 20

/** A server whose world has its name, with the files of a mod that has never met a mesh. */
class ModServer extends ForkedProgram<Handlers> {
  /** The anchors that its world must have, oldest first. */
  readonly expected: string[] = []
  private placed = 0

  constructor(readonly settings: Arguments) {
    super({ id: settings.serverId, module: programIn(import.meta.url, 'storage-mod-process') })
    const anchors = Array.from({ length: OLD_ANCHORS }, () => this.nextAnchor()).map(({ id, ...row }) => [
      id,
      row,
    ])
    const titles = { [settings.serverId]: { text: 'old', editedAt: 1 } }
    writeFileSync(
      join(settings.folder, 'anchors.json'),
      JSON.stringify({ anchors: Object.fromEntries(anchors) }),
    )
    writeFileSync(join(settings.folder, 'titles.json'), JSON.stringify({ titles }))
  }

  start() {
    this.launch([JSON.stringify(this.settings)], { execArgv: [] })
  }

  nextAnchor() {
    const id = randomUUID()
    this.expected.push(id)
    return {
      id,
      storage: 'vault',
      world: this.settings.serverId,
      position: { x: this.placed++, y: 64, z: 0 },
    }
  }

  read(name: 'anchors' | 'titles'): Record<string, { text?: string | null }> {
    return JSON.parse(readFileSync(join(this.settings.folder, `${name}.json`), 'utf8'))[name]
  }
}

t.test('three servers adopt the example mod, and keep everything through 20 kills and a split', async (t) => {
  const root = t.testdir(Object.fromEntries(NAMES.map((name) => [name, {}])))
  const ports = [await freePort(), await freePort(), await freePort()]
  const [toWest, elsewhere] = [new Lane(), new Lane()]
  const servers: ModServer[] = []
  for (const [at, serverId] of NAMES.entries()) {
    const routes: Record<string, string> = {}
    for (const [other, port] of ports.entries()) {
      if (other === at) continue
      const lane = [serverId, NAMES[other]].includes('west') ? toWest : elsewhere
      const proxy = await LinkProxy.open(lane, lane, () => port)
      t.teardown(() => proxy.close())
      routes[`ws://127.0.0.1:${port}`] = proxy.address
    }
    servers.push(
      new ModServer({ serverId, folder: join(root, serverId), port: ports[at]!, found: at === 0, routes }),
    )
  }
  t.teardown(() => Promise.all(servers.map((server) => server.kill())))
  for (const server of servers) server.start()
  const [north, , west] = servers as [ModServer, ModServer, ModServer]
  const allAnchors = () => servers.flatMap(({ expected }) => expected).sort()
  await until(() => north.ask('anchors'), { is: allAnchors() })
  for (const server of servers) await until(() => server.ask('voters'), { is: 3 })

  const titles: Record<string, string | null> = Object.fromEntries(NAMES.map((name) => [name, 'old']))
  const name = (server: ModServer, storage: string, text: string | null) => {
    titles[storage] = text
    return server.ask('name', [storage, text])
  }
  const own = north.nextAnchor()
  await north.ask('place', own)
  t.ok(north.read('anchors')[own.id], "the file has the game's own change as soon as its call resolves")
  await north.ask('destroy', north.expected.pop()!)
  t.equal(north.read('anchors')[own.id], undefined)

  /** The victim dies with a save under way, and one of its anchors is broken while it is down. */
  async function killRound(round: number, victim: ModServer, other: ModServer) {
    await name(victim, `round ${round}`, 'new')
    await name(victim, `round ${round - NAMES.length}`, null)
    await other.ask('place', victim.nextAnchor())
    await Promise.allSettled([victim.ask('autosave'), victim.kill()])
    const rows = victim.read('anchors')
    t.same(
      victim.expected.slice(0, OLD_ANCHORS / 2).filter((id) => !rows[id]),
      [],
      `kill ${round} finds the old rows`,
    )
    await other.ask('destroy', victim.expected.shift()!)
    victim.start()
    await victim.ask('autosave')
  }

  for (let round = 1; round < KILLS; round++)
    await killRound(round, servers[round % NAMES.length]!, servers[(round + 1) % NAMES.length]!)
  const heal = toWest.cut()
  await killRound(KILLS, west, north)
  await Promise.all([name(west, 'cut off', 'west'), name(north, 'majority', 'north')])
  t.notSame(await west.ask('anchors'), allAnchors(), 'the split is real')
  heal()

  for (const server of servers) {
    await until(() => server.ask('anchors'), { is: allAnchors() })
    await until(() => Object.keys(server.read('anchors')).sort(), { is: server.expected.toSorted() })
    const texts = async () => {
      await server.ask('autosave')
      return Object.fromEntries(
        Object.entries(server.read('titles')).map(([storage, { text }]) => [storage, text]),
      )
    }
    t.same(
      await until(texts, { is: titles, stepMs: 200 }),
      titles,
      `${server.settings.serverId} has everything`,
    )
  }
})
