import { spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { existsSync, statSync } from 'node:fs'
import { mkdir } from 'node:fs/promises'
import { request } from 'node:http'
import { connect, createServer, type Server } from 'node:net'
import { text } from 'node:stream/consumers'
import t, { type Test } from 'tap'
import * as v from 'valibot'
import { MAX_BODY_BYTES, MAX_STREAMS } from '../../src/admin/app.js'
import { ControlClient } from '../../src/admin/client.js'
import { MAX_LINE_LENGTH } from '../../src/admin/exchange.js'
import type { Handlers } from '../../src/admin/handler.js'
import { call, stream } from '../../src/admin/route.js'
import { serveControl } from '../../src/admin/server.js'
import { InsufficientQuantityError } from '../../src/base/model/errors.js'
import { silentLogger } from '../../src/base/model/logger.js'
import { controlPath } from '../../src/platform/control-socket.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { takesConnections } from '../../src/platform/takes-connections.js'
import { temporaryDirectory } from '../cli/harness.js'
import { until } from '../until.js'

const { scheduler } = createRealEnvironment()
const SOCKET_FILES = { skip: process.platform === 'win32' && 'a named pipe is not a file' }

/** Streams that are open. */
const open = new Set<AbortSignal>()

const routes = {
  echo: call(
    'POST /v1/things/{thing}/echo',
    'Echo',
    { thing: v.string(), count: v.exactOptional(v.number()), flag: v.exactOptional(v.boolean(), false) },
    v.object({ thing: v.string(), count: v.exactOptional(v.number()), flag: v.boolean() }),
  ),
  look: call(
    'GET /v1/things/{thing}',
    'Look',
    { thing: v.string(), count: v.exactOptional(v.number()), flag: v.exactOptional(v.boolean(), false) },
    v.object({ thing: v.string(), count: v.exactOptional(v.number()), flag: v.boolean() }),
  ),
  poor: call('GET /v1/poor', 'Refuse', {}, v.null()),
  broken: call('GET /v1/broken', 'Fail', {}, v.null()),
  huge: call('GET /v1/huge', 'Answer at length', {}, v.string()),
  strange: call('GET /v1/strange', 'Answer in a form of another version', {}, v.object({ a: v.number() })),
  silent: call('GET /v1/silent', 'Never answer', {}, v.null()),
  count: stream('GET /v1/numbers', 'Count', { to: v.number() }, v.object({ value: v.number() })),
  fails: stream('GET /v1/fails', 'Fail late', { after: v.number() }, v.number()),
  forever: stream('GET /v1/forever', 'Go on', {}, v.string()),
  flood: stream('GET /v1/flood', 'Go on and on', {}, v.string()),
}

let flooded = 0
const handlers: Handlers<typeof routes> = {
  echo: async (input) => input,
  look: async (input) => input,
  poor: async () => {
    throw new InsufficientQuantityError({ item: 'a:b', requested: 2n, visible: 1n })
  },
  broken: async () => {
    throw new TypeError('x is not a function')
  },
  huge: async () => 'x'.repeat(MAX_LINE_LENGTH),
  strange: async () => ({ b: 1 }) as never,
  silent: () => new Promise(() => undefined),
  count: async ({ to }, send) => {
    for (let value = 1; value <= to; value++) await send({ value })
  },
  fails: async ({ after }, send) => {
    for (let value = 1; value <= after; value++) await send(value)
    throw new InsufficientQuantityError({ item: 'a:b', requested: 2n, visible: 1n })
  },
  forever: async (_, send, signal) => {
    open.add(signal)
    await send('begun')
    await new Promise((resolve) => signal.addEventListener('abort', resolve, { once: true }))
    open.delete(signal)
  },
  flood: async (_, send, signal) => {
    for (; !signal.aborted; flooded++) await send('x'.repeat(16 * 1024))
  },
}

async function serve(t: Test, under = '') {
  const directory = (await temporaryDirectory(t)) + under
  await mkdir(directory, { recursive: true })
  const control = await serveControl(directory, { routes, handlers, logger: silentLogger, scheduler })
  t.teardown(() => control.close())
  return { directory, control, client: new ControlClient(routes, directory) }
}

/** A program of another kind that speaks HTTP. */
async function http(socketPath: string, target: string, body?: string, headers = {}) {
  const [method, path] = target.split(' ')
  const asked = request({ socketPath, method, path, headers, agent: false }).end(body)
  const [response] = await once(asked, 'response')
  return { status: response.statusCode, type: response.headers['content-type'], body: await text(response) }
}

/** What a program gets that writes whatever it likes, until the server closes the connection. */
async function say(socketPath: string, words: string): Promise<string> {
  const socket = connect(socketPath)
  socket.write(words)
  return text(socket)
}

t.test('calls and streams are checked on both sides', async (t) => {
  const { client } = await serve(t)
  t.strictSame(await client.call('echo', { thing: 'a/b c', count: 1 }), {
    thing: 'a/b c',
    count: 1,
    flag: false,
  })
  t.strictSame(await client.call('look', { thing: '5', count: -1.5, flag: true }), {
    thing: '5',
    count: -1.5,
    flag: true,
  })
  t.strictSame(await client.call('look', { thing: 'gr\u00fc\u00df', count: undefined }), {
    thing: 'gr\u00fc\u00df',
    flag: false,
  })
  const values: number[] = []
  for await (const { value } of client.stream('count', { to: 1_000 })) values.push(value)
  t.equal(values.length, 1_000)
  t.equal(values.at(-1), 1_000)
  for await (const _ of client.stream('count', { to: 0 })) t.fail('an empty stream has no line')
  await t.rejects(client.call('poor', {}), {
    code: 'INSUFFICIENT_QUANTITY',
    retryable: true,
    indeterminate: false,
    message: /only 1/,
  })
  await t.rejects(client.call('broken', {}), { code: 'DEFECT', message: 'x is not a function' })
  await t.rejects(client.call('huge', {}), { code: 'CONTROL_PROTOCOL', message: /more than/ })
  await t.rejects(client.call('strange', {}), { code: 'CONTROL_PROTOCOL', message: /older or newer: a:/ })
  await t.rejects(client.call('silent', {}, 50 - 10_000), { code: 'OVERLOADED', message: /no answer/ })
  t.ok(await client.call('look', { thing: 'x' }), 'and it goes on')
})

t.test('an error before the first line is the response, a later one is the last line', async (t) => {
  const { client, control } = await serve(t)
  for (const after of [0, 2]) {
    const lines: number[] = []
    const reading = (async () => {
      for await (const line of client.stream('fails', { after })) lines.push(line)
    })()
    await t.rejects(reading, { code: 'INSUFFICIENT_QUANTITY', retryable: true })
    t.equal(lines.length, after)
  }
  t.match(await http(control.path, 'GET /v1/fails?after=0'), {
    status: 409,
    type: 'application/problem+json',
  })
  const late = await http(control.path, 'GET /v1/fails?after=1')
  t.match(late, { status: 200, type: 'application/x-ndjson' })
  t.match(JSON.parse(late.body.trim().split('\n')[1]!), { problem: { code: 'INSUFFICIENT_QUANTITY' } })
})

t.test('what does not fit the route is refused by name', async (t) => {
  const { control } = await serve(t)
  const json = { 'content-type': 'application/json' }
  const echo = 'POST /v1/things/a/echo'
  const refused: [string, string | undefined, number, string, RegExp][] = [
    ['GET /v1/things/a?colour=red', undefined, 400, 'INVALID_ARGUMENT', /colour/],
    ['GET /v1/things/a?count=many', undefined, 400, 'INVALID_ARGUMENT', /count/],
    ['GET /v1/things/a?count=1&count=2', undefined, 400, 'INVALID_ARGUMENT', /count/],
    ['GET /v1/things/a?flag=1', undefined, 400, 'INVALID_ARGUMENT', /flag/],
    ['GET /v1/things/a?thing=b', undefined, 400, 'INVALID_ARGUMENT', /thing/],
    ['GET /v1/numbers', undefined, 400, 'INVALID_ARGUMENT', /to/],
    [echo, '{"colour":"red"}', 400, 'INVALID_ARGUMENT', /colour/],
    [echo, '{"count":"1"}', 400, 'INVALID_ARGUMENT', /count/],
    [echo, '{"thing":"b"}', 400, 'INVALID_ARGUMENT', /thing/],
    [echo, '[]', 400, 'INVALID_ARGUMENT', /object/],
    [echo, '"text"', 400, 'INVALID_ARGUMENT', /object/],
    [`${echo}?count=1`, '{}', 400, 'INVALID_ARGUMENT', /count/],
    [echo, '{"__proto__":{"flag":true}}', 400, 'CONTROL_PROTOCOL', /valid JSON/],
    [echo, 'nonsense', 400, 'CONTROL_PROTOCOL', /JSON/],
    ['GET /v1/nothing', undefined, 404, 'UNKNOWN_METHOD', /nothing/],
    ['DELETE /v1/things/a', undefined, 404, 'UNKNOWN_METHOD', /DELETE/],
    [`GET /v1/things/${'x'.repeat(1_100)}`, undefined, 414, 'CONTROL_PROTOCOL', /./],
  ]
  for (const [target, body, status, code, message] of refused) {
    const response = await http(control.path, target, body, body === undefined ? {} : json)
    t.match(response, { status, type: 'application/problem+json' }, `${target} ${body?.slice(0, 40)}`)
    t.match(JSON.parse(response.body), { status, code, message, retryable: false })
  }
  t.match(await http(control.path, echo, 'x', { 'content-type': 'text/plain' }), { status: 415 })
  t.match(await http(control.path, echo), { status: 200 }, 'no body is an empty one')
})

t.test('what cannot be read gets an answer, and the connection ends', async (t) => {
  const { control, client } = await serve(t)
  t.match(await say(control.path, 'nonsense\r\n\r\n'), /^HTTP\/1.1 400 .*CONTROL_PROTOCOL/s)
  t.match(await say(control.path, `GET / HTTP/1.1\r\nx: ${'x'.repeat(20_000)}\r\n\r\n`), /^HTTP\/1.1 431 /)
  // Refused by its length: the body is not read.
  const tooLarge = `POST /v1/things/a/echo HTTP/1.1\r\nhost: x\r\ncontent-type: application/json\r\ncontent-length: ${MAX_BODY_BYTES + 1}`
  t.match(await say(control.path, `${tooLarge}\r\n\r\n`), /^HTTP\/1.1 413 .*CONTROL_PROTOCOL.*large/s)
  t.ok(await client.call('look', { thing: 'x' }), 'others are served')
})

/** A program that listens on the control socket, and does not speak HTTP. */
async function foreignServer(t: Test, path: string): Promise<Server> {
  const server = createServer((socket) => {
    socket.on('error', () => undefined)
    socket.on('data', () =>
      socket.write('{"id":null,"error":{"code":"CONTROL_PROTOCOL","message":"not JSON"}}\n'),
    )
  })
  server.listen(path)
  await once(server, 'listening')
  t.teardown(() => server.close())
  return server
}

t.test('a listener that speaks no HTTP is named, and its socket is not taken away', async (t) => {
  const directory = await temporaryDirectory(t)
  const path = controlPath(directory)!
  await foreignServer(t, path)
  await t.rejects(new ControlClient(routes, directory).call('poor', {}), {
    code: 'CONTROL_PROTOCOL',
    message: /does not answer over HTTP/,
  })
  await t.rejects(serveControl(directory, { routes, handlers, logger: silentLogger, scheduler }), {
    code: 'DIRECTORY_IN_USE',
    message: `another process listens on ${path}`,
  })
  t.ok(await takesConnections({ path }))
})

t.test('a stream ends with its reader, and there are not too many', async (t) => {
  const { client, control } = await serve(t)
  const readers = Array.from({ length: MAX_STREAMS }, () => new AbortController())
  const ends = readers.map(async ({ signal }) => {
    for await (const line of client.follow('forever', {}, signal)) t.equal(line, 'begun')
  })
  while (open.size < MAX_STREAMS) await new Promise((resolve) => scheduler.soon(() => resolve(undefined)))
  const one = client.stream('forever', {})
  await t.rejects(one.next(), { code: 'OVERLOADED', retryable: true })
  t.match(await http(control.path, 'GET /v1/forever'), { status: 503 })
  t.ok(await client.call('look', { thing: 'x' }), 'calls are still answered')
  const signals = [...open]
  for (const reader of readers) reader.abort()
  await Promise.all(ends)
  await Promise.all(signals.map((signal) => signal.aborted || once(signal, 'abort')))
  t.pass('no stream is left behind')
})

t.test('a reader that does not read stops the stream until it does', async (t) => {
  const { control } = await serve(t)
  const asked = request({ socketPath: control.path, path: '/v1/flood', agent: false }).end()
  const [response] = await once(asked, 'response')
  let before = -1
  while (before < flooded) {
    before = flooded
    await new Promise((resolve) => setTimeout(resolve, 50))
  }
  t.ok(flooded * 16 < 16 * 1024, `${flooded} lines of 16 KiB were sent to nobody`)
  response.resume()
  await until(() => flooded !== before)
  response.destroy()
})

t.test("the socket is its owner's alone, and gone when closed", SOCKET_FILES, async (t) => {
  const { directory, control } = await serve(t)
  t.equal(control.path, `${directory}/control.sock`)
  t.equal(statSync(control.path).mode & 0o777, 0o600)
  await control.close()
  t.notOk(existsSync(control.path))
  await t.rejects(new ControlClient(routes, directory).call('poor', {}), { code: 'NO_NODE' })
})

t.test('a path too long for a socket is led around', SOCKET_FILES, async (t) => {
  const { directory, control } = await serve(t, `/${'long-name/'.repeat(12)}end`)
  t.ok(control.path.length < 104)
  t.equal(statSync(control.path).mode & 0o777, 0o600)
  t.equal(statSync(`${directory}/control.path`).mode & 0o777, 0o600)
  t.ok(await new ControlClient(routes, directory).call('look', { thing: 'x' }))
  await control.close()
  t.notOk(existsSync(control.path))
  t.notOk(existsSync(`${directory}/control.path`))
})

t.test("what a killed process left is no node, and in nobody's way", SOCKET_FILES, async (t) => {
  const directory = await temporaryDirectory(t)
  const leave =
    "require('node:net').createServer().listen(process.argv[1], () => process.kill(process.pid, 'SIGKILL'))"
  spawnSync(process.execPath, ['-e', leave, `${directory}/control.sock`])
  t.ok(existsSync(`${directory}/control.sock`), 'a socket file without anybody behind it')
  await t.rejects(new ControlClient(routes, directory).call('poor', {}), {
    code: 'NO_NODE',
    message: /silo-mesh up/,
  })
  const control = await serveControl(directory, { routes, handlers, logger: silentLogger, scheduler })
  t.teardown(() => control.close())
  t.ok(await new ControlClient(routes, directory).call('look', { thing: 'x' }))
})

t.test('a node that goes away while it is asked is reported', async (t) => {
  const { control, client } = await serve(t)
  const lines: string[] = []
  const reading = (async () => {
    for await (const line of client.follow('forever', {}, new AbortController().signal)) {
      lines.push(line)
      await control.close()
    }
  })()
  await t.rejects(reading, { code: 'NO_NODE' })
  t.strictSame(lines, ['begun'])
})
