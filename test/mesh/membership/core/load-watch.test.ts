import t from 'tap'
import type { LoadStage } from '../../../../src/mesh/gossip/core/messages.js'
import { LoadWatch } from '../../../../src/mesh/membership/core/load-watch.js'
import { Partition } from '../../../../src/state/partition/partition.js'

function starting(isNew: boolean, expected: string[] = []) {
  const partition = new Partition('')
  partition.writeAs('self@01')
  const watch = new LoadWatch({
    partitions: new Map([['', partition]]),
    isNew,
    expected: () => expected,
    mayGuess: () => true,
  })
  return {
    expected,
    watch,
    /** The peer holds one write of its own. */
    hear(server: string, stage: LoadStage) {
      const partitions = [{ partition: '', rows: [{ replica: `${server}@01`, first: 1, second: 1 }] }]
      watch.heard(server, { partitions, stage, received: 0, afterGap: false, wantsReply: false, more: false })
    },
    merge: (server: string) =>
      partition.merge({
        partition: '',
        replica: `${server}@01`,
        from: 0,
        to: 1,
        horizon: 1,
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
