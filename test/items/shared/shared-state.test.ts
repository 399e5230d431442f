import t from 'tap'
import type { ReplicaId } from '../../../src/base/model/identity.js'
import { WriteGroup } from '../../../src/durable/commit/write-group.js'
import { SharedState, type SharedStateHost } from '../../../src/items/shared/shared-state.js'
import { MeshTime } from '../../../src/mesh/gossip/core/mesh-time.js'
import { Partition } from '../../../src/state/partition/partition.js'

const NOW_MS = 1_800_000_000_000
const YEAR_MS = 365 * 86_400_000
const VALUE = Uint8Array.of(1)

/** A server alone with its wall clock, which is wrong by so much. */
class Server {
  readonly partition = new Partition('')
  readonly state: SharedState
  readonly time: MeshTime

  constructor(replica: ReplicaId, clock: { atMs: number }, offsetMs: number) {
    this.partition.writeAs(replica)
    this.time = new MeshTime(
      () => NOW_MS + clock.atMs + offsetMs,
      () => clock.atMs,
    )
    const host = { requireWritable: () => undefined, groupOf: () => new WriteGroup() }
    this.state = new SharedState(this.partition, this.time, host as unknown as SharedStateHost)
  }

  /** What `from` has written. */
  hear(from: Server): void {
    const flush = from.partition.prepareFlush(1e6)
    if (flush) from.partition.completeFlush(flush)
    const { replica } = from.partition.ownReplica
    const delta = from.partition.deltaSince(replica, this.partition.known(replica), 1e6)
    if (delta) this.partition.merge(delta)
  }

  learnTimeOf(other: Server): void {
    this.time.heard('other', other.time.nowMs())
  }

  shows(key: string): boolean {
    return this.state.get(key) !== undefined
  }
}

t.test('a server that is gone leaves no value for the years that its clock was ahead', async (t) => {
  const clock = { atMs: 0 }
  const [here, gone] = [new Server('a@1', clock, 0), new Server('b@1', clock, YEAR_MS)]
  gone.state.set('brief', VALUE, 1_000)
  gone.state.set('lasting', VALUE, undefined)
  here.hear(gone)
  t.same([here.shows('brief'), here.shows('lasting')], [false, true])
  here.state.set('brief', VALUE, 1_000)
  t.ok(here.shows('brief'), 'the key can be set again')
  clock.atMs += 1_000
  t.notOk(here.shows('brief'))
})

t.test('a server that corrects its time writes again what it had set by the wrong one', async (t) => {
  for (const offsetMs of [-YEAR_MS, YEAR_MS, -NOW_MS]) {
    const clock = { atMs: 0 }
    const [here, wrong] = [new Server('a@1', clock, 0), new Server('b@1', clock, offsetMs)]
    const third = new Server('c@1', clock, 0)
    here.state.set('seen', VALUE, undefined)
    wrong.hear(here)
    wrong.state.set('brief', VALUE, 10_000)
    wrong.state.set('lasting', VALUE, undefined)
    wrong.state.set('over', VALUE, 500)
    clock.atMs += 2_000
    wrong.learnTimeOf(here)
    wrong.time.heard('third', third.time.nowMs())
    here.hear(wrong)
    t.same(
      ['brief', 'lasting', 'over', 'seen'].map((key) => here.shows(key)),
      [true, true, false, true],
    )
    clock.atMs += 7_900
    t.ok(here.shows('brief'), 'for as long as it had left')
    clock.atMs += 200
    t.notOk(here.shows('brief'))
    here.state.set('lasting', Uint8Array.of(2), undefined)
    wrong.hear(here)
    t.same(wrong.state.get('lasting'), Uint8Array.of(2), 'the later one wins')
  }
})
