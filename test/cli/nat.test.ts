import { execFileSync } from 'node:child_process'
import t, { type Test } from 'tap'
import { until } from '../until.js'
import { silo, temporaryDirectory } from './harness.js'
import { Running } from './running.js'

/** Namespaces of this run: a machine on the internet, and two homes, each behind a router. */
const NAME = `silo${process.pid}`
const INTERNET = `${NAME}i`
const HOMES = [1, 2].map((number) => ({ number, router: `${NAME}r${number}`, host: `${NAME}h${number}` }))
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
    return false
  } catch (error) {
    removeNetwork()
    return `service missing: network namespaces with iptables: ${(error as Error).message.split('\n')[0]}`
  }
}

function inside(t: Test, namespace: string, words: readonly string[], stdin = ''): Running {
  return new Running(t, [...words, '--json'], {}, stdin, ['ip', 'netns', 'exec', namespace])
}

t.test(
  'two servers, each behind a NAT of its own, link over the swarm',
  { skip: reasonToSkip() },
  async (t) => {
    t.teardown(removeNetwork)
    const root = await temporaryDirectory(t)
    const [one, two] = ['one', 'two'].map((name) => ['--data-dir', `${root}/${name}`]) as [string[], string[]]
    const dht = inside(t, INTERNET, ['dht', '--host', `${PUBLIC}.1`])
    const { addresses } = await dht.next()
    const swarm = ['--swarm', '--dht', (addresses as string[])[0]!]
    const init = await silo(['init', '--cluster', 'sky', '--server', 'one', ...swarm, ...one])
    t.match(init, { exitCode: 0, stderr: /No DHT node answers/ }, 'this machine is not on that network')
    const first = inside(t, HOMES[0]!.host, ['join', ...one])
    await first.next()
    const { token } = JSON.parse((await silo(['invite', '--json', ...one])).stdout)
    const second = inside(t, HOMES[1]!.host, ['join', '-', '--server', 'two', ...two], `${token}\n`)
    await second.next()
    const links = async () => JSON.parse((await silo(['status', '--json', ...two])).stdout).links
    await until(async () => await links(), { is: 1, stepMs: 200 })
    const deposit = ['storage', 'deposit', 'vault', 'diamond', '3', '--level', 'STRONG', ...two]
    t.match(await silo(deposit), { exitCode: 0, stdout: /now holds 3/ })
    for (const running of [first, second, dht]) running.child.kill('SIGTERM')
    t.same(await Promise.all([first.exit, second.exit, dht.exit]), [0, 0, 0])
  },
)
