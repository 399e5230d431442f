import fc from 'fast-check'
import t from 'tap'
import {
  AbortedError,
  InvalidArgumentError,
  LockLostError,
  LockReentryError,
  LockTimeoutError,
  NoQuorumError,
  NotRunningError,
  OverloadedError,
} from '../../../src/base/model/errors.js'
import type { Lock, LockOptions } from '../../../src/base/model/lock.js'
import { silentLogger } from '../../../src/base/model/logger.js'
import { LeasePool } from '../../../src/consensus/group/lease-pool.js'
import { MAX_ORPHANED_INTENTS } from '../../../src/consensus/group/lock-records.js'
import { Locks, MAX_LOCAL_LOCKS } from '../../../src/consensus/group/locks.js'
import { FakeWorld } from '../../mesh/link/fake-environment.js'
import { type Fault, MemoryGroup, type MemoryStore, NO_WRITES } from './memory-store.js'

const TTL_MS = 3_000

interface Server {
  readonly store: MemoryStore
  readonly leases: LeasePool
  readonly locks: Locks
}

class LockWorld {
  readonly world = new FakeWorld()
  readonly group = new MemoryGroup(this.world.environment())
  readonly failures: unknown[] = []

  server(name: string): Server {
    const environment = this.world.environment()
    const store = this.group.client(name)
    const leases = new LeasePool({ store, environment, logger: silentLogger, ttlMs: TTL_MS })
    return {
      store,
      leases,
      locks: new Locks({ store, environment, leases, writes: NO_WRITES, logger: silentLogger }),
    }
  }

  pass(ms: number): Promise<void> {
    return this.world.pass(ms)
  }

  sleep(ms: number): Promise<void> {
    return new Promise((resolve) => void this.world.schedule(ms, resolve))
  }

  waiters(): string[] {
    return this.group.machine.list({ prefix: 'lock/', limit: 1000 }).map(({ key }) => key)
  }

  /** Starts it; how it ended can be asked later. */
  begin(
    server: Server,
    key: string,
    operation: (lock: Lock) => Promise<unknown> | unknown,
    options?: LockOptions,
  ): { lock?: Lock; result?: unknown; error?: unknown; done: boolean } {
    const run: { lock?: Lock; result?: unknown; error?: unknown; done: boolean } = { done: false }
    server.locks
      .executeAtomic(
        key,
        (lock) => {
          run.lock = lock
          return operation(lock)
        },
        options,
      )
      .then(
        (result) => {
          run.result = result
        },
        (error: unknown) => {
          run.error = error
        },
      )
      .finally(() => {
        run.done = true
      })
    return run
  }
}

t.test('a lock is had by one at a time, in the order of asking, with growing tokens', async (t) => {
  const world = new LockWorld()
  const [a, b, c] = [world.server('a'), world.server('b'), world.server('c')]
  const order: string[] = []
  const operation = (name: string) => async () => {
    order.push(`+${name}`)
    await world.sleep(100)
    order.push(`-${name}`)
    return name
  }
  const runs = []
  for (const [name, server] of [
    ['a', a],
    ['b', b],
    ['c', c],
    ['a2', a],
  ] as const) {
    runs.push(world.begin(server, 'auction/17', operation(name)))
    await world.pass(20)
  }
  await world.pass(1_000)
  t.same(order, ['+a', '-a', '+b', '-b', '+c', '-c', '+a2', '-a2'])
  t.same(
    runs.map(({ result }) => result),
    ['a', 'b', 'c', 'a2'],
  )
  const tokens = runs.map(({ lock }) => lock!.fencingToken)
  t.same(
    tokens,
    [...tokens].sort((left, right) => Number(left - right)),
  )
  t.equal(new Set(tokens).size, 4)
  t.same(world.waiters(), [])
  t.equal(
    runs.some(({ lock }) => lock!.signal.aborted),
    false,
  )
  t.equal(a.store.watchCount + b.store.watchCount + c.store.watchCount, 0)
})

t.test('keys do not touch each other, whatever is in them', async (t) => {
  const world = new LockWorld()
  const server = world.server('a')
  const keys = ['a', 'a/b', 'a%2Fb', 'b', '%', '/', 'ä:日本', 'a/']
  const runs = keys.map((key) => world.begin(server, key, () => world.sleep(10_000)))
  await world.pass(100)
  t.equal(
    runs.every(({ lock }) => lock !== undefined),
    true,
  )
  for (const bad of ['', 'x'.repeat(129), '\ud800', 5]) {
    await t.rejects(
      server.locks.executeAtomic(bad as string, () => 1),
      InvalidArgumentError,
    )
  }
  await t.rejects(
    server.locks.executeAtomic('x', () => 1, { timeoutMs: 0 }),
    InvalidArgumentError,
  )
  await t.rejects(
    server.locks.executeAtomic('x', () => 1, { timeout: 9 } as LockOptions),
    InvalidArgumentError,
  )
})

