import { readFile, writeFile } from 'node:fs/promises'
import t from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { requireKnownOptions } from '../../../src/base/model/options.js'
import { REMOVED_OPTIONS } from '../../../src/base/model/removed-options.js'
import {
  editConfig,
  FILE_OPTIONS,
  loadConfig,
  nodeOptions,
  parseConfig,
} from '../../../src/data-directory/config-file.js'
import { MemoryBackend, optionsFromVariables } from '../../../src/index.js'
import { checkOptions, type MeshNodeOptions } from '../../../src/node/config/config.js'
import { NODE_OPTIONS } from '../../../src/node/config/node-options.js'
import { idleVariables, readVariables, variableOf } from '../../../src/node/config/variables.js'
import { coreOf } from '../../../src/node/internals.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'
import { requireServerOptions } from '../../../src/server/settings.js'
import { startServer } from '../../../src/server.js'
import { TestMesh } from '../../../src/testing.js'
import { virtualMesh } from '../virtual-mesh.js'

const NAMES = { clusterId: 'sky', serverId: 'one', secret: new Uint8Array(32) }
const FILE = { cluster_id: 'sky', server_id: 'one', secret_file: 'mesh.key' }

const check = (options: object) => checkOptions({ ...NAMES, dataDir: 'data', ...options })
const checkFile = (keys: object) =>
  checkOptions(nodeOptions('data', parseConfig('data', JSON.stringify({ ...FILE, ...keys }))))

t.test('each trade-off has one default, and can be turned off, however a node is started', async (t) => {
  const mesh = virtualMesh(t)
  const player = { create: () => ({}), inventory: (bag: Record<string, number>) => bag }
  const on = { batchContainers: true, beats: true, preloadOnTake: true, rounds: true }
  const off = { batchContainers: false, beats: false, preloadOnTake: false, rounds: false }
  const ledger = { retentionMs: 604_800_000, maxBytes: 67_108_864, maxCopiedBytes: 268_435_456 }
  for (const config of [
    check({}),
    checkFile({}),
    coreOf(await mesh.start('bare')).config,
    coreOf((await mesh.startServer('game', { player })).node).config,
  ])
    t.hasStrict(config, { ...on, ledger })

  const options = { ...off, ledger: false } as const
  const variables = Object.fromEntries(Object.keys(options).map((name) => [variableOf(name), 'false']))
  for (const config of [
    check(options),
    check(optionsFromVariables(NAMES, variables)),
    checkFile(readVariables(FILE_OPTIONS, variables)),
    coreOf(await mesh.start('plain', options)).config,
    coreOf((await mesh.startServer('lobby', { player, ...options })).node).config,
  ])
    t.strictSame(
      [Object.keys(off).filter((name) => config[name as keyof typeof off]), config.ledger],
      [[], undefined],
    )
})

t.test('a node in memory keeps a ledger only if it asks for one', async (t) => {
  const inMemory = { ...NAMES, durability: 'memory' } as const
  t.equal(checkOptions(inMemory).ledger, undefined)
  t.equal(checkOptions({ ...inMemory, ledger: {} }).ledger?.retentionMs, 604_800_000)
})

t.test('a wrong ledger or trade-off is refused by its name', async (t) => {
  t.throws(() => check({ ledger: true }), /^ledger: an object or false expected/)
  t.throws(() => checkFile({ ledger: { max_bytes: 1 } }), /ledger\.max_bytes: /)
  t.throws(() => optionsFromVariables(NAMES, { SILO_MESH_LEDGER: 'on' }), /SILO_MESH_LEDGER .* a JSON object/)
  t.throws(() => optionsFromVariables(NAMES, { SILO_MESH_BEATS: 'yes' }), /SILO_MESH_BEATS .* true or false/)
})

t.test('a node with nowhere to keep its data must ask for memory by name', async (t) => {
  t.throws(() => checkOptions(NAMES), {
    code: 'CONFIG_INVALID',
    message: /^dataDir: .*Give a dataDir, or accept that with durability: 'memory'/,
  })
  const accepted: Partial<MeshNodeOptions>[] = [
    { durability: 'memory' },
    { found: true, ephemeral: true },
    { backend: new MemoryBackend() },
  ]
  for (const options of accepted) t.equal(checkOptions({ ...NAMES, ...options }).durability, 'memory')
})

