import { once } from 'node:events'
import { mkdtempSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs'
import { request as httpRequest } from 'node:http'
import { connect } from 'node:net'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { json } from 'node:stream/consumers'
import t from 'tap'
import * as v from 'valibot'
import { MAX_GAME_BODY_BYTES, MAX_GAME_REQUESTS } from '../../src/game-api/http-server.js'
import { gameOpenApi } from '../../src/game-api/openapi.js'
import { OPERATIONS } from '../../src/game-api/operations.js'
import { serveGameApi } from '../../src/game-api.js'
import { MeshNode } from '../../src/index.js'
import { ROOT } from '../project.js'
import { until } from '../until.js'

type Json = ReturnType<typeof JSON.parse>

const dataDir = mkdtempSync(join(tmpdir(), 'silo-game-api-'))
const node = await MeshNode.start({
  serverId: 'a',
  clusterId: 'test',
  secret: new Uint8Array(32),
  dataDir,
  found: true,
  ledger: false,
})
const api = await serveGameApi(node, { port: 0 })
const authorization = `Bearer ${readFileSync(api.tokenFile, 'utf8').trim()}`
t.teardown(async () => {
  await node.stop()
  rmSync(dataDir, { recursive: true })
})

async function call(
  path: string,
  body?: string | Buffer,
  headers: Record<string, string> = { authorization },
) {
  const request = httpRequest(api.url + path, {
    method: body === undefined ? 'GET' : 'POST',
    headers,
    agent: false,
  })
  // The server may answer and close before it has read a refused body.
  const [response] = await once(request.on('error', () => undefined).end(body), 'response')
  return { status: response.statusCode as number, body: (await json(response)) as Json }
}

let sequence = 0
const used = new Set<string>()

/** Runs operations, and checks each result against the schema that the OpenAPI document gives for it. */
async function run(...operations: Json[]): Promise<Json[]> {
  const { body } = await call(
    '/v1/operations',
    JSON.stringify({ client: 'test', sequence: ++sequence, operations }),
  )
  for (const [index, result] of body.results.entries()) {
    if (result.error) continue
    used.add(operations[index].op)
    v.parse(v.strictObject(OPERATIONS.get(operations[index].op)!.output), result)
  }
  return body.results
}

t.test('requests without the token, or from a web page, are refused', async (t) => {
  const deposit =
    '{"client":"x","sequence":1,"operations":[{"op":"deposit","storage":"s","item":"a","amount":1}]}'
  const cases = [
    [{}, 401, 'UNAUTHENTICATED'],
    [{ authorization: 'Bearer wrong' }, 401, 'UNAUTHENTICATED'],
    [{ authorization, origin: 'http://page.test' }, 403, 'FOREIGN_ORIGIN'],
    [{ authorization, host: 'page.test:80' }, 403, 'FOREIGN_ORIGIN'],
    [{ authorization, host: '127.0.0.1.page.test' }, 403, 'FOREIGN_ORIGIN'],
  ] as const
  for (const [headers, status, code] of cases)
    t.match(await call('/v1/operations', deposit, headers), { status, body: { error: { code } } })
  t.equal(node.storage('s').quantity('a'), 0n)
  t.match(await call('/v1/client?name=x'), { status: 200, body: { sequence: 0, serverId: 'a' } })
  if (process.platform !== 'win32')
    t.equal(statSync(api.tokenFile).mode & 0o077, 0, 'only the owner reads the token')
})

t.test('a malformed or oversized request is refused as a whole', async (t) => {
  const post = (body: string | Buffer, headers = {}) =>
    call('/v1/operations', body, { authorization, ...headers })
  const refused = (status: number, message: RegExp) => ({ status, body: { error: { message } } })
  t.match(await post('{"operations":'), refused(400, /not JSON/))
  t.match(await post(Buffer.from('{"operations":["\xe9"]}', 'latin1')), refused(400, /not UTF-8/))
  t.match(await post('{}'), refused(400, /operations: this field is required/))
  t.match(await post('{"operations":[],"clinet":"x"}'), refused(400, /clinet: there is no such field/))
  t.match(await post('{"operations":[],"client":"x"}'), refused(400, /give both/))
  t.match(await post(JSON.stringify({ operations: Array(4_097).fill({}) })), refused(413, /4096/))
  const large = Buffer.alloc(MAX_GAME_BODY_BYTES + 1, ' ')
  t.match(await post(large, { connection: 'keep-alive' }), refused(413, /bytes/))
  t.match(
    await post(large, { connection: 'keep-alive', 'transfer-encoding': 'chunked' }),
    refused(413, /bytes/),
  )
  t.match(await call('/v1/members'), refused(404, /POST \/v1\/operations/))
  t.match(await call('/v1/events?waitMs=soon'), refused(400, /waitMs/))
  t.match(await post('\uFEFF{"operations":[]}'), { status: 200 })
})

t.test('one bad entry fails alone, and says which it is', async (t) => {
  const deposit = (amount: unknown, more = {}) => ({
    op: 'deposit',
    storage: 'bad',
    item: 'coal',
    amount,
    ...more,
  })
  const bad = [
    [deposit(1.5), /amount: 1.5 is not whole/],
    [deposit(2 ** 53), /send it as a string/],
    [deposit('1e3'), /digits/],
    [deposit(-1), /not positive/],
    [deposit(1, { scope: 'world' }), /scope: /],
    [deposit(1, { item: 'coal{' }), /item/],
    [deposit(1, { item: { id: 'coal', components: { a: { $bytes: 1 } } } }), /\$bytes is no type/],
    [
      deposit(1, {
        item: { id: 'coal', components: JSON.parse(`${'{"a":'.repeat(600)}1${'}'.repeat(600)}`) },
      }),
      /deeper/,
    ],
    [deposit(1, { world: 'moon' }), /moon/],
    [{ op: 'members.retire' }, /no operation members.retire/],
    [null, /op: /],
  ] as const
  const results = await run(deposit(1), ...bad.map(([operation]) => operation), deposit('9007199254740993'))
  for (const [place, [, message]] of bad.entries())
    t.match(results[place + 1], { error: { index: place + 1, message, indeterminate: false } })
  t.equal(node.storage('bad').quantity('coal'), 9007199254740994n)
  const lua =
    '{"client":"lua","sequence":1.0,"operations":[{"op":"deposit","storage":"lua","amount":64.0,"item":{"id":"a:b","components":null}}]}'
  t.same((await call('/v1/operations', lua)).body, { results: [{ amount: '64' }] })
})

t.test('an item in an answer is the same item in a request', async (t) => {
  const items = [
    'stone',
    'Anomaly_Core',
    'rust:"Metal Pipe"{a:1}',
    'a{b:5b,c:5s,d:5L,e:0.1f,f:5.0,g:0.5,h:true,i:[B;1b],j:[I;2],k:[L;9007199254740993L],l:[],m:{},n:-0.0f,o:NaNd}',
    'a{"$byte":5}',
    'a{"$$x":{"$":1},"__proto__":{a:1},big:123456789012345678901234567890}',
    'a{"silo:bytes":"not base64"}',
    `book{pages:["${'Größe ✨ '.repeat(500)}"]}`,
    { id: 'opaque', bytes: Buffer.from([0, 255, 7]).toString('base64') },
  ]
  await run(...items.map((item) => ({ op: 'deposit', storage: 'items', item, amount: 1 })))
  const [{ entries }] = await run({ op: 'list', storage: 'items' })
  const listed = entries.map((entry: Json) => entry.item)
  t.equal(listed.length, items.length)
  t.match(
    listed.find(({ id }: Json) => id === 'minecraft:opaque'),
    { bytes: 'AP8H', components: undefined },
  )
  t.ok(listed.some(({ id }: Json) => id === 'minecraft:Anomaly_Core'))
  await run(
    ...listed.map(({ key: _key, ...item }: Json) => ({ op: 'deposit', storage: 'copy', item, amount: 1 })),
  )
  t.same((await run({ op: 'list', storage: 'copy' }))[0].entries, entries)
})

t.test('storages, with a capacity, batches and pages', async (t) => {
  const at = (op: string, more = {}) => ({ op, storage: 'chest', ...more })
  const coal = (op: string, amount: number) => at(op, { item: 'coal', amount })
  const [created] = await run({
    op: 'storages.create',
    id: 'chest',
    capacity: { items: '100' },
    timeoutMs: 60_000,
  })
  t.same(created.entity.capacity, { items: '100' })
  const recipe = (withdraw: number) =>
    at('batch', {
      writes: [
        { item: 'coal', withdraw },
        { item: 'coal_block', deposit: 1 },
      ],
    })
  t.match(
    await run(
      coal('insert', 130),
      coal('tryWithdraw', 101),
      coal('tryWithdraw', 1),
      coal('withdraw', 1),
      recipe(99),
      recipe(9),
    ),
    [
      { amount: '100' },
      { amount: '0' },
      { amount: '1' },
      { kind: 'backed' },
      { error: { code: 'INSUFFICIENT_RIGHTS' } },
      { error: undefined },
    ],
  )
  const [totals, page] = await run(at('totals'), at('list', { search: 'COAL', sort: 'quantity', limit: 1 }))
  t.same(totals, { items: '90', kinds: 2, capacity: { items: '100' }, free: { items: '10' } })
  t.match(page, { total: 2, entries: [{ item: { id: 'minecraft:coal' }, quantity: '89', available: '89' }] })
  t.match(
    await run(
      at('list', { sort: 'quantity', after: page.next }),
      coal('requestRights', 5),
      coal('take', 500),
      at('quantity', { item: 'coal', level: 'STRONG' }),
    ),
    [{ offset: 1, entries: [{ quantity: '1' }] }, {}, { amount: '89' }, { quantity: '0' }],
  )
  const id = 'chest'
  t.match(
    await run(
      { op: 'storages.update', id, capacity: {} },
      { op: 'storages.get', id },
      { op: 'storages.list' },
      { op: 'storages.delete', id },
    ),
    [{ entity: { capacity: undefined } }, { entity: { id } }, { entries: [{ id }] }, { error: undefined }],
  )
})

t.test('anchors and both kinds of transfers', async (t) => {
  const place = (y: number) => ({ world: 'overworld', position: { x: 0, y, z: 0 } })
  const create = async (kind: string, content: object) =>
    (await run({ op: `${kind}.create`, ...content }))[0].entity.id
  const from = await create('anchors', { storage: 'mine', ...place(1) })
  const to = await create('anchors', { storage: 'shop', ...place(2) })
  const transfer = await create('transfers', { from, to, items: ['gold'] })
  const input = await create('containerTransfers', {
    anchor: from,
    ...place(3),
    direction: 'input',
    items: ['*_ore'],
    rate: 50,
  })
  const output = await create('containerTransfers', { anchor: from, ...place(4), direction: 'output' })
  const stacks = [
    { item: 'dirt', amount: 9 },
    { item: 'iron_ore', amount: 40 },
    { item: 'gold_ore', amount: 40 },
  ]
  t.match(
    await run(
      { op: 'containerTransfers.offer', id: input, stacks },
      { op: 'containerTransfers.fetch', id: output, amount: 3 },
      { op: 'containerTransfers.fetch', id: input, amount: 3 },
    ),
    [
      { amounts: ['0', '40', '10'] },
      { item: { id: /_ore$/ }, amount: '3' },
      { error: { message: /is an input/ } },
    ],
  )
  t.equal(node.storage('mine').totals().items, 47n)

  const coal = (amount: number) => ({ item: 'coal', amount })
  const machine = { anchor: to, ...place(5), items: ['coal'], keepInContainer: 10 }
  const drain = await create('containerTransfers', { ...machine, direction: 'input' })
  const supply = await create('containerTransfers', { ...machine, direction: 'output', leaveInStorage: 20 })
  const fetch = { op: 'containerTransfers.fetch', id: supply, amount: 64 }
  t.match(
    await run(
      { op: 'containerTransfers.offer', id: drain, stacks: [coal(30), coal(8)] },
      { ...fetch, contents: [coal(3), coal(4)] },
      { ...fetch, contents: [] },
      { ...fetch, contents: [] },
      fetch,
    ),
    [
      { amounts: [/^28$/, /^0$/] },
      { amount: /^3$/ },
      { amount: /^5$/ },
      { amount: /^0$/ },
      { error: { message: /contents must list/ } },
    ],
    'stock levels hold for a remote container',
  )
  for (const id of [drain, supply]) await run({ op: 'containerTransfers.delete', id })
  t.match(await run({ op: 'transfers.update', id: transfer, leaveInStorage: 4 }), [
    { entity: { leaveInStorage: 4 } },
  ])
  for (const [kind, id] of [
    ['containerTransfers', input],
    ['transfers', transfer],
    ['anchors', to],
  ]) {
    const verbs = [
      ['update', { metadata: { a: 1 } }],
      ['get'],
      ['delete', { expectedVersion: 1 }],
      ['delete'],
      ['get'],
    ] as const
    const results = await run(
      { op: `${kind}.list` },
      ...verbs.map(([verb, more]) => ({ op: `${kind}.${verb}`, id, ...more })),
    )
    const changed = { entity: { id, metadata: { a: 1 } } }
    t.ok(results[0].entries.some((entry: Json) => entry.id === id))
    t.match(results.slice(1, 4), [changed, changed, { error: { code: 'CONFLICT' } }], kind)
    t.same(results.slice(4), [{}, {}])
  }
})

t.test('the changes of a container transfer are events, with types of their own', async (t) => {
  const place = { world: 'events', position: { x: 0, y: 0, z: 0 } }
  const [anchor] = await run({ op: 'anchors.create', storage: 'mine', ...place })
  const path = '/v1/events?entityType=containerTransfer'
  let { cursor } = (await call(path)).body
  const first = cursor
  const [
    {
      entity: { id },
    },
  ] = await run({ op: 'containerTransfers.create', anchor: anchor.entity.id, ...place, direction: 'input' })
  // A stock level moves the record to another key, which is no deletion.
  await run(
    { op: 'containerTransfers.update', id, keepInContainer: 3 },
    { op: 'containerTransfers.delete', id },
  )
  const seen: unknown[] = []
  while (seen.length < 3) {
    const { body } = await call(`${path}&cursor=${cursor}`)
    cursor = body.cursor
    for (const { entity, type } of body.events)
      if (entity?.id === id) seen.push([type, entity.keepInContainer])
  }
  t.same(seen, [
    ['CONTAINER_TRANSFER_CREATED', undefined],
    ['CONTAINER_TRANSFER_UPDATED', 3],
    ['CONTAINER_TRANSFER_DELETED', 3],
  ])
  const count = async (type: string) => {
    const { events } = (await call(`/v1/events?waitMs=0&cursor=${first}&entityId=${id}&types=${type}`)).body
    return events.length
  }
  t.same([await count('TRANSFER_CREATED'), await count('CONTAINER_TRANSFER_CREATED')], [0, 1])
})

t.test('a search says that a server keeps no ledger', async (t) => {
  t.match(await run({ op: 'ledger.search', storage: 'vault' }), [{ servers: [{ state: 'no-ledger' }] }])
})

t.test('an item is described with its id as a game without namespaces writes it', async (t) => {
  t.strictSame(await run({ op: 'describe', item: 'Ore_Iron' }, { op: 'describe', item: 'mod:gem' }), [
    { item: { key: 'minecraft:"Ore_Iron"', id: 'minecraft:Ore_Iron', shortId: 'Ore_Iron' } },
    { item: { key: 'mod:gem', id: 'mod:gem' } },
  ])
})

t.test('an empty table is accepted however Lua writes it', async (t) => {
  for (const empty of [[], {}, null]) {
    const results = await run(
      { op: 'deposit', storage: 'lua', item: { id: 'ammo', components: empty }, amount: 1 },
      { op: 'list', storage: 'lua', has: empty },
      { op: 'storages.create', id: 'lua', capacity: empty, metadata: empty },
      { op: 'storages.delete', id: 'lua' },
    )
    t.same(
      results.flatMap(({ error }) => error ?? []),
      [],
      JSON.stringify(empty),
    )
  }
  t.equal(node.storage('lua').quantity('ammo'), 3n)
})

t.test('a claim, a session, a trade and a level', async (t) => {
  const claim = await call('/v1/client', '{"name":"claimed","instance":"one"}')
  t.match(claim, { status: 200, body: { sequence: 1, serverId: 'a' } })
  const fenced = await call(
    '/v1/operations',
    '{"client":"claimed","instance":"two","sequence":2,"operations":[]}',
  )
  t.match(fenced, { status: 409, body: { error: { code: 'INSTANCE_FENCED' } } })
  const [{ mark: session, position }] = await run({ op: 'saves.open', scope: { player: 'ann' } })
  t.strictSame(
    await run(
      { op: 'saves.confirm', session, position },
      { op: 'trade', storage: 'stall', steps: [{ item: 'coal', insert: 2 }], session },
      { op: 'flush', level: 'STRONG' },
    ),
    [{}, { position: position + 1 }, {}],
  )
  t.strictSame(await run({ op: 'saves.replicate', session }), [{}])
  const holder = { client: 'plugin', instance: 'first' }
  t.strictSame(
    await run(
      { op: 'saves.recall', session, holder, revision: '1', waitedMs: 10_000, takeOverAfterMs: 1 },
      { op: 'saves.attend', holder },
      { op: 'saves.outlived', session, surplus: [{ item: 'coal', amount: 2 }] },
      { op: 'standing' },
    ),
    [{ claimInMs: 0 }, { recalled: [session], listOpen: true }, {}, { standing: 'ready' }],
  )
  const open = { op: 'saves.open', scope: { player: 'bob' }, claimed: true }
  const [earlier, later] = await run(open, open)
  const reconcile = (mark: string) => ({ op: 'saves.reconcile', session: later.mark, mark })
  t.match(await run(reconcile(session), reconcile(earlier.mark)), [
    { error: { code: 'SAVE_DAMAGED' } },
    { pending: true },
  ])
})

t.test('counters, state, locks and checkpoints', async (t) => {
  const add = (op: string, delta: number) => ({ op: `${op}.add`, key: 'n', delta })
  const get = { op: 'state.get', key: 'motd' }
  t.same(
    await run(
      add('counters', 5),
      add('eventualCounters', -7),
      add('strongCounters', 1),
      { op: 'state.set', key: 'motd', value: 'aGk=' },
      get,
      { op: 'state.set', key: 'motd' },
      get,
    ),
    [{ value: '5' }, { value: '-2' }, { value: '-1' }, {}, { value: 'aGk=' }, {}, {}],
  )
  const locks = ['acquire', 'renew', 'release'].map((verb) => ({
    op: `locks.${verb}`,
    key: 'k',
    holder: 'h',
  }))
  t.match(await run(...locks), [{ fencingToken: /^\d+$/ }, { error: undefined }, { held: true }])
  t.same(await run({ op: 'withdrawals.compensations' }, { op: 'withdrawals.acknowledge', id: 'none' }), [
    { entries: [] },
    { acknowledged: false },
  ])
})

t.test('events come by long poll, and as a stream that resumes at its last id', async (t) => {
  const { cursor } = (await call('/v1/events?types=custom:sale')).body
  const polling = call(`/v1/events?types=custom:sale&cursor=${cursor}`)
  const [{ eventIds }] = await run({
    op: 'events.publish',
    events: [{ type: 'custom:sale', entityType: 'shop', entityId: '1', payload: 'NDI=' }],
  })
  t.match((await polling).body.events, [{ eventId: eventIds[0], payload: 'NDI=', origin: 'a' }])
  const headers = { authorization, 'last-event-id': cursor }
  const [stream] = await once(
    httpRequest(`${api.url}/v1/events/stream?types=custom:sale`, { headers }).end(),
    'response',
  )
  t.equal(stream.headers['content-type'], 'text/event-stream')
  let text = ''
  for await (const chunk of stream) {
    text += chunk
    if (text.includes('\nid: ')) break
  }
  t.match(text, new RegExp(`^data: {"eventId":"${eventIds[0]}".*\n\nid: \\S+`))
})

t.test('a client that never reads can occupy only so much, and only while it is connected', async (t) => {
  const { cursor } = (await call('/v1/events?types=custom:never')).body
  const socket = connect(Number(new URL(api.url).port), '127.0.0.1')
  const poll = `GET /v1/events?types=custom:never&waitMs=60000&cursor=${cursor} HTTP/1.1\r\nHost: localhost\r\nAuthorization: ${authorization}\r\n\r\n`
  socket.write(poll.repeat(MAX_GAME_REQUESTS))
  const bodyWith = (status: number) =>
    until(async () => {
      const answer = await call('/v1/client?name=x')
      return answer.status === status && answer.body
    })
  t.match(await bodyWith(503), { error: { code: 'OVERLOADED', retryable: true } })
  socket.destroy()
  t.match(await bodyWith(200), { sequence: 0 })
})

t.test('the options are checked before anything listens', async (t) => {
  await t.rejects(serveGameApi(node, { port: 0, host: '0.0.0.0' }), {
    code: 'CONFIG_INVALID',
    message: /allowRemote/,
  })
  await t.rejects(serveGameApi(node, { port: Number(new URL(api.url).port) }), { code: 'ADDRESS_IN_USE' })
  const tokenFile = join(dataDir, 'other.token')
  writeFileSync(tokenFile, 'short\n')
  await t.rejects(serveGameApi(node, { port: 0, tokenFile }), { message: /16 to 512/ })
  writeFileSync(tokenFile, '\uFEFFa-token-saved-on-windows\r\n')
  await using other = await serveGameApi(node, { port: 0, tokenFile, allowRemote: true })
  const headers = { authorization: 'Bearer a-token-saved-on-windows', host: 'sidecar:7420' }
  const [response] = await once(httpRequest(`${other.url}/v1/client?name=x`, { headers }).end(), 'response')
  t.equal(response.statusCode, 200)
})

t.test("a game's table is adopted in pages, and its changes are repeated until it has them", async (t) => {
  const [anchor, hopper] = [crypto.randomUUID(), crypto.randomUUID()]
  const place = { world: 'adopted', position: { x: 0, y: 0, z: 0 } }
  const table = {
    op: 'registries.open',
    registry: 'first',
    kind: 'anchors',
    total: 2,
    adopt: 'mod',
    worlds: ['adopted'],
  }
  const changesAfter = async (after: number) =>
    (await run({ op: 'registries.changes', registry: 'first', after }))[0]
  await run({ ...table, rows: [{ id: anchor, storage: 'adopted', ...place }] })
  t.equal((await changesAfter(0)).error.code, 'CURSOR_TOO_OLD', 'half a table starts nothing')
  await run({ ...table, rows: [{ id: 'no-uuid', storage: 'adopted', ...place }] })
  await until(async () => (await changesAfter(0)).caughtUp)
  t.match((await changesAfter(0)).changes, [
    { id: 'no-uuid', kept: 'refused', error: { code: 'INVALID_ARGUMENT' } },
    { entity: { id: anchor } },
  ])
  t.strictSame((await changesAfter(2)).changes, [])
  await run({ op: 'registries.close', registry: 'first' })
  t.equal((await changesAfter(2)).error.code, 'CURSOR_TOO_OLD')

  await run({
    op: 'containerTransfers.create',
    id: hopper,
    anchor,
    ...place,
    direction: 'input',
    items: ['coal'],
    rate: 10,
  })
  const preview = {
    op: 'containerTransfers.preview',
    id: hopper,
    stacks: ['diamond', 'coal'].map((item) => ({ item, amount: 64 })),
  }
  t.match(
    await run(preview, preview),
    [{ amounts: ['0', '10'] }, { amounts: ['0', '10'] }],
    'a preview uses up no rate',
  )
  t.equal(node.storage('adopted').quantity('coal'), 0n)
})

t.test('a session that has ended is named as stranded until it is released', async (t) => {
  const holder = { client: 'test', instance: 'only' }
  const [{ mark }] = await run({ op: 'saves.open', scope: { player: 'gone' }, claimed: true })
  const named = async () =>
    (await run({ op: 'saves.stranded', holder }))[0].saves.find(({ scope }: Json) => scope.player === 'gone')
  t.equal(await named(), undefined)
  await run({ op: 'saves.attend', holder, ended: [mark] })
  await run({ op: 'saves.release', checkpoint: (await named()).checkpoint })
  t.equal(await named(), undefined)
})

t.test('every operation was run, and is in the OpenAPI document and the reference', async (t) => {
  t.same([...used].sort(), [...OPERATIONS.keys()].sort())
  const path = join(ROOT, 'docs/reference/game-api.openapi.json')
  if (process.env.UPDATE_TABLES) writeFileSync(path, `${JSON.stringify(gameOpenApi(), null, 2)}\n`)
  t.same(JSON.parse(readFileSync(path, 'utf8')), JSON.parse(JSON.stringify(gameOpenApi())))
})
