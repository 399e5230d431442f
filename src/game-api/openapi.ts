import { toJsonSchema } from '@valibot/to-json-schema'
import * as v from 'valibot'
import { MAX_REQUEST_OPERATIONS } from '../durable/requests/request-part.js'
import { itemInput, itemOutput } from './item-json.js'
import { OPERATIONS } from './operations.js'
import { problemSchema } from './problem.js'
import { requestSchema } from './request-runner.js'
import { ROUTES, type Route } from './routes.js'

const REFUSALS = [
  'Refused. Nothing was applied.',
  '- 400 INVALID_ARGUMENT: the body is not JSON in UTF-8, or a field of the request or the query is wrong.',
  '- 401 UNAUTHENTICATED: the token is missing or wrong.',
  '- 403 FOREIGN_ORIGIN: the request has an Origin header, or a Host that is not loopback.',
  '- 404 NO_SUCH_ROUTE: the method or the path is wrong.',
  '- 409 SEQUENCE_REUSED: the number was used with other content, or is older than the last.',
  '- 409 SEQUENCE_GAP: the node does not know the previous number.',
  '- 409 INSTANCE_FENCED: a newer instance has claimed the name, so this one has to stop.',
  '- 410 CURSOR_TOO_OLD: catching up would need events older than retentionMs. Start without a cursor.',
  '- 413 TOO_LARGE: the body or its list of operations is too large.',
].join('\n')

const failure = v.object({ error: problemSchema })
const SHARED = { Item: itemInput, ItemResult: itemOutput, Failure: failure }
const reference = (name: string) => ({ $ref: `#/components/schemas/${name}` })

/** The OpenAPI 3.1 document of the game API. */
export function gameOpenApi(): object {
  const operations = [...OPERATIONS]
  const request = jsonSchema(requestSchema, 'input')
  const list = (suffix: string, ...others: string[]) => ({
    type: 'array',
    maxItems: MAX_REQUEST_OPERATIONS,
    items: { anyOf: [...operations.map(([name]) => name + suffix), ...others].map(reference) },
  })
  const schemas = {
    Request: { ...request, properties: { ...request.properties, operations: list('') } },
    Deferred: {
      type: 'object',
      description: 'The operation has had no effect. Send it again, unchanged and ahead of newer ones.',
      properties: { deferred: { const: true } },
      required: ['deferred'],
    },
    Answer: {
      type: 'object',
      properties: {
        results: list('.result', 'Failure', 'Deferred'),
        reached: {
          type: 'boolean',
          description: 'Whether the writes reached the level of the request in time.',
        },
      },
      required: ['results'],
    },
    ...Object.fromEntries(
      Object.entries(SHARED).map(([name, schema]) => [name, jsonSchema(schema, 'input')]),
    ),
    ...Object.fromEntries(
      operations.flatMap(([name, { input, kind, output, summary }]) => {
        const schema = jsonSchema(v.strictObject({ op: v.literal(name), ...input }), 'input')
        return [
          [name, { description: summary, 'x-kind': kind, ...schema }],
          [`${name}.result`, jsonSchema(v.object(output), 'output')],
        ]
      }),
    ),
  }
  const paths: Record<string, object> = {}
  for (const [name, route] of Object.entries(ROUTES))
    paths[route.path] = { ...paths[route.path], [route.method.toLowerCase()]: describeRoute(name, route) }
  return {
    openapi: '3.1.0',
    info: {
      title: 'silo-mesh game API',
      version: '1',
      description:
        'Later releases only add routes, operations and fields, so a client must ignore unknown fields. ' +
        'Wherever a field of a request is a list or an object, [], {} and null all mean an empty one.',
    },
    security: [{ token: [] }],
    paths,
    components: { schemas, securitySchemes: { token: { type: 'http', scheme: 'bearer' } } },
  }
}

function describeRoute(name: string, { input, method, output, query, streams, summary }: Route): object {
  const json = (schema: object) => ({ 'application/json': { schema } })
  const answer = output ? jsonSchema(output, 'output') : reference('Answer')
  return {
    operationId: name,
    summary,
    parameters: Object.entries(query.entries).map(([field, schema]) => ({
      name: field,
      in: 'query',
      required: schema.type !== 'exact_optional',
      schema: jsonSchema(schema, 'input'),
    })),
    ...(method === 'POST' && {
      requestBody: {
        required: true,
        content: json(input ? jsonSchema(input, 'input') : reference('Request')),
      },
    }),
    responses: {
      200: {
        description: 'Done',
        content: streams ? { 'text/event-stream': { schema: answer } } : json(answer),
      },
      '4XX': { description: REFUSALS, content: json(reference('Failure')) },
      '5XX': {
        description:
          'Interrupted, as with 503 OVERLOADED, NOT_RUNNING, DISK_FULL or JOURNAL_FAILED. Repeat the request unchanged.',
        content: json(reference('Failure')),
      },
    },
  }
}

function jsonSchema(schema: v.GenericSchema, typeMode: 'input' | 'output') {
  const { $schema: _dialect, ...embedded } = toJsonSchema(schema, {
    typeMode,
    overrideSchema: ({ valibotSchema }) => {
      const shared = Object.entries(SHARED).find(([, each]) => each === valibotSchema && each !== schema)
      return shared && reference(shared[0])
    },
  })
  return embedded
}
