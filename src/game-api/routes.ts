import * as v from 'valibot'
import { isNodeStarting } from '../node/access/game-api.js'
import { VERSION } from '../version.js'
import type { EventFeed } from './event-feed.js'
import { describeEvent, eventOutput, type FeedEvent } from './event-json.js'
import {
  check,
  clientName,
  instanceId,
  integer,
  MAX_GAME_PAGE_SIZE,
  MAX_GAME_WAIT_MS,
  text,
} from './fields.js'
import { type Exchange, parseJson } from './http-server.js'
import type { Services } from './operation.js'
import type { RequestRunner } from './request-runner.js'

/** How often a stream without events renews its cursor. */
const HEARTBEAT_MS = 15_000

export interface RouteParts extends Pick<Services, 'node'> {
  readonly runner: RequestRunner
  readonly feed: EventFeed
}

/** One route of the game API. The server answers by this table, and the OpenAPI document is made from it. */
export interface Route {
  readonly method: 'GET' | 'POST'
  readonly path: string
  readonly summary: string
  readonly query: v.StrictObjectSchema<v.ObjectEntries, undefined>
  /** The body of a POST. It is absent where the operations describe it. */
  readonly input?: v.GenericSchema
  /** The answer, or for a stream the data of each event. It is absent where the operations describe it. */
  readonly output?: v.GenericSchema
  readonly streams?: true
  handle(exchange: Exchange, parts: RouteParts): Promise<void>
}

const digits = (least: number, most: number, otherwise: number) =>
  v.exactOptional(
    v.pipe(v.string(), v.digits(), v.transform(Number), integer(least, most)),
    String(otherwise),
  )

const nothing = v.strictObject({})
const clientQuery = v.strictObject({ name: clientName })
const claim = v.strictObject({ name: clientName, instance: instanceId })
const clientOutput = v.object({
  sequence: v.number(),
  serverId: v.string(),
  clusterId: v.string(),
  version: v.string(),
  starting: v.optional(
    v.pipe(
      v.literal(true),
      v.description(
        'The node is still catching up with its mesh, so ask again before reading. This lasts a minute at most.',
      ),
    ),
  ),
})
const streamQuery = v.strictObject({
  cursor: text,
  types: v.exactOptional(v.pipe(v.string(), v.description('Event types, separated by commas.'))),
  entityType: text,
  entityId: text,
  world: text,
})
const pollQuery = v.strictObject({
  ...streamQuery.entries,
  limit: digits(1, MAX_GAME_PAGE_SIZE, 100),
  waitMs: digits(0, MAX_GAME_WAIT_MS, 20_000),
})

export const ROUTES: Readonly<Record<string, Route>> = {
  operations: {
    method: 'POST',
    path: '/v1/operations',
    summary: 'Runs a list of operations in order, and answers each once the writes are durable.',
    query: nothing,
    async handle(exchange, { runner }) {
      check(nothing, exchange.query)
      const body = await exchange.body()
      exchange.send(await runner.answer(body, parseJson(body)))
    },
  },

  client: {
    method: 'GET',
    path: '/v1/client',
    summary: 'Returns the number of a client’s last request, or 0, and the identity of the node.',
    query: clientQuery,
    output: clientOutput,
    async handle(exchange, { node, runner }) {
      exchange.send(describeClient(await runner.lastSequence(check(clientQuery, exchange.query).name), node))
    },
  },

  claim: {
    method: 'POST',
    path: '/v1/client',
    summary:
      'Gives a client’s name to this instance, after which the requests of all others fail. It answers as GET does.',
    query: nothing,
    input: claim,
    output: clientOutput,
    async handle(exchange, { node, runner }) {
      check(nothing, exchange.query)
      const { instance, name } = check(claim, parseJson(await exchange.body()))
      exchange.send(describeClient(await runner.claim(name, instance), node))
    },
  },

  events: {
    method: 'GET',
    path: '/v1/events',
    summary:
      'Waits for the events after a cursor. Without a cursor it returns one for the present moment at once. The cursor `oldest` begins with all retained events.',
    query: pollQuery,
    output: v.object({ events: v.array(eventOutput), cursor: v.string() }),
    async handle(exchange, { feed, node }) {
      const { cursor, limit, waitMs, ...filter } = check(pollQuery, exchange.query)
      const page = await feed.read({ cursor, filter: filterOf(filter), limit, waitMs }, exchange.signal)
      exchange.send(
        JSON.stringify({ ...page, events: page.events.map((event) => describeEvent(event, node)) }),
      )
    },
  },

  eventStream: {
    method: 'GET',
    path: '/v1/events/stream',
    summary:
      'Sends the same events as server-sent events. Their id is a cursor, which Last-Event-ID may give.',
    query: streamQuery,
    output: eventOutput,
    streams: true,
    async handle(exchange, { feed, node }) {
      const { cursor: given, ...filter } = check(streamQuery, exchange.query)
      const query = { filter: filterOf(filter), limit: 100 }
      const message = (event: FeedEvent) => `data: ${JSON.stringify(describeEvent(event, node))}\n\n`
      let cursor = exchange.lastEventId ?? given
      // The first read does not wait, so that the client learns at once whether its cursor is accepted.
      for (let waitMs = 0; !exchange.signal.aborted; waitMs = HEARTBEAT_MS) {
        const page = await feed.read({ ...query, cursor, waitMs }, exchange.signal)
        cursor = page.cursor
        await exchange.stream(`${page.events.map(message).join('')}id: ${cursor}\n\n`)
      }
    },
  },
}

function describeClient(sequence: number, node: RouteParts['node']): string {
  const { clusterId, serverId } = node.identity
  const starting = isNodeStarting(node) || undefined
  return JSON.stringify({ sequence, serverId, clusterId, version: VERSION, starting })
}

function filterOf({ types, ...entity }: Omit<v.InferOutput<typeof streamQuery>, 'cursor'>) {
  return { ...entity, ...(types !== undefined && { types: types.split(',') }) }
}
