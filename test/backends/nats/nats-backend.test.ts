import t from 'tap'
import type { BackendSession } from '../../../src/index.js'
import { NatsBackend } from '../../../src/nats.js'
import { backendConformance } from '../../../src/testing.js'
import { answers, removeStreams } from './private-nats.js'

const url = process.env.SILO_TEST_NATS ?? 'nats://127.0.0.1:4222'

const skip = (await answers(url)) ? false : `service missing: no NATS with JetStream at ${url}`

let count = 0
backendConformance(
  (name, body) => t.test(name, { skip }, body),
  () => {
    const prefix = `silo-test-${process.pid}-${count++}`
    return {
      open: () => new NatsBackend({ url, prefix }),
      close: () => removeStreams(url, prefix),
    }
  },
)

t.test(
  'a reader finds its place among many messages, also in a stream that was made anew and has grown',
  { skip },
  async (t) => {
    const prefix = `silo-test-${process.pid}-${count++}`
    const sessions: BackendSession[] = []
    t.teardown(() => Promise.all(sessions.map((each) => each.close())).then(() => removeStreams(url, prefix)))
    const connect = async (serverId: string) => {
      sessions.push(
        await new NatsBackend({ url, prefix }).connect({ clusterId: 'test', serverId, onNews() {} }),
      )
      return sessions.at(-1)!.keys
    }
    const numbers = (from: number, to: number) => Array.from({ length: to - from + 1 }, (_, at) => from + at)
    const write = async (messages: number, each: number) => {
      const keys = await connect(`writer-${each}`)
      for (let after = 0; after < messages * each; after += each)
        await keys.append({
          after,
          commands: numbers(after + 1, after + each).map((index) => Uint8Array.of(index)),
        })
    }
    await write(80, 1)
    const reader = await connect('reader')
    const read = async (from: number, maxBytes: number) =>
      (await reader.read({ from, maxBytes })).commands.map(([index]) => index)
    t.same(await read(1, 1_000), numbers(1, 80))
    for (const from of [5, 10, 45, 30]) t.same(await read(from, 3), numbers(from, from + 2))

    await removeStreams(url, prefix)
    await write(83, 3)
    t.same(await read(34, 1_000), numbers(34, 249))
  },
)
