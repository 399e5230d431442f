import { once } from 'node:events'
import { rm } from 'node:fs/promises'
import { createServer, request as forward } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { buffer, text } from 'node:stream/consumers'
import type { ServerStanding } from '../../src/base/model/standing.js'
import { serveGameApi } from '../../src/game-api.js'
import { MeshNode } from '../../src/index.js'

export const TEST_MESH = {
  clusterId: 'test',
  secret: new Uint8Array(32),
  listen: { host: '127.0.0.1', port: 0 },
}

/** Starts a node behind a proxy that loses the first answer to every numbered request, and to every long poll. */
export async function startLossyNode(directory: string) {
  const node = await MeshNode.start({
    serverId: 'a',
    ...TEST_MESH,
    found: true,
    ephemeral: true,
    ledger: {},
  })
  const tokenFile = join(directory, 'game-api.token')
  let api = await serveGameApi(node, { port: 0, tokenFile })
  const seen = new Set<string>()
  let standing: ServerStanding = 'ready'
  let version: string | undefined
  const proxy = createServer(async (request, response) => {
    const body = await buffer(request)
    const id = `${request.url} ${body}`
    const isLost = /"sequence"|cursor=/.test(id) && !seen.has(id)
    seen.add(id)
    forward(api.url + request.url, { method: request.method, headers: request.headers }, (answer) => {
      if (isLost) answer.resume().on('end', () => response.destroy())
      else if (standing !== 'ready' && id.includes('"standing"'))
        void text(answer).then((json) => response.end(json.replaceAll('"ready"', `"${standing}"`)))
      else if (version && request.url!.startsWith('/v1/client?'))
        void text(answer).then((json) => response.end(JSON.stringify({ ...JSON.parse(json), version })))
      else answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
    })
      .on('error', () => response.destroy())
      .end(body)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  return {
    node,
    tokenFile,
    /** Makes the proxy report this standing, since a real node loads too briefly for a game to be tested against it. */
    pretend(next: ServerStanding) {
      standing = next
    },
    /** Makes the proxy greet clients as this version, or with undefined as the real one. */
    greetAs(next: string | undefined) {
      version = next
    },
    /** The operations of all requests so far, of which a repeated one counts once. */
    operations: (): Record<string, unknown>[] =>
      [...seen].flatMap((id) =>
        id.startsWith('/v1/operations ') ? JSON.parse(id.slice(id.indexOf(' '))).operations : [],
      ),
    async changeToken() {
      await api.close()
      await rm(tokenFile)
      api = await serveGameApi(node, { port: 0, tokenFile })
    },
    async stop() {
      proxy.close().closeAllConnections()
      await node.stop()
    },
    url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
  }
}