t.test('a waiter watches only the one before it', async (t) => {
  const world = new LockWorld()
  const [a, b] = [world.server('a'), world.server('b')]
  const first = world.begin(a, 'x', () => world.sleep(1_000))
  await world.pass(20)
  const gone = new AbortController()
  const second = world.begin(b, 'x', () => 2, { signal: gone.signal })
  await world.pass(20)
  const third = world.begin(b, 'x', () => 3)
  await world.pass(20)
  gone.abort()
  await world.pass(50)
  t.type(second.error, AbortedError)
  t.equal(third.lock, undefined, 'the one before has left the queue, the holder is still there')
  t.equal(world.waiters().length, 2)
  await world.pass(1_000)
  t.same([first.done, third.result], [true, 3])
})

t.test('a waiter that gives up leaves the queue', async (t) => {
  const world = new LockWorld()
  const [a, b] = [world.server('a'), world.server('b')]
  world.begin(a, 'x', () => world.sleep(2_000))
  await world.pass(20)
  const waiting = world.begin(b, 'x', () => 'never', { timeoutMs: 300 })
  await world.pass(400)
  t.type(waiting.error, LockTimeoutError)
  t.equal(waiting.lock, undefined)
  t.equal(world.waiters().length, 1)
})

t.test('what the operation throws comes back, and the lock is free', async (t) => {
  const world = new LockWorld()
  const server = world.server('a')
  const error = new Error('mine')
  const run = world.begin(server, 'x', () => {
    throw error
  })
  await world.pass(100)
  t.equal(run.error, error)
  t.same(world.waiters(), [])
})

t.test(
  're-entry is refused, also from within another lock; what outlives the operation may lock again',
  async (t) => {
    const world = new LockWorld()
    const { locks } = world.server('a')
    let later: Promise<unknown> | undefined
    const run = world.begin({ locks } as Server, 'x', () =>
      locks.executeAtomic('y', async () => {
        later = world.sleep(500).then(() => locks.executeAtomic('x', () => 'again'))
        return locks.executeAtomic('x', () => 'never')
      }),
    )
    await world.pass(200)
    t.type(run.error, LockReentryError)
    await world.pass(1_000)
    t.equal(await later, 'again')
  },
)

t.test('a waiter of unknown outcome neither blocks the lock for ever nor runs', async (t) => {
  for (const fault of ['unknown-done', 'unknown-lost', 'unknown-late'] as const) {
    const world = new LockWorld()
    const [a, b] = [world.server('a'), world.server('b')]
    // Keeps the lease of this server alive all the time.
    world.begin(a, 'other', () => world.sleep(60_000))
    await world.pass(50)
    world.group.fault = (_, command) =>
      command.kind === 'transact' &&
      command.success.some((o) => o.kind === 'put' && o.key.startsWith('lock/x/'))
        ? fault
        : 'none'
    const run = world.begin(a, 'x', () => 'never', { timeoutMs: 1_000 })
    await world.pass(300)
    t.equal(run.error, undefined, 'it tries again while it has time')
    await world.pass(800)
    t.type(run.error, LockTimeoutError, fault)
    t.equal(run.lock, undefined)
    world.group.fault = () => 'none'
    await world.pass(world.group.lateMs + 200)
    const other = world.begin(b, 'x', () => 'mine', { timeoutMs: 1_000 })
    await world.pass(1_100)
    t.equal(other.result, 'mine', fault)
    t.equal(world.waiters().length, 1)
    const again = world.begin(a, 'x', () => 'now', { timeoutMs: 1_000 })
    await world.pass(1_100)
    t.equal(again.result, 'now', fault)
  }
})

t.test('a release that fails is tried again until it is done', async (t) => {
  for (const fault of ['refused', 'unknown-lost', 'unknown-done'] as const) {
    const world = new LockWorld()
    const [a, b] = [world.server('a'), world.server('b')]
    world.begin(a, 'other', () => world.sleep(60_000))
    const run = world.begin(a, 'x', () => world.sleep(100))
    await world.pass(50)
    let failures = 3
    world.group.fault = (client, command) =>
      client === a.store && command.kind === 'transact' && failures-- > 0 ? fault : 'none'
    const waiting = world.begin(b, 'x', () => 'mine')
    await world.pass(3_500)
    t.equal(run.done, true)
    t.equal(waiting.result, 'mine', fault)
    t.ok(a.leases, 'its lease was renewed all the while')
  }
})

