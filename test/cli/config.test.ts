import { spawnSync } from 'node:child_process'
import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t, { type Test } from 'tap'
import { MeshNode } from '../../src/index.js'
import { readSecrets } from '../../src/mesh/trust/key-files.js'
import { decodeToken, encodeToken } from '../../src/node/api/token.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { ROOT } from '../project.js'
import { silo, temporaryDirectory } from './harness.js'
import { RunningHere } from './running-here.js'

const { disk } = createRealEnvironment()
const config = (more: string) =>
  `{\n"cluster_id": "sky",\n"server_id": "a",\n"secret_file": "mesh.key",\n"listen": { "host": "127.0.0.1", "port": 0 },\n${more}\n}`
const WORLD = '"worlds": ["Höhle"]'

async function founded(t: Test) {
  const dataDir = await temporaryDirectory(t)
  const words = ['--data-dir', dataDir]
  await silo(['init', '-c', 'sky', '-s', 'a', '-l', '127.0.0.1:0', ...words])
  const save = (content: string | Uint8Array) => writeFileSync(join(dataDir, 'config.json'), content)
  const show = (variables = {}) => silo(['config', 'show', ...words], { variables })
  return { dataDir, words, save, show }
}

t.test('config.json works as people save it', async (t) => {
  const { save, show } = await founded(t)
  const utf16 = (text: string) => Buffer.from(text, 'utf16le')
  for (const content of [
    `\ufeff${config(WORLD)}`,
    utf16(`\ufeff${config(WORLD)}`),
    utf16(`\ufeff${config(WORLD)}`).swap16(),
    `// the lobby\r\n${config(`/* caves */ ${WORLD},`)}`,
    config(`"$schema": "./config.schema.json", "item_scales": { "shop:coins": 2 }, ${WORLD}`),
  ]) {
    save(content)
    t.match(await show(), { exitCode: 0, stdout: /worlds +│ \["Höhle"\] +│ config\.json/, stderr: /^$/ })
  }
})

t.test('what is wrong in config.json is named with its line', async (t) => {
  const { save, show } = await founded(t)
  const cases: [string | Uint8Array, RegExp][] = [
    [Buffer.from(config(WORLD), 'latin1'), /line 6: this is not UTF-8/],
    [Buffer.from(config(WORLD), 'utf16le'), /UTF-16 without a byte order mark/],
    [config('"server_id": "b"'), /line 6: server_id was already given in line 3/],
    [config('"syncIntervalMs": 500'), /unknown key \(line 6\)\. Did you mean sync_interval_ms\?/],
    [config('"ledger": { "max_byte": 1 }'), /Did you mean ledger\.max_bytes\?/],
    [config('').replace('server_id', 'sever_id'), /Did you mean server_id\?/],
    [config('"worlds": [1 2]'), /line 6, column 14: comma expected/],
    [config(`"worlds": ${'['.repeat(10_000)}${']'.repeat(10_000)}`), /line 6: nested deeper/],
    [Buffer.alloc(100_000_000, ' '), /has 100000000 bytes/],
  ]
  for (const [content, stderr] of cases) {
    save(content)
    t.match(await show(), { exitCode: 78, stderr })
  }
})

t.test('a server with data keeps its garbled names and its comments, and can be stopped', async (t) => {
  const { dataDir, save, words } = await founded(t)
  save(config('"worlds": ["H\\ufffdhle"] // the caves'))
  const first = new RunningHere(t, ['up', '--json', ...words])
  await first.next()
  t.match(await silo(['storage', 'deposit', 'chest', 'dirt', '3', '--world', 'H\ufffdhle', ...words]), {
    exitCode: 0,
  })
  t.match(await silo(['stop', ...words]), { exitCode: 0, stdout: 'a has stopped\n' })
  t.equal(await first.exit, 0)
  t.match(readFileSync(join(dataDir, 'config.json'), 'utf8'), /"port": [1-9].*\/\/ the caves/s)

  save(Buffer.from(config(`"worlds": [], ${WORLD}`), 'latin1'))
  const second = new RunningHere(t, ['up', '--json', ...words], {
    variables: { SILO_MESH_HTTP: '127.0.0.1:0' },
  })
  const { address, http } = await second.next()
  t.match(second.stderr, /line 6: this is not UTF-8.*line 6: worlds was already given/s)
  t.match(await silo(['storage', 'list', ...words]), { stdout: /chest +│ H\ufffdhle +│ 1 +│ 3/ })
  t.equal((await fetch(`${http}/livez`)).status, 200)

  const other = await founded(t)
  const variables = { SILO_MESH_LISTEN: new URL(String(address)).host }
  t.match(await silo(['up', ...other.words], { variables }), { stderr: /If the port is taken/ })
  await second.interrupt()
})

