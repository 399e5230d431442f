import { toJsonSchema } from '@valibot/to-json-schema'
import * as v from 'valibot'
import { PROBLEM_TYPE, problemSchema } from './problem.js'
import { pathFields, type Route, type RouteTable } from './route.js'
import { LINES_TYPE } from './stream.js'

/** The OpenAPI 3.1 document of a table of routes. */
export function openApi(routes: RouteTable, version: string): object {
  const paths: Record<string, Record<string, object>> = {}
  for (const [name, route] of Object.entries(routes))
    paths[route.path] = { ...paths[route.path], [route.method.toLowerCase()]: operation(name, route) }
  return {
    openapi: '3.1.0',
    info: {
      title: 'silo-mesh control API',
      version,
      description:
        'What a running server answers on the control socket of its data directory. It may change with every version: ' +
        'use the program and the server of one version.',
    },
    paths,
    components: { schemas: { Problem: jsonSchema(problemSchema, 'output') } },
  }
}

function operation(name: string, route: Route): object {
  const inPath = pathFields(route)
  const entries = Object.entries(route.input.entries as Record<string, v.GenericSchema>)
  const inBody = entries.filter(([field]) => route.method === 'POST' && !inPath.includes(field))
  const parameters = entries
    .filter((entry) => !inBody.includes(entry))
    .map(([field, schema]) => ({
      name: field,
      in: inPath.includes(field) ? 'path' : 'query',
      required: schema.type !== 'exact_optional',
      schema: jsonSchema(schema, 'input'),
    }))
  const body = jsonSchema(v.strictObject(Object.fromEntries(inBody)), 'input')
  const content = {
    [route.streams ? LINES_TYPE : 'application/json']: { schema: jsonSchema(route.output, 'output') },
  }
  return {
    operationId: name,
    summary: route.summary,
    ...(parameters.length > 0 && { parameters }),
    ...(inBody.length > 0 && {
      requestBody: { required: true, content: { 'application/json': { schema: body } } },
    }),
    responses: {
      200: { description: route.streams ? 'JSON values, one on a line' : 'Done', content },
      default: {
        description: 'Refused or failed',
        content: { [PROBLEM_TYPE]: { schema: { $ref: '#/components/schemas/Problem' } } },
      },
    },
  }
}

function jsonSchema(schema: v.GenericSchema, typeMode: 'input' | 'output'): object {
  // An embedded schema must not declare its own dialect.
  const { $schema: _, ...part } = toJsonSchema(schema, { typeMode })
  return part
}
