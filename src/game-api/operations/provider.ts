import * as v from 'valibot'
import { MAX_KEY_UNITS } from '../../base/model/checks.js'
import { MAX_EVENT_TYPE_LENGTH, type SyncEventType } from '../../base/model/event.js'
import { checkWorldId } from '../../base/model/names.js'
import { STANDINGS } from '../../base/model/standing.js'
import { Counters } from '../../node/provider/counters.js'
import { DEFAULT_BATCH_SIZE } from '../../node/provider/mesh-sync-provider.js'
import { MAX_KEY_LENGTH, MAX_OBJECT_BYTES } from '../../state/model/limits.js'
import {
  base64,
  described,
  integer,
  MAX_GAME_WAIT_MS,
  quantity,
  readLevel,
  timeoutMs,
  toBase64,
  whole,
  wholeOf,
  worldId,
} from '../fields.js'
import { repeatable, strong, write } from '../operation.js'

const key = described(v.string(), `1 to ${MAX_KEY_UNITS} characters, none of them a control character.`)
const stateKey = described(v.string(), `1 to ${MAX_KEY_LENGTH} characters.`)

const draft = v.strictObject({
  type: described(
    v.string(),
    `A type that begins with custom: and has at most ${MAX_EVENT_TYPE_LENGTH} characters. A type that the node emits is accepted only with the payload that the node gives it.`,
  ),
  entityType: v.string(),
  entityId: v.string(),
  payload: v.exactOptional(base64, ''),
})

const holding = {
  key,
  holder: v.pipe(
    v.string(),
    v.nonEmpty(),
    v.maxLength(128),
    v.description('A random string that the game chooses anew for each acquisition.'),
  ),
}
const leaseMs = v.exactOptional(integer(100, MAX_GAME_WAIT_MS), 10_000)
const counter = { key, delta: whole }
const shared = () => undefined

const addToCounter = strong({
  summary:
    'Adds to a counter and returns its value. No value comes twice while the counter only grows, and nobody uses eventualCounters.add on it.',
  input: { ...counter, timeoutMs },
  output: { value: quantity },
  async run({ delta, key, timeoutMs }, { node }) {
    return {
      value: String(await node.provider.incrementCounter(key, wholeOf(delta, 'delta'), { timeoutMs })),
    }
  },
})

/** The operations of the `SyncProvider` contract. */
export const providerOperations = {
  standing: repeatable({
    summary:
      'Says how far the node takes part in its mesh. A loading one may lack items, and a refused one takes no players.',
    input: {},
    output: { standing: v.picklist(STANDINGS) },
    run: (_input, { core }) => ({ standing: core.readiness.standing }),
  }),

  'events.publish': write({
    summary:
      'Publishes events in order, to all servers or to the hosts of a world. If one is refused, none is.',
    input: {
      events: v.pipe(v.array(draft), v.maxLength(DEFAULT_BATCH_SIZE)),
      world: v.exactOptional(worldId),
    },
    output: { eventIds: v.array(v.string()) },
    world: ({ world }) => (world === undefined ? undefined : checkWorldId(world)),
    run({ events, world }, { core, node }) {
      // A generation that filled up halfway would separate the first events from the outcome.
      if (events.length > 1) for (const { own } of core.partitions()) own.closeGeneration()
      const drafts = events.map(({ payload, type, ...entity }) => ({
        ...entity,
        type: type as SyncEventType,
        payload: Buffer.from(payload, 'base64'),
        ...(world !== undefined && { world }),
      }))
      return { eventIds: node.events.publishAll(drafts).map(({ event }) => event.eventId) }
    },
  }),

  'counters.add': addToCounter,
  'strongCounters.add': { ...addToCounter, summary: 'Is the same as counters.add.' },

  'eventualCounters.add': write({
    summary:
      'Adds to the same counter as counters.add, but without coordination. It returns the sum that this server sees, which another call may get too.',
    input: counter,
    output: { value: quantity },
    world: shared,
    run: ({ delta, key }, { node }) => ({
      value: String(new Counters(node).addWeakly(key, BigInt(wholeOf(delta, 'delta'))).value),
    }),
  }),

  'state.get': repeatable({
    summary: 'Returns a shared value, as fresh as the level says. An absent value has no field.',
    input: { key: stateKey, level: readLevel, timeoutMs },
    output: { value: v.optional(base64) },
    async run({ key, ...options }, { node }) {
      const value = await node.provider.getState(key, options)
      return { value: value && toBase64(value) }
    },
  }),

  'state.set': write({
    summary: 'Sets a shared value, or removes it if none is given. The last writer wins.',
    input: {
      key: stateKey,
      value: v.exactOptional(described(base64, `At most ${MAX_OBJECT_BYTES} bytes.`)),
      timeToLiveMs: v.exactOptional(described(v.number(), 'A whole number above 0.')),
    },
    output: {},
    world: shared,
    run({ key, timeToLiveMs, value }, { node }) {
      const options = timeToLiveMs === undefined ? {} : { timeToLiveMs }
      node.state.set(key, value === undefined ? undefined : Buffer.from(value, 'base64'), options)
      return {}
    },
  }),

  'locks.acquire': repeatable({
    summary:
      'Waits for a mesh-wide lock, and holds it for leaseMs. A repeat by the same holder joins the first call.',
    input: { ...holding, leaseMs, timeoutMs },
    output: {
      fencingToken: quantity,
      mayLackWrites: described(
        v.boolean(),
        'Whether this node may lack writes that an interrupted holder made under the lock.',
      ),
    },
    async run(input, { locks }) {
      const { fencingToken, mayLackWrites } = await locks.acquire(input)
      return { fencingToken: String(fencingToken), mayLackWrites }
    },
  }),

  'locks.renew': repeatable({
    summary: 'Holds the lock for leaseMs from now. It fails with LOCK_LOST if the lock is no longer held.',
    input: { ...holding, leaseMs },
    output: {},
    run(input, { locks }) {
      locks.renew(input)
      return {}
    },
  }),

  'locks.release': repeatable({
    summary: 'Releases a lock, and tells whether it was held without interruption until now.',
    input: holding,
    output: { held: v.boolean() },
    run: async (input, { locks }) => ({ held: await locks.release(input) }),
  }),
}
