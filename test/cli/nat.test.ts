import { execFileSync, spawn } from 'node:child_process'
import { once } from 'node:events'
import { fileURLToPath } from 'node:url'
import t, { type Test } from 'tap'
import { until } from '../until.js'
import { silo, temporaryDirectory } from './harness.js'
import type { Order } from './home-server.js'
import { Running } from './running.js'

/** Namespaces of this run: a machine on the internet, and three homes, each behind a router. */
const NAME = `silo${process.pid}`
const INTERNET = `${NAME}i`
const HOMES = [1, 2, 3].map((number) => ({ number, router: `${NAME}r${number}`, host: `${NAME}h${number}` }))
const PUBLIC = '10.93.0'

function ip(...words: string[]): void {
  execFileSync('ip', words, { stdio: 'pipe' })
}

/** A pair of connected adapters, named alike, in two namespaces. */
function connect(
  adapter: string,
  [one, oneAddress]: [string, string],
  [two, twoAddress]: [string, string],
): void {
  ip('link', 'add', adapter, 'netns', one, 'type', 'veth', 'peer', 'name', adapter, 'netns', two)
  for (const [namespace, address] of [
    [one, oneAddress],
    [two, twoAddress],
  ] as const) {
    ip('-n', namespace, 'addr', 'add', `${address}/24`, 'dev', adapter)
    ip('-n', namespace, 'link', 'set', adapter, 'up')
  }
}

/** A router as in a home: it gives out one address, and lets nothing in that was not asked for. */
function layNetwork(): void {
  for (const namespace of [INTERNET, ...HOMES.flatMap(({ host, router }) => [router, host])]) {
    ip('netns', 'add', namespace)
    ip('-n', namespace, 'link', 'set', 'lo', 'up')
  }
  ip('netns', 'exec', INTERNET, 'sysctl', '-qw', 'net.ipv4.ip_forward=1')
  ip('-n', INTERNET, 'addr', 'add', `${PUBLIC}.1/32`, 'dev', 'lo')
  for (const { host, number, router } of HOMES) {
    const [outside, inside] = [`10.93.${number}`, `192.168.${number}`]
    connect('out', [INTERNET, `${outside}.1`], [router, `${outside}.2`])
    ip('-n', INTERNET, 'link', 'set', 'out', 'name', `to${number}`)
    ip('-n', INTERNET, 'link', 'set', `to${number}`, 'up')
    connect('in', [router, `${inside}.1`], [host, `${inside}.2`])
    ip('-n', router, 'route', 'add', 'default', 'via', `${outside}.1`)
    ip('-n', host, 'route', 'add', 'default', 'via', `${inside}.1`)
    const rule = (...words: string[]) => ip('netns', 'exec', router, 'iptables', ...words)
    ip('netns', 'exec', router, 'sysctl', '-qw', 'net.ipv4.ip_forward=1')
    rule('-t', 'nat', '-A', 'POSTROUTING', '-o', 'out', '-j', 'MASQUERADE')
    for (const chain of ['INPUT', 'FORWARD']) {
      rule('-A', chain, '-i', 'out', '-m', 'state', '--state', 'ESTABLISHED,RELATED', '-j', 'ACCEPT')
      rule('-A', chain, '-i', 'out', '-j', 'DROP')
    }
  }
}

function removeNetwork(): void {
  for (const namespace of [INTERNET, ...HOMES.flatMap(({ host, router }) => [router, host])]) {
    try {
      ip('netns', 'del', namespace)
    } catch {
      // It was not made.
    }
  }
}

function reasonToSkip(): string | false {
  try {
    layNetwork()
    removeNetwork()
    return false
  } catch (error) {
    removeNetwork()
    return `service missing: network namespaces with iptables: ${(error as Error).message.split('\n')[0]}`
  }
}

const skip = reasonToSkip()

function inside(t: Test, namespace: string, words: readonly string[], stdin = '', variables = {}): Running {
  return new Running(t, [...words, '--json'], variables, stdin, ['ip', 'netns', 'exec', namespace])
}

/** Starts a DHT, and a keeper in the third home. */
async function startKeeper(t: Test) {
  t.teardown(removeNetwork)
  layNetwork()
  const root = await temporaryDirectory(t)
  const directory = ['--data-dir', `${root}/keeper`]
  const dht = inside(t, INTERNET, ['dht', '--host', `${PUBLIC}.1`])
  const { addresses } = await dht.next()
  const swarm = ['--swarm', ...(addresses as string[]).flatMap((address) => ['--dht', address])]
  const init = ['init', '--cluster', 'friends', '--server', 'keeper', ...swarm, ...directory]
  t.equal(await inside(t, HOMES[2]!.host, init).exit, 0)
  const keeper = inside(t, HOMES[2]!.host, ['up', ...directory], '', {
    SILO_MESH_KIND: 'keeper',
  })
  await keeper.next()
  const invite = await silo(['invite', '--role', 'member', '--uses', '2', '--json', ...directory])
  return { root, directory, dht, keeper, token: JSON.parse(invite.stdout).token as string }
}