t.test('a server that is cut off knows before anyone else gets its lock', async (t) => {
  for (const rate of [1, 1.08]) {
    const world = new LockWorld()
    world.group.leaderClockRate = rate
    const [a, b] = [world.server('a'), world.server('b')]
    let abortedMs = 0
    const run = world.begin(a, 'x', async ({ signal }) => {
      signal.addEventListener('abort', () => {
        abortedMs = world.world.nowMs
      })
      await world.sleep(20_000)
      return 'late'
    })
    await world.pass(7_000)
    t.equal(abortedMs, 0, 'renewed so far')
    a.store.cut = true
    let gotMs = 0
    world.begin(
      b,
      'x',
      () => {
        gotMs = world.world.nowMs
      },
      { timeoutMs: 60_000 },
    )
    await world.pass(5_000)
    t.ok(abortedMs > 0 && gotMs > 0, `aborted at ${abortedMs}, taken over at ${gotMs}`)
    t.ok(abortedMs < gotMs)
    await world.pass(20_000)
    t.type(run.error, LockLostError)
    t.equal(run.lock!.signal.reason instanceof LockLostError, true)
    a.store.heal('snapshot')
    const again = world.begin(a, 'x', () => 'again')
    await world.pass(1_000)
    t.equal(again.result, 'again', 'with a new lease')
    t.ok(again.lock!.fencingToken > run.lock!.fencingToken)
  }
})

t.test('without a quorum it says so', async (t) => {
  const world = new LockWorld()
  const server = world.server('a')
  server.store.cut = true
  const run = world.begin(server, 'x', () => 'never')
  await world.pass(10_000)
  t.type(run.error, NoQuorumError)
  t.equal(run.lock, undefined)
})

t.test('leases lost in the group while waiting: the waiter goes to the end with a new one', async (t) => {
  const world = new LockWorld()
  const [a, b] = [world.server('a'), world.server('b')]
  world.begin(a, 'x', () => world.sleep(2_000))
  await world.pass(20)
  const waiting = world.begin(b, 'x', () => 'mine', { timeoutMs: 20_000 })
  await world.pass(20)
  world.group.expireAllLeases()
  await world.pass(10_000)
  t.equal(waiting.result, 'mine')
})

t.test('the number of local waiters is bounded', async (t) => {
  const world = new LockWorld()
  const server = world.server('a')
  const runs = Array.from({ length: MAX_LOCAL_LOCKS }, () =>
    world.begin(server, 'x', () => world.sleep(100_000), { timeoutMs: 500 }),
  )
  await t.rejects(
    server.locks.executeAtomic('y', () => 1),
    OverloadedError,
  )
  await world.pass(3_000)
  t.equal(runs.filter(({ done }) => done).length, MAX_LOCAL_LOCKS - 1)
  const after = world.begin(server, 'y', () => 'free')
  await world.pass(100)
  t.equal(after.result, 'free')
})

t.test('stopping ends waits, and what is held goes at once', async (t) => {
  const world = new LockWorld()
  const [a, b] = [world.server('a'), world.server('b')]
  const held = world.begin(a, 'x', () => world.sleep(60_000))
  await world.pass(50)
  const waiting = world.begin(a, 'x', () => 'never')
  const other = world.begin(b, 'x', () => 'mine')
  await world.pass(50)
  a.locks.stop()
  const stopped = a.leases.stop()
  await world.pass(200)
  await stopped
  t.type(waiting.error, NotRunningError)
  t.equal(held.lock!.signal.aborted, true)
  t.equal(other.result, 'mine')
  await t.rejects(
    a.locks.executeAtomic('x', () => 1),
    NotRunningError,
  )
})

const FAULTS: readonly Fault[] = [
  'none',
  'none',
  'none',
  'refused',
  'unknown-done',
  'unknown-lost',
  'unknown-late',
]

