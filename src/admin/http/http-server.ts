import type { AddressInfo } from 'node:net'
import type { FastifyInstance } from 'fastify'
import { AddressInUseError } from '../../base/model/errors.js'
import { RefusedError } from '../../base/model/program-errors.js'
import type { HostAndPort } from '../../base/util/host-and-port.js'
import { judge } from '../../node/health/verdict.js'
import { type AppOptions, closeApp, createApp } from '../app.js'
import { PROBLEM_TYPE, problemOf } from '../problem.js'
import type { Routes } from '../routes.js'
import type { ServedNode } from '../served-node.js'
import { localUrl } from './address.js'
import { Metrics } from './metrics.js'
import { pageFile } from './page-files.js'
import { bearsToken } from './token.js'

/** The most connections to the HTTP port. A browser opens up to six. */
export const MAX_HTTP_CONNECTIONS = 128
/** A connection that stays silent for this long is closed, so that idle ones cannot use up the limit. */
const IDLE_MS = 30_000
const TEXT = 'text/plain; charset=utf-8'

/** The control routes that the dashboard may call. None of them changes anything or reveals a secret. */
export const DASHBOARD_ROUTES = [
  'overview',
  'storages_page',
  'storage_lookup',
  'storage_rights',
  'supply',
  'player',
  'item_label',
  'ledger_mesh',
  'ledger_sums',
  'attention',
  'anchors_page',
  'transfers_page',
  'container_transfers_page',
] as const satisfies readonly (keyof Routes)[]

export interface HttpOptions extends AppOptions<Routes> {
  readonly address: HostAndPort
  readonly token: string
  readonly keepsProcessAlive: boolean
}

export interface HttpServer {
  readonly url: string
  close(): Promise<void>
}

/** Serves the probes and metrics to anyone, and the dashboard's data to holders of the token. @throws AddressInUseError */
export async function serveHttp(served: ServedNode, options: HttpOptions): Promise<HttpServer> {
  const routes = Object.fromEntries(DASHBOARD_ROUTES.map((name) => [name, options.routes[name]]))
  const app = createApp({ ...options, routes: routes as Pick<Routes, (typeof DASHBOARD_ROUTES)[number]> })
  const open = addOpenRoutes(app, served)
  app.addHook('onRequest', async (request, reply) => {
    reply.headers({ 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' })
    // The decision rests on the matched route, so no spelling of a path gets around it.
    if (open.has(request.routeOptions.url ?? '') || bearsToken(request.headers.authorization, options.token))
      return
    const refusal = new RefusedError(
      'the token is missing or wrong: open the address that `silo-mesh dashboard` prints',
    )
    return reply
      .code(401)
      .header('www-authenticate', 'Bearer')
      .type(PROBLEM_TYPE)
      .send(JSON.stringify(problemOf(refusal, 401)))
  })
  app.server.maxConnections = MAX_HTTP_CONNECTIONS
  app.server.setTimeout(IDLE_MS)
  const { host, port } = options.address
  try {
    await app.listen({ host, port, exclusive: true })
  } catch (error) {
    await app.close()
    throw new AddressInUseError(`cannot serve HTTP on ${host}:${port}: ${(error as Error).message}`, {
      cause: error,
    })
  }
  if (!options.keepsProcessAlive) app.server.on('connection', (socket) => socket.unref()).unref()
  const bound = (app.server.address() as AddressInfo).port
  return { url: localUrl({ host, port: bound }), close: () => closeApp(app, options.scheduler) }
}

/** Adds the routes that need no token, and returns their paths. */
function addOpenRoutes(app: FastifyInstance, served: ServedNode): ReadonlySet<string> {
  const metrics = new Metrics(served)
  // A failed journal is the one condition that only a restart mends.
  app.get('/livez', async (_, reply) => {
    const failure =
      served.node.status().journal === 'failed' ? 'journal' : served.access.isDisposed() && 'retired'
    return reply
      .code(failure ? 503 : 200)
      .type(TEXT)
      .send(failure ? `failure: ${failure}\n` : 'ok\n')
  })
  // Anyone may ask, so the answer names the checks and leaves their details to `doctor`.
  app.get('/readyz', async (_, reply) => {
    const facts = served.monitor.facts()
    const { findings, verdict } = judge(facts)
    const checks = [...new Set(findings.map(({ check }) => check))].join(', ')
    const hasStarted = facts.status.standing === 'ready' && !facts.unreachedDatabase
    // Every server finds an outdated one, which would otherwise take them all out at once.
    const hasFailed = findings.some(({ check, severity }) => severity === 'failure' && check !== 'versions')
    return reply
      .code(hasStarted && !hasFailed ? 200 : 503)
      .type(TEXT)
      .send(checks === '' ? `${verdict}\n` : `${verdict}: ${checks}\n`)
  })
  app.get('/metrics', async (_, reply) => reply.type(metrics.contentType).send(await metrics.render()))
  const pages = ['/', '/page/*', '/lib/*']
  for (const path of pages)
    app.get(path, async ({ url }, reply) => {
      const file = await pageFile(url.split('?')[0]!)
      return file ? reply.headers(file.headers).send(file.text) : reply.callNotFound()
    })
  return new Set(['/livez', '/readyz', '/metrics', ...pages])
}
