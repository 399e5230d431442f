import { execFileSync } from 'node:child_process'
import t from 'tap'

const moduleAt = (path: string) => JSON.stringify(new URL(`../../src/${path}.js`, import.meta.url).href)

const PROGRAM = `
import { createRequire } from 'node:module'
import { createApp } from ${moduleAt('admin/app')}
import { routes } from ${moduleAt('admin/routes')}
const { statusCode } = await createApp({ routes, handlers: {} }).inject('/openapi.json')
console.log(JSON.stringify({ statusCode, loaded: Object.keys(createRequire(import.meta.url).cache) }))
`

t.test('the control API loads none of the schema compilers of Fastify', async (t) => {
  const output = execFileSync(process.execPath, ['--input-type=module', '--eval', PROGRAM], {
    encoding: 'utf8',
  })
  const { loaded, statusCode } = JSON.parse(output) as { loaded: string[]; statusCode: number }
  t.equal(statusCode, 200)
  t.ok(loaded.some((file) => file.endsWith('fastify.js')))
  t.strictSame(
    loaded.filter((file) => /[\\/](ajv|ajv-compiler|fast-json-stringify-compiler)[\\/]/.test(file)),
    [],
  )
})
