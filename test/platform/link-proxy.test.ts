import { subscribe, unsubscribe } from 'node:diagnostics_channel'
import { once } from 'node:events'
import { type AddressInfo, connect, createServer, type Socket } from 'node:net'
import t, { type Test } from 'tap'
import { Lane, LinkProxy, MAX_PROXY_QUEUE_BYTES } from '../../src/platform/link-proxy.js'
import { until } from '../until.js'

interface Line {
  readonly there: Lane
  readonly back: Lane
  readonly proxy: LinkProxy
  /** Connects to the other server; resolves with both ends. */
  open(): Promise<{ readonly near: Socket; readonly far: Socket }>
  readonly accepted: Socket[]
  dial(): Socket
}

async function line(t: Test): Promise<Line> {
  const accepted: Socket[] = []
  const server = createServer((socket) => {
    socket.on('error', () => undefined)
    accepted.push(socket)
  })
  server.listen(0, '127.0.0.1')
  await once(server, 'listening')
  const [there, back] = [new Lane(), new Lane()]
  const proxy = await LinkProxy.open(there, back, () => (server.address() as AddressInfo).port)
  t.teardown(() => {
    proxy.close()
    server.close()
    for (const socket of accepted) socket.destroy()
  })
  const dial = () => {
    const socket = connect(Number(new URL(proxy.address).port), '127.0.0.1')
    socket.on('error', () => undefined)
    return socket
  }
  const open = async () => {
    const arrival = once(server, 'connection')
    const near = dial()
    const [far] = (await arrival) as [Socket]
    return { near, far }
  }
  return { there, back, proxy, open, accepted, dial }
}

async function text(socket: Socket): Promise<string> {
  const [data] = await once(socket, 'data')
  return String(data)
}

t.test('data passes both ways', async (t) => {
  const { open } = await line(t)
  const { near, far } = await open()
  near.write('ping')
  t.equal(await text(far), 'ping')
  far.write('pong')
  t.equal(await text(near), 'pong')
  near.end()
  await once(far, 'close')
})

t.test('what is sent over a cut lane waits, and the other way is open', async (t) => {
  const { open, there } = await line(t)
  const { near, far } = await open()
  const heal = there.cut()
  let heard = ''
  far.on('data', (data) => {
    heard += String(data)
  })
  near.write('one')
  far.write('back')
  t.equal(await text(near), 'back')
  t.equal(heard, '')
  await until(() => there.heldBytes >= 3)
  heal()
  heal()
  await once(far, 'data')
  t.equal(heard, 'one')
})

t.test('the end of a connection does not pass a cut either, and a new connection waits', async (t) => {
  const { open, dial, back, accepted } = await line(t)
  const { near, far } = await open()
  const [heal, healOther] = [back.cut(), back.cut()]
  let isClosed = false
  near.once('close', () => {
    isClosed = true
  })
  far.destroy()
  dial()
  await new Promise((resolve) => setTimeout(resolve, 50))
  t.notOk(isClosed)
  t.equal(accepted.length, 1)
  heal()
  t.ok(back.isCut, 'cut twice, healed once')
  healOther()
  near.resume()
  if (!isClosed) await once(near, 'close')
  await until(() => accepted.length >= 2)
})

t.test('a sender is slowed down before the proxy holds much', async (t) => {
  const { open, there } = await line(t)
  const { near, far } = await open()
  const heal = there.cut()
  const bytes = 64 * MAX_PROXY_QUEUE_BYTES
  near.write(Buffer.alloc(bytes))
  await until(() => there.heldBytes >= MAX_PROXY_QUEUE_BYTES)
  t.ok(there.heldBytes < 2 * MAX_PROXY_QUEUE_BYTES, `${there.heldBytes} bytes wait`)
  heal()
  let received = 0
  for await (const data of far) {
    received += (data as Uint8Array).length
    if (received === bytes) break
  }
  t.equal(received, bytes)
})

t.test('a reset ends connections at both ends', async (t) => {
  const { open, proxy } = await line(t)
  const { near, far } = await open()
  near.resume()
  far.resume()
  // `once` of node:events would reject with the reset itself.
  const closed = Promise.all(
    [near, far].map((socket) => new Promise((resolve) => socket.once('close', resolve))),
  )
  t.equal(proxy.reset(), 2)
  await closed
})

t.test('a reset also closes a connection that is just ending', async (t) => {
  const accepted: Socket[] = []
  const note = (message: unknown) => accepted.push((message as { socket: Socket }).socket)
  subscribe('net.server.socket', note)
  t.teardown(() => void unsubscribe('net.server.socket', note))
  const { open, proxy } = await line(t)
  await open()
  const [ofProxy] = accepted
  ofProxy!.end()
  process.nextTick(() => proxy.reset())
  await t.resolves(once(ofProxy!, 'close'))
})

t.test('bytes that are under way when a lane is cut count as held', async (t) => {
  const { open, there } = await line(t)
  const { near } = await open()
  await new Promise<void>((resolve) => {
    there.delayMs = () => {
      resolve()
      return 60_000
    }
    near.write('one')
  })
  there.cut()
  t.equal(there.heldBytes, 3)
})

t.test('the port of a server that is gone refuses connections, except across a cut', async (t) => {
  const { dial, open, proxy, there } = await line(t)
  const outcome = () =>
    once(dial(), 'connect').then(
      () => 'accepted',
      (error: NodeJS.ErrnoException) => error.code,
    )
  proxy.setRefusing(true)
  t.equal(await outcome(), 'ECONNREFUSED')
  const heal = there.cut()
  t.equal(await outcome(), 'accepted')
  await until(() => there.heldConnections === 1)
  heal()
  t.equal(await outcome(), 'ECONNREFUSED')
  proxy.setRefusing(false)
  await open()
})

t.test('a forgotten connection stays open and silent, and a new one works', async (t) => {
  const { open, proxy } = await line(t)
  const old = await open()
  const heard: string[] = []
  old.near.on('data', () => heard.push('data')).on('close', () => heard.push('close'))
  proxy.forget()
  old.far.end('lost')
  await once(old.far.resume(), 'close')
  const { near, far } = await open()
  far.write('new')
  t.equal(await text(near), 'new')
  t.strictSame(heard, [])
})

t.test('a certain piece of data can be held back, and arrives even after its sender has gone', async (t) => {
  const { open, there } = await line(t)
  const [slow, quick] = [await open(), await open()]
  there.holdBack('save')
  slow.near.end('a long save')
  quick.near.write('query')
  t.equal(await text(quick.far), 'query')
  t.equal(there.passedBytes, 5)
  there.holdBack(undefined)
  t.equal(await text(slow.far), 'a long save')
})
