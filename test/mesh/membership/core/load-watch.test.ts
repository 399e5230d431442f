import t from 'tap'
import type { LoadStage } from '../../../../src/mesh/gossip/core/messages.js'
import { LoadWatch } from '../../../../src/mesh/membership/core/load-watch.js'
import { Partition } from '../../../../src/state/partition/partition.js'

function starting(isNew: boolean, expected: string[] = [], unmet: string[] = []) {
  const partition = new Partition('')
  partition.writeAs('self@01')
  const clock = { nowMs: 0 }
  const watch = new LoadWatch({
    nowMs: () => clock.nowMs,
    partitions: new Map([['', partition]]),
    isNew,
    expected: () => expected,
    possibleHolders: () => unmet,
    isFirstOfMesh: false,
  })
  return {
    clock,
    expected,
    watch,
    /** The peer holds only writes of its own. */
    hear(server: string, stage: LoadStage, writes = 1) {
      const partitions = [
        { partition: '', rows: [{ replica: `${server}@01`, sequence: writes, horizon: writes }] },
      ]
      watch.heard(server, { partitions, stage, received: 0, afterGap: false, wantsReply: false, more: false })
    },
    merge: (server: string, to = 1) =>
      partition.merge({
        partition: '',
        replica: `${server}@01`,
        from: to - 1,
        to,
        horizon: to,
        repair: false,
        cells: [],
      }),
    state: () => [watch.stage, watch.isComplete()],
  }
}

t.test('what a server concludes once it holds all that its only peer holds', async (t) => {
  for (const [isNew, peer, stage, isComplete] of [
    [true, 'loaded', 'fed', true],
    [true, 'fed', 'searching', false],
    [false, 'fed', 'searching', false],
    [true, 'searching', 'unaided', false],
    [true, 'stranded', 'unaided', false],
    [false, 'stranded', 'unaided', true],
    [true, 'unaided', 'unaided', true],
  ] as const) {
    const server = starting(isNew)
    server.hear('peer', peer)
    t.notOk(server.watch.isComplete())
    server.merge('peer')
    t.strictSame(
      server.state(),
      [stage, isComplete],
      `${isNew ? 'new' : 'returning'}, with a peer that is ${peer}`,
    )
  }
})

t.test('a server does not guess while a peer that it expects may be loaded', async (t) => {
  const server = starting(true, ['peer', 'lobby'])
  server.hear('peer', 'unaided')
  server.merge('peer')
  t.strictSame(server.state(), ['searching', false])
  server.expected.length = 0
  t.strictSame(server.state(), ['unaided', true])
})

t.test('only a server with a copy goes on without a configured peer', async (t) => {
  for (const isNew of [true, false]) {
    const unmet = ['ws://lobby:7000']
    const server = starting(isNew, [], unmet)
    server.hear('peer', 'unaided')
    server.merge('peer')
    t.strictSame(server.state(), isNew ? ['stranded', false] : ['unaided', true])
    unmet.length = 0
    t.strictSame(server.state(), ['unaided', true])
  }
})

t.test('a new server that loses its source halfway waits for another, or for the same writes', async (t) => {
  for (const remedy of ['another', 'the writes', 'its restart']) {
    const server = starting(true)
    server.hear('lobby', 'loaded')
    server.hear('peer', 'unaided')
    server.merge('peer')
    server.watch.linkDown('lobby')
    t.strictSame(server.state(), ['stranded', false])
    if (remedy === 'another') server.hear('peer', 'loaded')
    else server.merge('lobby')
    if (remedy === 'its restart') server.hear('lobby', 'unaided')
    t.ok(server.watch.isComplete(), remedy)
  }
})

t.test('after a long load, a server also loads what was written meanwhile', async (t) => {
  /** The peer makes one write in each round. Returns after which rounds the load was complete. */
  const play = (roundsMs: number[]) => {
    const server = starting(true)
    server.hear('peer', 'loaded')
    const complete = roundsMs.map((ms, round) => {
      server.clock.nowMs += ms
      server.hear('peer', 'loaded', round + 2)
      server.merge('peer', round + 1)
      return server.watch.isComplete()
    })
    return { complete, server }
  }
  t.strictSame(play([1_000]).complete, [true])
  t.strictSame(play([60_000, 10_000, 1_000]).complete, [false, false, true])
  t.strictSame(play([60_000, 10_000, 10_000]).complete, [false, false, true], 'unless it cannot catch up')
  const { watch } = play([60_000]).server
  watch.linkDown('peer')
  t.ok(watch.isComplete(), 'or has lost that peer')
})