async function startHome(t: Test, home: number, root: string, token = '') {
  const program = fileURLToPath(new URL('home-server.js', import.meta.url))
  const words = [
    'netns',
    'exec',
    HOMES[home]!.host,
    process.execPath,
    program,
    `home-${home}`,
    `${root}/${home}`,
  ]
  const child = spawn('ip', words, {
    stdio: ['ignore', 'ignore', 'pipe', 'ipc'],
    env: { ...process.env, INVITE: token },
  })
  t.teardown(() => child.kill('SIGKILL'))
  let log = ''
  child.stderr!.on('data', (text) => {
    log += text
  })
  const exit = once(child, 'exit')
  const answer = async () =>
    (await Promise.race([once(child, 'message'), exit.then(() => Promise.reject(new Error(log)))]))[0]
  await answer()
  const order = (what: Order) => {
    child.send(what)
    return answer()
  }
  return { order, kill: (signal: NodeJS.Signals) => child.kill(signal) && exit }
}

/** Removing the old address also ends the router's translations. */
function changeAddress({ number, router }: (typeof HOMES)[number]): void {
  ip('-n', router, 'addr', 'del', `10.93.${number}.2/24`, 'dev', 'out')
  ip('-n', router, 'addr', 'add', `10.93.${number}.3/24`, 'dev', 'out')
  ip('-n', router, 'route', 'replace', 'default', 'via', `10.93.${number}.1`)
}

t.test(
  'two servers behind NATs link over the swarm, and doctor names NATs that allow no link',
  { skip },
  async (t) => {
    const { dht, keeper, root, token } = await startKeeper(t)
    const two = ['--data-dir', `${root}/two`]
    const second = inside(t, HOMES[1]!.host, ['join', '-', '--server', 'two', ...two], `${token}\n`)
    await second.next()
    const links = async () => JSON.parse((await silo(['status', '--json', ...two])).stdout).links
    await until(async () => await links(), { is: 1, stepMs: 200 })
    const deposit = ['storage', 'deposit', 'vault', 'diamond', '3', '--level', 'STRONG', ...two]
    t.match(await silo(deposit), { exitCode: 0, stdout: /now holds 3/ })
    const doctor = async () => (await silo(['doctor', ...two])).stdout
    t.notMatch(await doctor(), /NAT/)
    second.child.kill('SIGTERM')
    t.equal(await second.exit, 0)

    const withRandomPorts = [
      '-t',
      'nat',
      '-R',
      'POSTROUTING',
      '1',
      '-o',
      'out',
      '-j',
      'MASQUERADE',
      '--random',
    ]
    for (const { router } of HOMES) ip('netns', 'exec', router, 'iptables', ...withRandomPorts)
    inside(t, HOMES[1]!.host, ['up', ...two])
    await until(async () => /finds keeper in the DHT, but NAT/.test(await doctor()), { stepMs: 1_000 })
    for (const running of [keeper, dht]) running.child.kill('SIGTERM')
    t.same(await Promise.all([keeper.exit, dht.exit]), [0, 0])
  },
)

t.test(
  'the recipe for friends keeps every item through a kill and a change of address',
  { skip },
  async (t) => {
    const { root, token } = await startKeeper(t)
    let [north, south] = await Promise.all([startHome(t, 0, root, token), startHome(t, 1, root, token)])
    const both = (order: Order) => Promise.all([north.order(order), south.order(order)])
    const playOn = async () => {
      const before = await both('look')
      await until(async () => (await both('look')).every(({ moves }, at) => moves >= before[at].moves + 20))
    }
    await north.order('bank')
    await both('play')
    await playOn()
    await south.kill('SIGKILL')
    south = await startHome(t, 1, root)
    await south.order('play')
    await playOn()
    changeAddress(HOMES[0]!)
    await playOn()
    await both('rest')

    await north.order('sell')
    await until(async () => (await south.order('buy')).bag >= 124, { stepMs: 500 })
    await until(async () => (await north.order('look')).market, { is: 0 })
    t.has(await both('look'), [
      { bag: 0, vault: 4, market: 0, debts: 0 },
      { bag: 124, vault: 0, market: 0, debts: 0 },
    ])
    await south.order('sell')
    await south.kill('SIGTERM')
    await until(async () => (await north.order('buy')).bag, { is: 124, stepMs: 500 })
  },
)
