import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import { inspect } from 'node:util'
import t from 'tap'
import ts from 'typescript'
import * as v from 'valibot'
import { ConfigError } from '../../../src/base/model/errors.js'
import { MeshNode } from '../../../src/index.js'
import { checkOptions } from '../../../src/node/config/config.js'
import {
  defaultsInFile,
  describeKeys,
  fileSchema,
  optionsInFile,
} from '../../../src/node/config/config-keys.js'
import { NODE_OPTIONS } from '../../../src/node/config/node-options.js'
import {
  describeOptions,
  type OptionTable,
  readOptions,
  type Table,
} from '../../../src/node/config/option-table.js'
import { parse, visit } from '../../layout/source.js'
import { ROOT } from '../../project.js'

interface Fruit {
  readonly name: string
  readonly weightMs?: number
  readonly peel?: { readonly layerCount?: number }
}

const TABLE = {
  name: { schema: v.string(), required: true, inFile: true, meaning: 'what it is called' },
  weightMs: {
    schema: v.pipe(v.number(), v.minValue(1)),
    default: 60_000,
    unit: 'ms',
    inFile: 'in grams',
    meaning: 'its weight',
    tooLow: 'it flies',
    tooHigh: 'it falls',
  },
  peel: {
    fields: { layerCount: { schema: v.number(), default: 2, inFile: true, meaning: 'how many layers' } },
    always: true,
    inFile: true,
    meaning: 'what is around it',
  },
} as const satisfies OptionTable<Fruit>

/** The table with one row more, and nothing else. */
const LARGER = {
  ...TABLE,
  seedCount: { schema: v.number(), default: 7, inFile: true, meaning: 'how many seeds' },
} as const satisfies OptionTable<Fruit & { readonly seedCount?: number }>

t.test('a row gives validation, default, key of the file, help and documents', async (t) => {
  const given = { name: 'pear' }
  t.same(readOptions(TABLE, given), { name: 'pear', weightMs: 60_000, peel: { layerCount: 2 } })
  t.same(readOptions(LARGER, given), { ...readOptions(TABLE, given), seedCount: 7 }, 'default')
  t.throws(() => readOptions(TABLE, { ...given, seedCount: 1 }), ConfigError, 'unknown without the row')
  t.equal(readOptions(LARGER, { ...given, seedCount: 1 }).seedCount, 1, 'known with it')
  t.throws(() => readOptions(LARGER, { ...given, seedCount: 'x' }), /^seedCount: /)
  t.throws(() => readOptions(TABLE, { ...given, peel: { layerCount: 'x' } }), /^peel\.layerCount: /)
  t.throws(() => readOptions(TABLE, {}), /^name: /)

  const file = { name: 'pear', weight_ms: 3, peel: { layer_count: 1 } }
  t.same(v.parse(fileSchema(TABLE), file), file)
  t.notOk(v.is(fileSchema(TABLE), { ...file, seed_count: 1 }))
  t.ok(v.is(fileSchema(LARGER), { ...file, seed_count: 1 }))
  t.same(optionsInFile(LARGER, { ...file, seed_count: 1 }), {
    name: 'pear',
    weightMs: 3,
    peel: { layerCount: 1 },
    seedCount: 1,
  })
  t.same(optionsInFile(TABLE, { name: 'pear' }), { name: 'pear' }, 'what is not given stays so')
  t.same(defaultsInFile(TABLE.peel.fields), { layer_count: 2 })

  t.same(describeKeys(TABLE), {
    name: 'what it is called; required',
    weight_ms: 'its weight; in grams; too low: it flies; too high: it falls; default 60000 ms (1 min)',
    peel: 'what is around it',
    'peel.layer_count': 'how many layers; default 2',
  })
  t.same(describeKeys(LARGER), { ...describeKeys(TABLE), seed_count: 'how many seeds; default 7' })
  t.same(describeOptions(LARGER).slice(0, -1), describeOptions(TABLE))
  t.same(describeOptions(LARGER).at(-1), { name: 'seedCount', default: '7', meaning: 'how many seeds' })
})

t.test('the compiler holds a table against its type', async (t) => {
  // @ts-expect-error: a row is missing
  const lacking: OptionTable<Fruit> = { name: TABLE.name, weightMs: TABLE.weightMs }
  const { name, peel } = TABLE
  // @ts-expect-error: the schema gives another type
  const wrong: OptionTable<Fruit> = { name, peel, weightMs: { schema: v.string(), meaning: '' } }
  const weightMs = { ...TABLE.weightMs, default: 'heavy' }
  // @ts-expect-error: the default is of another type
  const otherwise: OptionTable<Fruit> = { name, peel, weightMs }
  // @ts-expect-error: one too many
  const excess: OptionTable<Fruit> = { ...TABLE, seedCount: { schema: v.number(), meaning: '' } }
  t.ok(lacking && wrong && otherwise && excess)
})

