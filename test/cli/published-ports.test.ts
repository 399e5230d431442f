import t from 'tap'
import { memorySaves, PLAYER_OPTIONS, plainInventory } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { freePort } from '../../src/platform/free-port.js'
import { Lane, LinkProxy } from '../../src/platform/link-proxy.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { until } from '../until.js'
import { silo } from './harness.js'
import { controlOf } from './served.js'

t.test('doctor names the servers with players that are behind a published port', async (t) => {
  const port = await freePort()
  const proxy = await LinkProxy.open(new Lane(), new Lane(), () => port)
  t.teardown(() => proxy.close())
  const mesh = new LoopbackMesh(t)
  const { direct, lobby, published } = await mesh.linked({
    lobby: { found: true },
    direct: {},
    published: { listen: { host: '127.0.0.1', port }, advertise: proxy.address },
  })
  const control = await controlOf(lobby, `${mesh.directory}/lobby`)
  t.teardown(() => control.close())
  const doctor = async () => (await silo(['doctor', '--json', '-d', `${mesh.directory}/lobby`])).stdout
  t.notMatch(await doctor(), /published port/, 'a server without players needs no take-over')

  const saves = memorySaves()
  for (const node of [direct, published]) {
    const player = node.identity.serverId
    await node.saves.open({ player }, { ...saves.of(player), ...PLAYER_OPTIONS, ...plainInventory({}) })
  }
  await until(() => coreOf(lobby).links.processes.unwatchable().join(), { is: 'published' })
  t.match(await doctor(), /reaches published only through a published port.*takeOverSilentAfterMs/)
})
