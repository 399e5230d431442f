import t from 'tap'
import { silentLogger } from '../../../src/base/model/logger.js'
import { optionsFromVariables } from '../../../src/index.js'

const DEFAULTS = { clusterId: 'sky', serverId: 'lobby', secret: new Uint8Array(32) }

t.test('variables replace the defaults of an embedded node', async (t) => {
  const variables = {
    SILO_MESH_CLUSTER_ID: '',
    SILO_MESH_SERVER_ID: '7',
    SILO_MESH_SECRET_FILE: '/run/secrets/mesh.key',
    SILO_MESH_DATA_DIR: '/data',
    SILO_MESH_FOUND: 'TRUE',
    SILO_MESH_LISTEN: '[::1]:7001',
    SILO_MESH_PEERS: 'ws://one:7001, ws://two:7001',
    SILO_MESH_LEDGER: '{"max_bytes":100000}',
    SILO_MESH_SECOND_BACKEND: 'redis://cache',
  }
  t.strictSame(optionsFromVariables({ ...DEFAULTS, role: 'member', peers: ['ws://old:1'] }, variables), {
    clusterId: 'sky',
    serverId: '7',
    role: 'member',
    secretFile: '/run/secrets/mesh.key',
    dataDir: '/data',
    found: true,
    listen: { host: '::1', port: 7001 },
    peers: ['ws://one:7001', 'ws://two:7001'],
    ledger: { maxBytes: 100_000 },
    secondBackend: { type: 'redis', url: 'redis://cache' },
  })
  process.env.SILO_MESH_KEEPER = 'true'
  t.teardown(() => void delete process.env.SILO_MESH_KEEPER)
  t.strictSame(optionsFromVariables(DEFAULTS), { ...DEFAULTS, keeper: true })
})

t.test('a missing, wrong or misspelt variable is named', async (t) => {
  const refusal = (message: RegExp) => ({ name: 'ConfigError', message })
  t.throws(
    () => optionsFromVariables({ clusterId: 'sky' }, {}),
    refusal(/^set SILO_MESH_SERVER_ID, SILO_MESH_SECRET_FILE, or/),
  )
  for (const [name, text] of Object.entries({
    SILO_MESH_LISTEN: '7001',
    SILO_MESH_KEEPER: 'yes',
    SILO_MESH_BACKEND: 'redis://:hunter2@cache',
    SILO_MESH_SECOND_BACKEND: 'hunter2',
  }))
    t.throws(
      () => optionsFromVariables(DEFAULTS, { [name]: text }),
      refusal(new RegExp(`^${name} holds no valid value: (?!.*hunter2)`)),
    )
  const warnings: string[] = []
  const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) }
  optionsFromVariables({ ...DEFAULTS, logger }, { SILO_MESH_PEER: 'ws://one:1', SILO_MESH_HTTP: 'one:1' })
  t.strictSame(warnings, ['the variable SILO_MESH_PEER has no effect. Did you mean SILO_MESH_PEERS?'])
})

t.test(
  'a wrong entry of a list is named by its position, and a secret in a variable is not ignored in silence',
  async (t) => {
    for (const text of ['ws://one:1,hunter2:7001', '["ws://one:1","hunter2:7001"]'])
      t.throws(() => optionsFromVariables(DEFAULTS, { SILO_MESH_PEERS: text }), {
        message: /^(?!.*hunter2).*: entry 2 of the list has the wrong form. peers: ws:\/\/host:port/,
      })
    const warnings: string[] = []
    const logger = { ...silentLogger, warn: (_: object, text: string) => void warnings.push(text) }
    optionsFromVariables({ ...DEFAULTS, logger }, { SILO_MESH_SECRET: 'hunter2' })
    t.strictSame(warnings, [
      'the variable SILO_MESH_SECRET has no effect. Did you mean SILO_MESH_SECRET_FILE?',
    ])
  },
)