t.test("a node's options: every default is a value that its own schema takes", async (t) => {
  const given = { clusterId: 'c', serverId: 's', secret: new Uint8Array(16), dataDir: 'data' }
  const config = checkOptions(given)
  const { durability: _, isUnplanned: _isUnplanned, warnings: _warnings, ...rest } = config
  t.same(
    checkOptions({
      ...given,
      ...JSON.parse(JSON.stringify(rest)),
      secret: given.secret,
      logger: config.logger,
      resolver: config.resolver,
    }),
    config,
  )
  for (const name of Object.keys(NODE_OPTIONS))
    if (name !== 'environment')
      t.ok(Object.hasOwn(config, name), `${name} is in the config, if only as undefined`)
})

t.test('the comments of the types say the defaults of the table', async (t) => {
  const { tree } = parse(
    'node/config/config.ts',
    readFileSync(join(ROOT, 'src/node/config/config.ts'), 'utf8'),
  )
  const tables: Readonly<Record<string, Table>> = {
    MeshNodeOptions: NODE_OPTIONS,
    RaftConfigOptions: NODE_OPTIONS.raft.fields,
    LedgerConfigOptions: NODE_OPTIONS.ledger.fields,
  }
  let seen = 0
  visit(tree, (node) => {
    if (!ts.isInterfaceDeclaration(node) || !tables[node.name.text]) return
    for (const member of node.members) {
      const name = member.name!.getText()
      const row = tables[node.name.text]![name]!
      const comment = member.getFullText().replaceAll(',', '')
      const otherwise = 'fields' in row ? undefined : row.default
      if (typeof otherwise !== 'number') continue
      seen += 1
      t.match(comment, new RegExp(`default\\W+(is )?${otherwise}\\b`, 'i'), `${node.name.text}.${name}`)
    }
  })
  t.ok(seen > 10)
})

t.test('options that contradict each other are refused', async (t) => {
  const given = { clusterId: 'c', serverId: 's', secret: new Uint8Array(16), durability: 'memory' }
  const refused: [object, RegExp][] = [
    [{ secretFile: 'x' }, /exactly one of secret and secretFile/],
    [{ secret: new Uint8Array(15) }, /^secret: at least 16/],
    [{ durability: 'sync' }, /dataDir goes with/],
    [{ raft: { heartbeatMs: 300 } }, /electionMs: at least four/],
    [{ raft: { maxVoters: 4 } }, /odd/],
    [{ found: true, recoverRaft: 'accept-data-loss' }, /exclude each other/],
    [{ serverId: 'a@b' }, /server id/],
    [{ worlds: [''] }, /world id/],
    [{ ledger: { maxBytes: 1 } }, /^ledger\.maxBytes: /],
    [{ heartbeatInterval: 1 }, /heartbeatInterval/],
  ]
  for (const [changes, message] of refused) {
    const options = { ...given, ...changes } as Parameters<typeof checkOptions>[0]
    t.throws(() => checkOptions(options), Object.assign(new ConfigError(''), { message }))
  }
})

t.test('no error about an option repeats a secret', async (t) => {
  const text = 'do-not-log-0123456789'
  const base64 = 'DoNot/Log+0123456789abcdefghijk='
  const secret = new Uint8Array(32)
  for (const [options, hidden] of [
    [{ secret: text }, text],
    [{ secret: 'short' }, 'short'],
    [{ secret: 1234567890123 }, '1234567890123'],
    [{ secretFile: text }, text],
    [{ secretFile: base64 }, 'Log+0123'],
    [{ secret, backend: 'redis://:pw7@h' }, 'pw7'],
    [{ secret, swarm: text }, text],
    [{ secretFile: 'do-not/log' }, 'do-not'],
    [{ secretFile: `/${base64}\n` }, 'Log+0123'],
    [{ secretFile: text.repeat(14) }, text],
    [{ secret, peers: ['ws://host:1?token=pw7'] }, 'pw7'],
    [{ secret, backend: { type: 'redis', password: { file: text.repeat(14) } } }, text],
    [{ secret, peers: ['http://game:pw7@host'] }, 'pw7'],
    [{ secret, backend: { type: 'redis', url: { file: 'redis://game:pw7@host/saves' } } }, 'pw7'],
    [{ secret, backend: { type: 'redis', password: { file: text } } }, text],
    [{ secret, backend: { type: 'redis', password: { variable: text } } }, text],
  ] as const) {
    const error = await MeshNode.start({
      clusterId: 'c',
      serverId: 's',
      durability: 'memory',
      ...options,
    } as never).catch((thrown) => thrown)
    t.strictSame(
      [error.code, inspect(error, { depth: 9 }).includes(hidden)],
      ['CONFIG_INVALID', false],
      error.message,
    )
  }
})
