import { execFileSync, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import {
  appendFileSync,
  chmodSync,
  cpSync,
  existsSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import t, { type Test } from 'tap'
import { buildNodeJar } from '../../scripts/play/jar-build.js'
import { freePort } from '../../src/platform/free-port.js'
import { temporaryDirectory } from '../cli/harness.js'
import { until } from '../until.js'

const pathOf = (program: string) =>
  spawnSync('sh', ['-c', `command -v ${program}`])
    .stdout?.toString()
    .trim()

function isRunning(processId: number): boolean {
  try {
    // An orphan that nobody reaps stays a zombie.
    return !/\) Z /.test(readFileSync(`/proc/${processId}/stat`, 'utf8'))
  } catch {
    return false
  }
}

const skip = process.platform === 'linux' ? !pathOf('javac') && 'service missing: javac' : 'it looks at /proc'

t.test('the jar brings its node', { skip }, async (t) => {
  const root = await temporaryDirectory(t)
  const { classes, jar } = buildNodeJar(root, ['embedded'])
  t.match(execFileSync('jar', ['--list', '--file', jar]).toString(), /META-INF\/LICENSE-nodejs/)

  /** A game in a process group of its own, with nothing on its PATH. */
  function host(t: Test, name: string, invite: string, classPath = [jar, classes]) {
    const child = spawn(pathOf('java'), ['-cp', classPath.join(delimiter), 'Host', join(root, name)], {
      env: { PATH: '', INVITE: invite },
      detached: true,
      stdio: ['pipe', 'pipe', 'pipe'],
    })
    const game = { log: '', processId: child.pid!, exit: once(child, 'exit'), next, ask }
    child.stderr.on('data', (bytes) => (game.log += bytes))
    t.teardown(() => child.kill('SIGKILL'))
    const lines = createInterface(child.stdout)[Symbol.asyncIterator]()
    async function next(): Promise<string> {
      return (await lines.next()).value ?? `it has ended: ${game.log}`
    }
    function ask(line: string): Promise<string> {
      child.stdin.write(`${line}\n`)
      return next()
    }
    return game
  }

  let lobby = host(t, 'lobby of Zoe', 'found')
  t.equal(await lobby.next(), 'started')
  t.equal(await lobby.ask('deposit'), '1')
  const runtimes = join(root, 'lobby of Zoe', 'runtime')
  const [unpacked] = readdirSync(runtimes)
  const unpackedAt = statSync(join(runtimes, unpacked!)).birthtimeMs

  await t.test('a second game joins by invite, on a Node.js that its owner names', async (t) => {
    const invite = await lobby.ask('invite')
    t.match(await host(t, 'mine', '').next(), /^CONFIG_INVALID: .*give an invite/)
    t.match(await host(t, 'mine', invite.slice(0, -3)).next(), /^CONFIG_INVALID: .*token is damaged/)
    const settings = join(root, 'mine', 'silo-mesh.properties')
    appendFileSync(settings, 'nodejs = "C:\\nowhere\\node.exe"\r\n')
    t.match(
      await host(t, 'mine', invite).next(),
      /Node.js does not start.*C:\\nowhere\\node.exe.*silo-mesh.properties/,
    )
    appendFileSync(settings, `nodejs=${process.execPath}\nserver=My Mine\n`)
    t.match(await host(t, 'mine', 'found').next(), /server in silo-mesh.properties "My Mine": only letters/)
    const write = (...lines: string[]) =>
      writeFileSync(settings, `\uFEFF${[`nodejs=${process.execPath}`, ...lines].join('\r\n')}`, 'utf16le')
    write(
      'server=mine # as on the panel',
      'worlds: "nether" # the only one',
      'Only-Copy = True',
      'colour=red',
      'keeper=true',
      'data_dir=elsewhere',
    )
    const mine = host(t, 'mine', ` ${invite}\n`)
    t.equal(await mine.next(), 'started')
    await until(async () => await mine.ask('quantity'), { is: '1' })
    const commandLine = readFileSync(`/proc/${await mine.ask('node')}/cmdline`, 'utf8')
    t.ok(commandLine.startsWith(`${process.execPath}\0`))
    t.notOk(commandLine.includes(invite))
    t.match(await mine.ask('status'), /"server_id":"mine".*world:nether/)
    t.match(await mine.ask('silo-mesh members --json'), /"keeper":true/)
    t.match(await mine.ask('silo-mesh saves show --player ann'), /support desk cannot reach a Java game/)
    t.match(mine.log, /data_dir in silo-mesh.properties has no effect/)
    t.match(mine.log, /colour in silo-mesh.properties has no effect/)
    t.notMatch(mine.log, /SILO_MESH_|Ctrl-C/)
    process.kill(mine.processId, 'SIGKILL')
    await mine.exit

    write('server=other')
    t.match(await host(t, 'mine', '').next(), /^CONFIG_INVALID: .*set server=mine in silo-mesh.properties/)
    // Without a line for it, the server keeps its name.
    write('cluster=other', 'listen=banana')
    const refused = host(t, 'mine', 'found')
    t.match(await refused.next(), /^CONFIG_INVALID: .*listen in silo-mesh.properties holds no valid value/)
    await until(() => /cluster in silo-mesh.properties has no effect/.test(refused.log))
    await until(() => /"found" has no effect/.test(refused.log))
    write('advertise=127.0.0.1:7001')
    t.match(await host(t, 'mine', '').next(), /advertise in silo-mesh.properties.*ws:\/\/host:port/)
    write('keeper=maybe')
    t.match(
      await host(t, 'mine', '').next(),
      /keeper in silo-mesh.properties holds no valid value: expected true or false/,
    )
  })

  await t.test('a node that dies is restarted, and the calls wait for it', async (t) => {
    const node = await lobby.ask('node')
    process.kill(Number(node), 'SIGKILL')
    t.equal(await lobby.ask('deposit'), '2')
    t.not(await lobby.ask('node'), node)
    t.match(lobby.log, /exit code 137.*restarts in/s)
  })

  await t.test('the node does not outlive a game that is killed', async (t) => {
    const node = Number(await lobby.ask('node'))
    process.kill(lobby.processId, 'SIGKILL')
    mkdirSync(join(runtimes, '0123456789abcdef', 'silo-mesh'), { recursive: true })
    mkdirSync(join(runtimes, 'own-nodejs', 'node'), { recursive: true })
    writeFileSync(join(runtimes, unpacked!, 'silo-mesh', 'bin', 'silo-mesh.js'), '')
    rmSync(join(runtimes, unpacked!, 'silo-mesh', 'package.json'))
    const key = join(root, 'lobby of Zoe', 'data', 'mesh.key')
    chmodSync(key, 0o644)
    lobby = host(t.parent as Test, 'lobby of Zoe', 'found')
    t.equal(await lobby.next(), 'started')
    await until(() => !isRunning(node))
    t.equal(await lobby.ask('quantity'), '2')
    t.same(readdirSync(runtimes), [unpacked, 'own-nodejs'], 'only the runtime of an older jar is removed')
    t.match(lobby.log, /repairing 2 of the files/)
    t.notMatch(lobby.log, /has no effect/)
    t.equal(statSync(key).mode & 0o777, 0o600)
    t.equal(statSync(join(runtimes, unpacked!)).birthtimeMs, unpackedAt, 'the runtime was unpacked once')
  })

  await t.test('a signal to the process group leaves the node to the last save', async (t) => {
    const node = Number(await lobby.ask('node'))
    process.kill(-lobby.processId, 'SIGTERM')
    t.equal(await lobby.next(), 'last 3')
    await lobby.exit
    t.notOk(isRunning(node))
    t.notMatch(lobby.log, /restarts in/)
    t.notOk(existsSync(join(root, 'lobby of Zoe', 'data', 'control.sock')), 'it has stopped properly')
  })

  await t.test('games with the same peers and secret need no invite', async (t) => {
    const ports = [await freePort(), await freePort()]
    writeFileSync(join(root, 'shared.key'), 'ab'.repeat(32), { mode: 0o600 })
    const shared = `peers=${ports.map((port) => `ws://127.0.0.1:${port}`)}\nsecret_file=../../shared.key\n`
    const equals = ports.map((port, at) => {
      mkdirSync(join(root, `equal-${at}`))
      writeFileSync(join(root, `equal-${at}`, 'silo-mesh.properties'), `${shared}listen=127.0.0.1:${port}\n`)
      return host(t, `equal-${at}`, '')
    })
    for (const game of equals) t.equal(await game.next(), 'started')
    const create = 'silo-mesh anchor create vault --world w --at 1,1,1 --timeout-ms 60000 --json'
    t.match(await equals[0]!.ask(create), /"storage":"vault"/)
    t.match(await equals[1]!.ask(create), /is taken/)
  })

  await t.test('a moved founder asks, and after the wrong answer its log leads back', async (t) => {
    const open = `open ${join(root, 'chest')}`
    const first = host(t, 'founder', 'found')
    await first.next()
    t.equal(await host(t, 'second', await first.ask('invite')).next(), 'started')
    t.same([await first.ask('deposit'), await first.ask(open)], ['1', 'opening'])
    await until(async () => (await first.ask('chest')) === 'open')
    process.kill(first.processId, 'SIGTERM')
    await first.exit
    const data = join(root, 'founder', 'data')
    renameSync(data, `${data}-old`)
    cpSync(`${data}-old`, data, { recursive: true })
    t.match(
      await host(t, 'founder', 'found').next(),
      /`moved`.*`copy`.*only_copy=true in silo-mesh.properties/,
    )

    writeFileSync(join(data, 'copy'), '')
    const copy = host(t, 'founder', 'found')
    t.equal(await copy.next(), 'started')
    await until(() => copy.log.includes('is a copy'))
    await copy.ask(open)
    await until(async () => /once server \S+ is back/.test(await copy.ask('chest')))
    const steps = /is a copy.*/.exec(copy.log)![0].match(/(?<=`)silo-mesh [^`]+/g)!
    for (const step of steps) t.match(await copy.ask(step), /^done/, step)
    await until(async () => (await copy.ask('chest')) === 'open')
    t.equal(await copy.ask('take'), '1')
    t.match(await copy.ask('invite'), /^silo-mesh-1/)
    await until(async () => /learner\W+yes/.test(await copy.ask('silo-mesh raft peers')))
  })

  t.match(await host(t, 'plain', 'found', [classes]).next(), /holds only the client/)
})
