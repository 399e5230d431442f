import { readFileSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { openApi } from '../../src/admin/openapi.js'
import { routes } from '../../src/admin/routes.js'
import { VERSION } from '../../src/version.js'
import { ROOT } from '../project.js'

/** `npm run tables` writes docs/reference/openapi.json. */
const UPDATE = process.env.UPDATE_TABLES === '1'
const FILE = join(ROOT, 'docs/reference/openapi.json')

t.test('docs/reference/openapi.json is what a server answers', async (t) => {
  const text = `${JSON.stringify(openApi(routes, VERSION), undefined, 2)}\n`
  if (UPDATE) writeFileSync(FILE, text)
  t.equal(readFileSync(FILE, 'utf8'), text)
})

t.test('every route is in the document once, with all of its fields', async (t) => {
  const { paths } = openApi(routes, VERSION) as {
    paths: Record<
      string,
      Record<string, { operationId: string; parameters?: { name: string }[]; requestBody?: object }>
    >
  }
  const operations = Object.values(paths).flatMap((path) => Object.values(path))
  t.same(operations.map(({ operationId }) => operationId).sort(), Object.keys(routes).sort())
  for (const { operationId, parameters = [], requestBody } of operations) {
    const inBody = (requestBody as { content?: object } | undefined)?.content as
      | { 'application/json': { schema: { properties: object; additionalProperties: boolean } } }
      | undefined
    const body = inBody?.['application/json'].schema
    const fields = [...parameters.map(({ name }) => name), ...Object.keys(body?.properties ?? {})]
    t.same(
      fields.sort(),
      Object.keys(routes[operationId as keyof typeof routes].input.entries).sort(),
      operationId,
    )
    if (body) t.equal(body.additionalProperties, false, `${operationId} takes no other field`)
  }
})
