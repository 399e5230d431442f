import t from 'tap'
import { MAX_PUBLISHED_BYTES, newsOf, readNews } from '../../../src/backends/redis/redis-news.js'
import type { CellPiece } from '../../../src/index.js'
import { RedisBackend } from '../../../src/redis.js'
import { until } from '../../until.js'
import { PrivateRedis, withoutRedisServer } from './private-redis.js'

const piece = (partition: string, bytes: Uint8Array): CellPiece => ({
  partition,
  replica: 'a@1',
  from: 0,
  to: 3,
  bytes,
})

t.test('a message holds the server, and perhaps a piece', async (t) => {
  const bytes = Buffer.from('\n\n1\n\0\xff', 'latin1')
  for (const partition of ['', 'world:New World\n', 'world:世界']) {
    const given = piece(partition, bytes)
    t.strictSame(readNews(Buffer.concat([Buffer.from(newsOf('b', given)), bytes])), {
      from: 'b',
      piece: given,
    })
  }
  t.strictSame(readNews(Buffer.from('b')), { from: 'b' })
})

t.test(
  'a small piece reaches other servers with the wake-up, a large one does not',
  { skip: withoutRedisServer },
  async (t) => {
    const { url } = await PrivateRedis.start(t)
    const heard: unknown[] = []
    const own: unknown[] = []
    const open = (serverId: string, news: unknown[]) =>
      new RedisBackend({ url }).connect({
        clusterId: 'test',
        serverId,
        onNews: (pieces) => news.push(pieces),
      })
    const [one, two] = await Promise.all([open('one', own), open('two', heard)])
    await Promise.all([one.cells.positions('nether'), two.cells.positions('nether')])
    const small = piece('nether', Buffer.from('small'))
    await one.cells.offer([small])
    await until(() => heard.length >= 1)
    await one.cells.offer([{ ...small, from: 3, to: 4, bytes: Buffer.alloc(MAX_PUBLISHED_BYTES + 1) }])
    await until(() => heard.length >= 2)
    t.strictSame(heard, [[small], undefined])
    t.strictSame(own, [], 'nobody hears itself')
    t.equal(await one.cells.offer([{ ...small, from: 9, to: 10 }]), false)
    await one.cells.offer([{ ...small, from: 4, to: 5 }])
    await until(() => heard.length >= 3)
    t.match(heard[2], [{ from: 4, to: 5 }], 'a piece that was refused is not published')
    await one.messages.send([{ to: 'two', bytes: Buffer.from('hello') }])
    await until(() => heard.length >= 4)
    t.equal(heard[3], 'messages', 'a message is no reason to read cells and keys')
    await Promise.all([one.close(), two.close()])
  },
)