t.test('the error for an unknown option names it, and no crowd of others', async (t) => {
  t.throws(() => check({ xyzzy: 1 }), /^xyzzy: there is no such option; see docs\/reference\/options\.md$/)
  t.throws(() => check({ datadir: 'x' }), /^datadir: there is no such option; did you mean dataDir\?$/)
  t.throws(() => check({ listen: { host: 'a', port: 1, tls: true } }), /^listen\.tls: .* are host, port$/)
})

t.test('all removed and unknown options are named at once', async (t) => {
  const wrong = { defaults: '0.10', datadir: 'x', listen: { host: 'a', port: 1, tls: true, ipv6: true } }
  const ofNode = /^defaults: .*remove it\ndatadir: .*dataDir\?\nlisten\.tls: .*\nlisten\.ipv6: .*$/
  t.throws(() => check(wrong), ofNode)
  t.throws(() => requireServerOptions({ ...wrong, saves: 'saves' }), ofNode)
  t.throws(
    () => checkFile({ peer: [], colour: 1, ledger: { size: 1 } }),
    /(?=.*peer:)(?=.*colour:)(?=.*ledger\.size:)/s,
  )
  const inGroups = {
    aaa: 1,
    player: { bbb: 1, session: { ccc: 1 } },
    chunk: { ddd: 1 },
    keepEarlier: { eee: 1 },
  }
  const ofGroups =
    /^aaa: .*\nplayer\.bbb: .*\nplayer\.session\.ccc: .*\nchunk\.ddd: .*\nkeepEarlier\.eee: .*$/
  await t.rejects(startServer(inGroups as never), ofGroups)
  await t.rejects(new TestMesh().startServer('lobby', inGroups as never), ofGroups)
  const ofCall = (given: object) => () => requireKnownOptions('call', given, {})
  t.throws(ofCall({ refuseOutdated: 1, refuseMissing: 1 }), /refuseOutdated; .*\n.*refuseMissing; /)
  t.throws(ofCall({ ['x'.repeat(1_000)]: 1 }), /option x{64}…;/)
  t.throws(ofCall({ ...Array.from({ length: 1_000 }, () => 1) }), /\nand 980 more$/)
})

t.test('a removed option is refused, and its variable causes a warning', async (t) => {
  for (const name of REMOVED_OPTIONS.keys()) {
    t.notOk(name in NODE_OPTIONS, name)
    for (const value of [true, false])
      t.throws(
        () => check({ [name]: value }),
        new RegExp(`^${name}: this option no longer exists, .*remove it$`),
      )
    const variables = { [variableOf(name)]: 'false' }
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) }
    t.strictSame(optionsFromVariables({ ...NAMES, logger }, variables), { ...NAMES, logger })
    t.match(warnings, [new RegExp(`^the variable ${variableOf(name)} has no effect, .*Remove it$`)])
    t.strictSame(idleVariables(FILE_OPTIONS, variables, { isSupervised: true }), warnings)
  }
})

t.test('a config.json with removed keys opens with one warning, and keeps them', async (t) => {
  const { disk } = createRealEnvironment()
  const dataDir = t.testdir()
  const removed = {
    namesake_stays_out: true,
    outlast_disk: false,
    protocol_version: 5,
    ration_scarce_items: true,
    spare_keepers: true,
  }
  const text = JSON.stringify({ ...FILE, ...removed, rounds: false })
  await writeFile(`${dataDir}/config.json`, text)
  const warnings: string[] = []
  t.strictSame(await loadConfig(disk, dataDir, (warning) => warnings.push(warning)), {
    ...FILE,
    rounds: false,
  })
  t.match(warnings, [
    new RegExp(`config\\.json: these keys no longer exist.*: ${Object.keys(removed).join(', ')}$`),
  ])
  t.equal(await readFile(`${dataDir}/config.json`, 'utf8'), text)

  await editConfig(disk, dataDir, ['keeper'], true)
  t.hasStrict(JSON.parse(await readFile(`${dataDir}/config.json`, 'utf8')), { ...removed, keeper: true })
  t.throws(() => checkFile({ ...removed, colour: 'red' }), /colour: unknown key/)
})
