import { execFile, spawn } from 'node:child_process'
import { once } from 'node:events'
import { symlinkSync } from 'node:fs'
import { promisify } from 'node:util'
import t from 'tap'
import { pipeOf } from '../../src/platform/control-socket.js'
import { despiteScanners } from '../../src/platform/held-files.js'
import { keyPairFromSeed } from '../../src/platform/key-pair.js'
import { loadSecretStream } from '../../src/platform/native-addons.js'

const moduleAt = (path: string) => JSON.stringify(new URL(`../../src/${path}.js`, import.meta.url).href)
const running = (program: string) => ['--input-type=module', '--eval', program]

t.test('key pairs are those of libsodium', async (t) => {
  for (const byte of [0, 7, 255]) {
    const seed = new Uint8Array(32).fill(byte)
    const { publicKey, secretKey } = (await loadSecretStream()).keyPair(Buffer.from(seed))
    t.strictSame(keyPairFromSeed(seed), {
      publicKey: Uint8Array.from(publicKey),
      secretKey: Uint8Array.from(secretKey),
    })
  }
})

t.test(
  'without the addon, backends work and links are refused',
  { skip: process.platform !== 'linux' },
  async (t) => {
    const program = `
    process.dlopen = () => { throw new Error('no build for this platform') }
    const { MemoryBackend, MeshNode } = await import(${moduleAt('index')})
    const common = { clusterId: 'c', secret: new Uint8Array(32), durability: 'memory' }
    const backend = new MemoryBackend()
    const nodes = await Promise.all(['a', 'b'].map((serverId) => MeshNode.start({ ...common, serverId, backend })))
    while (nodes[0].status().links === 0) await new Promise((resolve) => setTimeout(resolve, 20))
    for (const node of nodes) await node.stop()
    for (const more of [{ listen: { host: '127.0.0.1', port: 0 } }, { peers: ['ws://127.0.0.1:9'] }, { swarm: { topic: 'a-topic-of-this-test', dht: ['127.0.0.1:9'] } }])
      await MeshNode.start({ ...common, serverId: 'c', ...more }).catch((error) => console.log(error.code, error.message))`
    const { stdout } = await promisify(execFile)(process.execPath, running(program), { timeout: 120_000 })
    t.equal(
      stdout.match(/^CONFIG_INVALID .* does not load on linux-.* through a backend/gm)?.length,
      3,
      stdout,
    )
  },
)

t.test(
  'on Alpine, links load their addon and a swarm is refused',
  { skip: process.platform !== 'linux' },
  async (t) => {
    // The loader looks for builds for musl if this file exists. The build for glibc stands in for the one that it finds.
    const program = `
    import fs from 'node:fs'
    import { loadHyperdht } from ${moduleAt('platform/hyperswarm/load-hyperdht')}
    import { loadSecretStream } from ${moduleAt('platform/native-addons')}
    const [{ existsSync }, { dlopen }] = [fs, process]
    fs.existsSync = (path) => path === '/etc/alpine-release' || existsSync(path)
    process.dlopen = (module, path) => {
      console.log(path)
      dlopen(module, existsSync('/etc/alpine-release') ? path : path.replace('-musl/', '/'))
    }
    await loadSecretStream()
    await loadHyperdht().catch((error) => console.log(error.code, error.message))`
    const { stdout } = await promisify(execFile)(process.execPath, running(program))
    t.match(stdout, /-musl\/sodium-native\.node$/m)
    t.match(stdout, /^CONFIG_INVALID Swarms .* \(Alpine, with musl\) .* use listen and peers/m)
  },
)

t.test('a closed terminal asks for a proper stop', { skip: process.platform === 'win32' }, async (t) => {
  const program = `
    const { signal } = (await import(${moduleAt('terminal/signals')})).interruption({ monotonicMs: () => 0 })
    const alive = setInterval(() => undefined, 1000)
    signal.addEventListener('abort', () => clearInterval(alive))
    console.log('ready')`
  const child = spawn(process.execPath, running(program))
  await once(child.stdout, 'data')
  child.kill('SIGHUP')
  t.same(await once(child, 'exit'), [0, null])
})

t.test('a rename that a scanner holds up is repeated on Windows only', async (t) => {
  const failing =
    (...codes: string[]) =>
    async () => {
      const code = codes.shift()
      if (code) throw Object.assign(new Error(code), { code })
    }
  await t.resolves(despiteScanners(failing('EPERM', 'EBUSY', 'EACCES'), 'win32'))
  await t.rejects(despiteScanners(failing('EPERM', 'ENOENT'), 'win32'), { code: 'ENOENT' })
  await t.rejects(despiteScanners(failing('EPERM'), 'linux'), { code: 'EPERM' })
})

t.test('every spelling of a directory has the same pipe', async (t) => {
  const root = t.testdir({ Data: {}, other: {} })
  symlinkSync(`${root}/Data`, `${root}/link`, 'junction')
  for (const name of ['link', 'other/../Data/']) t.equal(pipeOf(`${root}/${name}`), pipeOf(`${root}/Data`))
  t.equal(pipeOf('/Absent'), pipeOf('/absent'))
  t.not(pipeOf(`${root}/other`), pipeOf(`${root}/Data`))
})
