import t from 'tap'
import { COUNTER_LIMIT } from '../../../src/base/model/checks.js'
import {
  AbortedError,
  InvalidArgumentError,
  NoQuorumError,
  OutcomeUnknownError,
  OverloadedError,
} from '../../../src/base/model/errors.js'
import { MAX_WAITING_INCREMENTS, StrongCounters } from '../../../src/consensus/registry/strong-counters.js'
import { RegistryMesh } from './mesh.js'

function servers(count: number) {
  const mesh = new RegistryMesh()
  const counters = Array.from({ length: count }, (_, place) => {
    const { store } = mesh.server(`s${place}`)
    return new StrongCounters({ store, environment: mesh.world.environment() }, () => 0n)
  })
  return { mesh, counters }
}

t.test('servers that count at once get every value once', async (t) => {
  const { mesh, counters } = servers(3)
  const calls = Array.from({ length: 60 }, (_, place) => counters[place % 3]!.add('ticket', 1n, {}))
  const values = await mesh.settle(Promise.all(calls))
  t.same(
    values.map(Number).sort((left, right) => left - right),
    calls.map((_, place) => place + 1),
  )
  t.ok(mesh.group.log.length < 60, 'calls of one server share writes')
  t.equal(await mesh.settle(counters[0]!.add('ticket', 0n, {})), 60n, '0 reads')
  t.equal(await mesh.settle(counters[1]!.add('ticket', -61n, {})), -1n)
  t.equal(await mesh.settle(counters[2]!.add('other', 5n, {})), 5n)
})

t.test('a value beyond 2^511 is refused, and the others of the same write count', async (t) => {
  const { mesh, counters } = servers(1)
  const [counter] = counters as [StrongCounters]
  t.equal(await mesh.settle(counter.add('k', COUNTER_LIMIT - 2n, {})), COUNTER_LIMIT - 2n)
  const results = await mesh.settle(
    Promise.allSettled([1n, 5n, 1n].map((delta) => counter.add('k', delta, {}))),
  )
  t.match(results, [
    { value: COUNTER_LIMIT - 1n },
    { status: 'rejected', reason: InvalidArgumentError },
    { value: COUNTER_LIMIT },
  ])
})

t.test('an error says whether the counter may have changed', async (t) => {
  const { mesh, counters } = servers(1)
  const [counter] = counters as [StrongCounters]
  mesh.group.fault = () => 'refused'
  await t.rejects(mesh.settle(counter.add('k', 1n, { timeoutMs: 500 })), NoQuorumError)
  mesh.group.fault = () => 'unknown-done'
  await t.rejects(mesh.settle(counter.add('k', 1n, {})), OutcomeUnknownError)
  mesh.group.fault = () => 'none'
  t.equal(await mesh.settle(counter.add('k', 0n, {})), 1n)
  await t.rejects(counter.add('k', 1n, { signal: AbortSignal.abort() }), AbortedError)
  const many = Array.from({ length: MAX_WAITING_INCREMENTS }, () => counter.add('k', 1n, {}))
  await t.rejects(counter.add('k', 1n, {}), OverloadedError)
  const values = await mesh.settle(Promise.all(many))
  t.equal(new Set(values).size, MAX_WAITING_INCREMENTS)
})
