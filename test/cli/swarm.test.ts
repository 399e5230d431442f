import { createSocket } from 'node:dgram'
import { once } from 'node:events'
import { readdir, readFile } from 'node:fs/promises'
import t, { type Test } from 'tap'
import { udpPorts } from '../udp-ports.js'
import { until } from '../until.js'
import { json, silo, temporaryDirectory } from './harness.js'
import { Running } from './running.js'

const PORT = await udpPorts()

/** A DHT of its own, in a process of its own. */
async function startDht(
  t: Test,
  port: number,
  others: readonly string[] = [],
): Promise<{ dht: Running; address: string }> {
  const words = [
    'dht',
    '--host',
    '127.0.0.1',
    '--port',
    String(port),
    ...others.flatMap((each) => ['--dht', each]),
  ]
  const dht = new Running(t, [...words, '--json'])
  const { addresses } = await dht.next()
  return { dht, address: (addresses as string[])[0]! }
}

t.test('three servers in processes of their own, without any address', async (t) => {
  const { dht, address } = await startDht(t, PORT)
  const other = await startDht(t, PORT + 10, [address])
  const root = await temporaryDirectory(t)
  const names = ['one', 'two', 'three']
  const home = (name: string) => ['--data-dir', `${root}/${name}`]
  const init = [
    'init',
    '--cluster',
    'sky',
    '--server',
    'one',
    '--swarm',
    '--dht',
    address,
    '--dht',
    other.address,
  ]
  t.match(await silo([...init, ...home('one')]), { exitCode: 0, stderr: '' })
  let running = [new Running(t, ['join', '--json', ...home('one')])]
  t.match(await running[0]!.next(), { server_id: 'one', address: '' })
  const invited = await silo(['invite', '--uses', '2', '--json', ...home('one')])
  t.notMatch(invited.stderr, /loopback/)
  const { token } = JSON.parse(invited.stdout)
  for (const name of ['two', 'three']) {
    const server = new Running(
      t,
      ['join', '-', '--server', name, '--swarm', '--json', ...home(name)],
      {},
      `${token}\n`,
    )
    t.match(await server.next(), { server_id: name, address: '' })
    running.push(server)
  }
  const areLinked = async () => {
    const states = await Promise.all(names.map((name) => json(['status', ...home(name)])))
    return states.every(({ links }) => links === 2)
  }
  await until(areLinked, { stepMs: 1_000 })
  t.match((await silo(['status', ...home('two')])).stdout, /swarm +hyperswarm, connected/)
  await json(['storage', 'deposit', 'vault', 'diamond', '9', '--level', 'STRONG', ...home('one')])

  t.comment('one machine of the DHT is gone, and all servers are killed at once: their ports are new ones')
  dht.child.kill('SIGKILL')
  for (const server of running) server.child.kill('SIGKILL')
  await Promise.all(running.map(({ exit }) => exit))
  running = names.map((name) => new Running(t, ['join', '--json', ...home(name)]))
  await Promise.all(running.map((server) => server.next()))
  await until(areLinked, { stepMs: 1_000 })
  const shown = await json(['storage', 'show', 'vault', '--level', 'STRONG', ...home('three')])
  t.match(shown, { items: [{ item: 'minecraft:diamond', quantity: '9' }] })

  t.comment('without any DHT the links live on, and a server starts')
  other.dht.child.kill('SIGKILL')
  await json(['storage', 'deposit', 'vault', 'diamond', '1', '--level', 'STRONG', ...home('two')])
  running[2]!.child.kill('SIGTERM')
  t.equal(await running[2]!.exit, 0)
  const alone = new Running(t, ['join', '--json', ...home('three')])
  await alone.next()
  await until(async () => /no DHT node answers at/.test((await silo(['status', ...home('three')])).stdout), {
    stepMs: 1_000,
  })
  await startDht(t, PORT)
  await until(areLinked, { stepMs: 1_000 })
  for (const server of [running[0]!, running[1]!, alone]) server.child.kill('SIGTERM')
  t.same(await Promise.all([running[0]!, running[1]!, alone].map(({ exit }) => exit)), [0, 0, 0])
})

t.test('a wrong DHT address is found before anything is written', async (t) => {
  const socket = createSocket('udp4')
  socket.on('message', (_, from) => socket.send('what do you want?', from.port, from.address))
  socket.bind(0, '127.0.0.1')
  await once(socket, 'listening')
  t.teardown(() => socket.close())
  const root = await temporaryDirectory(t)
  const wrong = `127.0.0.1:${socket.address().port}`
  const init = ['init', '--cluster', 'sky', '--server', 'one', '--data-dir', `${root}/one`]
  t.match(await silo([...init, '--swarm', '--dht', wrong]), {
    exitCode: 78,
    stderr: /the service there is not a DHT node.*silo-mesh dht/s,
  })
  t.match(await silo(['dht', '--host', '127.0.0.1', '--port', String(PORT + 20), '--dht', wrong]), {
    exitCode: 78,
  })
  t.match(await silo([...init, '--swarm', '--dht', 'here']), { exitCode: 64, stderr: /host:port/ })
  t.match(await silo([...init, '--dht', wrong]), { exitCode: 64, stderr: /--dht goes with --swarm/ })
  t.same(await readdir(root), [])

  t.match(await silo([...init, '--swarm', '--dht', `127.0.0.1:${PORT + 30}`]), {
    exitCode: 0,
    stderr: /No DHT node answers/,
  })
  const { listen, swarm } = JSON.parse(await readFile(`${root}/one/config.json`, 'utf8'))
  t.match(
    { listen, swarm },
    { listen: undefined, swarm: { topic: /^[0-9a-f]{48}$/, dht: [`127.0.0.1:${PORT + 30}`] } },
  )
})