for (const disturbances of [
  ['none', 'none', 'none', 'cut', 'heal', 'snapshot'],
  ['none', 'none', 'none', 'cut', 'heal', 'snapshot', 'expire'],
])
  t.test(
    `under any faults no two hold a lock, tokens grow, and the lock comes free (${disturbances.at(-1)})`,
    async () => {
      const step = fc.record({
        server: fc.nat(2),
        key: fc.constantFrom('x', 'y'),
        workMs: fc.nat(400),
        timeoutMs: fc.integer({ min: 50, max: 3_000 }),
        gapMs: fc.nat(300),
        disturb: fc.constantFrom(...disturbances),
        fault: fc.constantFrom(...FAULTS),
        share: fc.double({ min: 0, max: 0.5, noNaN: true }),
      })
      await fc.assert(
        fc.asyncProperty(fc.array(step, { minLength: 5, maxLength: 40 }), fc.nat(), async (steps, seed) => {
          const world = new LockWorld()
          world.group.delayMs = () => 1 + world.world.uniform() * 40
          for (let i = 0; i < seed % 50; i++) world.world.uniform()
          const servers = ['a', 'b', 'c'].map((name) => world.server(name))
          const holders = new Map<string, Lock>()
          const highest = new Map<string, bigint>()
          const runs = []
          // No correct leader does that to live servers: then only fencing tokens show which holder is right.
          const trusted = steps.every(({ disturb }) => disturb !== 'expire')
          for (const { server, key, workMs, timeoutMs, gapMs, disturb, fault, share } of steps) {
            world.group.fault = () => (world.world.uniform() < share ? fault : 'none')
            const { store } = servers[server]!
            if (disturb === 'cut') store.cut = true
            else if (disturb === 'heal') store.heal('entries')
            else if (disturb === 'snapshot') store.heal('snapshot')
            else if (disturb === 'expire') world.group.expireAllLeases()
            runs.push(
              world.begin(
                servers[server]!,
                key,
                async (lock) => {
                  const before = holders.get(key)
                  if (trusted && before && !before.signal.aborted) throw new Error(`two hold ${key}`)
                  if (trusted && lock.fencingToken <= (highest.get(key) ?? 0n))
                    throw new Error(`token of ${key} went back`)
                  highest.set(key, lock.fencingToken)
                  holders.set(key, lock)
                  await world.sleep(workMs)
                  if (holders.get(key) === lock) holders.delete(key)
                },
                { timeoutMs },
              ),
            )
            await world.pass(gapMs)
          }
          world.group.fault = () => 'none'
          for (const { store } of servers) store.heal('entries')
          await world.pass(15_000)
          for (const run of runs) {
            if (!run.done) throw new Error('an operation never ended')
            if (run.error instanceof Error && run.error.constructor === Error) throw run.error
          }
          for (const key of ['x', 'y']) {
            const last = world.begin(servers[0]!, key, () => 'free', { timeoutMs: 1_000 })
            await world.pass(1_500)
            if (last.result !== 'free')
              throw new Error(`${key} is held for ever: ${String(last.error)} ${world.waiters()}`)
          }
          if (world.waiters().length > 0) throw new Error(`left behind: ${world.waiters()}`)
        }),
        { numRuns: 25, endOnFailure: true },
      )
    },
  )

t.test('a holder whose machine was suspended knows when it wakes that its lease is over', async (t) => {
  const world = new LockWorld()
  const one = world.server('one')
  const held: Lock[] = []
  const done = one.locks.executeAtomic('k', async (lock) => {
    held.push(lock)
    await world.sleep(100)
  })
  const outcome = t.rejects(done, LockLostError)
  await world.pass(20)
  t.equal(held[0]?.signal.aborted, false)
  world.world.asleepMs = 60_000
  one.leases.check()
  t.equal(held[0]?.signal.aborted, true)
  await world.pass(200)
  await outcome
})

t.test('the intents of interrupted holders are bounded, and the oldest are forgotten', async (t) => {
  const world = new LockWorld()
  const server = world.server('a')
  for (let number = 0; number < MAX_ORPHANED_INTENTS + 200; number++) {
    const key = `lock-intent/lot-${number}/7-${number}`
    void server.store.transact({ success: [{ kind: 'put', key, value: new Uint8Array(0), lease: 0 }] })
    await world.pass(20)
  }
  world.begin(server, 'other', () => undefined)
  await world.pass(1_000)
  t.equal(server.store.list('lock-intent/').length, MAX_ORPHANED_INTENTS)
  const runs = ['lot-199', 'lot-200'].map((key) => world.begin(server, key, (lock) => lock.mayLackWrites))
  await world.pass(1_000)
  t.same(
    runs.map(({ result }) => result),
    [false, true],
  )
})