t.test('variables override the file, and each value shows its origin', async (t) => {
  const { show } = await founded(t)
  const { stderr, stdout } = await show({
    SILO_MESH_WORLDS: 'nether, end',
    SILO_MESH_SERVER_ID: '7',
    SILO_MESH_LISTEN: '127.0.0.1:7005',
    SILO_MESH_ONLY_COPY: 'true',
    SILO_MESH_PEER: 'ws://127.0.0.1:1',
  })
  t.match(stdout, /worlds +│ \["nether","end"\] +│ SILO_MESH_WORLDS/)
  t.match(stdout, /server_id +│ "7" +│ SILO_MESH_SERVER_ID/)
  t.match(stdout, /listen\.port +│ 7005 +│ SILO_MESH_LISTEN/)
  t.match(stdout, /only_copy +│ true +│ SILO_MESH_ONLY_COPY/)
  t.match(stdout, /cluster_id +│ "sky" +│ config\.json/)
  t.match(stdout, /sync_interval_ms +│ 1000 +│ default/)
  t.match(stderr, /SILO_MESH_PEER has no effect\. Did you mean SILO_MESH_PEERS\?/)
  t.match(await show({ SILO_MESH_SYNC_INTERVAL_MS: 'soon' }), {
    exitCode: 78,
    stderr: /SILO_MESH_SYNC_INTERVAL_MS/,
  })
})

t.test('the shipped JSON schema is that of the program', async (t) => {
  const path = join(ROOT, 'docs/reference/config.schema.json')
  const { stdout } = await silo(['config', 'schema'])
  if (process.env.UPDATE_TABLES === '1') writeFileSync(path, stdout)
  t.same(JSON.parse(readFileSync(path, 'utf8')), JSON.parse(stdout))
  t.match(JSON.parse(stdout), {
    required: ['cluster_id', 'server_id', 'secret_file'],
    properties: { item_scales: { type: 'object' } },
  })
})

t.test('secrets and tokens work as people paste them', async (t) => {
  const { dataDir, words } = await founded(t)
  const secretFile = join(dataDir, 'mesh.key')
  const secret = Buffer.alloc(32, 0xfb)
  for (const content of [
    secret.toString('base64'),
    `"${secret.toString('hex')}"`,
    Buffer.from(`\ufeff${secret.toString('hex')}\r\n`, 'utf16le'),
  ]) {
    writeFileSync(secretFile, content)
    t.same(Buffer.from((await readSecrets(disk, secretFile)).first), secret)
  }
  for (const [text, named] of [
    ['a'.repeat(63), /63 hex digits/],
    [`0x${'a'.repeat(64)}`, /begins with 0x/],
  ] as const) {
    writeFileSync(secretFile, text)
    t.match(await silo(['up', ...words]), { exitCode: 78, stderr: named }, 'a new mesh is refused')
    t.same(
      Buffer.from((await readSecrets(disk, secretFile)).first),
      Buffer.from(text, 'base64url'),
      'its meaning stays',
    )
    const warnings: unknown[] = []
    const ignore = () => undefined
    const logger = {
      debug: ignore,
      info: ignore,
      error: ignore,
      warn: (_: object, message: string) => warnings.push(message),
    }
    await (
      await MeshNode.start({ clusterId: 'sky', serverId: 'b', secretFile, logger, durability: 'memory' })
    ).stop()
    t.match(warnings[0], named)
  }
  const token = encodeToken({ cluster_id: 'sky', addresses: ['ws://127.0.0.1:1'], proof: secret })
  for (const pasted of [`"${token}"`, `“${token}”`, `\`${token}\``, token.replace(/.{40}/g, '$&\r\n> ')])
    t.same(decodeToken(pasted), decodeToken(token))
})

const PROGRAM = `${JSON.stringify(process.execPath)} ${JSON.stringify(join(ROOT, 'bin/silo-mesh.js'))}`
/** Each asks for the completions of `silo-mesh storage im`. Helpers that need an interactive shell are replaced. */
const SHELLS = {
  bash: `_get_comp_words_by_ref() { cur=im prev=storage cword=2 words=(silo-mesh storage im); }
    source <(silo-mesh completion bash); COMP_LINE='silo-mesh storage im'; COMP_POINT=20
    COMP_WORDS=(silo-mesh storage im); COMP_CWORD=2; $(complete -p silo-mesh | awk '{print $(NF-1)}'); echo "$COMPREPLY"`,
  zsh: `compdef() { completer=$1 }; _describe() { print -l $completions }; source <(silo-mesh completion zsh)
    words=(silo-mesh storage im); CURRENT=3; $completer`,
  fish: `silo-mesh completion fish | source; complete -C 'silo-mesh storage im'`,
}

for (const [shell, script] of Object.entries(SHELLS)) {
  const isMissing = spawnSync(shell, ['--version']).error
  t.test(
    `${shell} completes a command`,
    { skip: isMissing ? `service missing: ${shell} is not installed` : false },
    async (t) => {
      const directory = await temporaryDirectory(t)
      writeFileSync(join(directory, 'silo-mesh'), `#!/bin/sh\nexec ${PROGRAM} "$@"\n`, { mode: 0o755 })
      const env = { PATH: `${directory}:${process.env.PATH}`, HOME: directory }
      t.match(spawnSync(shell, ['-c', script], { encoding: 'utf8', env }).stdout, /^import\b/)
    },
  )
}
