import { chmod, readFile } from 'node:fs/promises'
import t from 'tap'
import { silo, temporaryDirectory } from './harness.js'
import { Running } from './running.js'
import { RunningHere } from './running-here.js'

const preload = (script: string) => ({
  NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(script)}`,
})

/** A file system on which no Unix socket can be bound. */
const NO_SOCKETS = `
import net from 'node:net'
const listen = net.Server.prototype.listen
net.Server.prototype.listen = function (...words) {
  if (!String(words[0]?.path ?? words[0]).includes('control.sock')) return listen.apply(this, words)
  process.nextTick(() => this.emit('error', Object.assign(new Error('listen EPERM'), { code: 'EPERM' })))
  return this
}`

async function init(home: string, server: string): Promise<string[]> {
  const words = ['--data-dir', home]
  const { exitCode } = await silo(['init', '-c', 'sky', '-s', server, '-l', '127.0.0.1:0', ...words])
  t.equal(exitCode, 0)
  return words
}

t.test('a server without a control socket works, and a command says why it cannot ask it', async (t) => {
  const where = await init(`${await temporaryDirectory(t)}/one`, 'one')
  const server = new Running(t, ['join', '--json', ...where], preload(NO_SOCKETS))
  t.match(await server.next(), { server_id: 'one', control_socket: null })
  const { exitCode, stderr } = await silo(['status', ...where])
  t.equal(exitCode, 69)
  t.match(stderr, /its last start had no control socket.*EPERM/)
  server.child.kill('SIGTERM')
  t.equal(await server.exit, 0)
  t.match(server.stderr, /there is no control socket/)
  const again = new RunningHere(t, ['join', '--json', ...where])
  t.match(await again.next(), { control_socket: /control/ })
  t.equal((await silo(['status', ...where])).exitCode, 0)
  t.equal(await again.interrupt(), 0)
})

t.test('a port that was picked is kept, and a token for this machine alone says so', async (t) => {
  const home = `${await temporaryDirectory(t)}/one`
  const where = await init(home, 'one')
  const server = new RunningHere(t, ['join', '--json', ...where])
  const { address } = await server.next()
  const { exitCode, stderr } = await silo(['invite', ...where])
  t.equal(exitCode, 0)
  t.match(stderr, /Only servers on this machine can use this token/)
  t.equal(await server.interrupt(), 0)
  const { listen } = JSON.parse(await readFile(`${home}/config.json`, 'utf8'))
  t.equal(`ws://127.0.0.1:${listen.port}`, address)
  const again = new RunningHere(t, ['join', '--json', ...where])
  t.match(await again.next(), { address })
  t.equal(await again.interrupt(), 0)
})

t.test('a key file that every user may read works, and doctor names it', async (t) => {
  const home = `${await temporaryDirectory(t)}/one`
  const where = await init(home, 'one')
  await chmod(`${home}/mesh.key`, 0o640)
  const server = new RunningHere(t, ['up', '--json', ...where])
  await server.next()
  t.equal(await server.interrupt(), 0, 'its group may')
  for (const [name, mode] of [
    ['mesh.key', 0o644],
    ['mesh.key', 0o777],
    ['server.key', 0o604],
  ] as const) {
    await chmod(`${home}/${name}`, mode)
    const exposed = new RunningHere(t, ['up', '--json', ...where])
    await exposed.next()
    t.match(await silo(['doctor', ...where]), { exitCode: 1, stdout: `chmod 600 ${home}/${name}` })
    t.equal(await exposed.interrupt(), 0)
    await chmod(`${home}/${name}`, 0o600)
  }
})

t.test('a wiped server whose name is in use learns of the way back', async (t) => {
  const root = await temporaryDirectory(t)
  const one = await init(`${root}/one`, 'one')
  const first = new RunningHere(t, ['join', '--json', ...one])
  await first.next()
  const { token } = JSON.parse((await silo(['invite', '--uses', '2', '--json', ...one])).stdout)
  const enter = ['join', token, '--server', 'two', '--json', '--data-dir']
  const second = new RunningHere(t, [...enter, `${root}/two`])
  await second.next()
  const wiped = new RunningHere(t, [...enter, `${root}/wiped`])
  t.equal(await wiped.exit, 77)
  t.match(wiped.stderr, /silo-mesh members retire/)
  for (const server of [second, first]) t.equal(await server.interrupt(), 0)
})

t.test('an amount with leading zeros is a typing error', async (t) => {
  const where = await init(`${await temporaryDirectory(t)}/one`, 'one')
  for (const amount of ['007', '00', '+1', '1e3', '-1', '01.0']) {
    const { exitCode, stderr } = await silo(['storage', 'deposit', ...where, '--', 'vault', 'a:b', amount])
    t.equal(exitCode, 64, amount)
    t.match(stderr, /whole number/)
  }
})
