import { execFile } from 'node:child_process'
import { once } from 'node:events'
import { rm, writeFile } from 'node:fs/promises'
import { createServer, request as forward } from 'node:http'
import type { AddressInfo } from 'node:net'
import { join } from 'node:path'
import { createInterface } from 'node:readline'
import { buffer } from 'node:stream/consumers'
import { promisify } from 'node:util'
import t, { type Test } from 'tap'
import { buildJava } from '../../scripts/play/java-build.js'
import { luanti } from '../../scripts/play/luanti.js'
import { serveGameApi } from '../../src/game-api.js'
import { MeshNode } from '../../src/index.js'

/** Starts a node behind a proxy that loses the first answer to every numbered request, and to every long poll. */
async function startNode(t: Test) {
  const directory = t.testdir()
  const node = await MeshNode.start({
    serverId: 'a',
    clusterId: 'test',
    secret: new Uint8Array(32),
    found: true,
    ephemeral: true,
    ledger: {},
  })
  const tokenFile = join(directory, 'game-api.token')
  let api = await serveGameApi(node, { port: 0, tokenFile })
  const seen = new Set<string>()
  const proxy = createServer(async (request, response) => {
    const body = await buffer(request)
    const id = `${request.url} ${body}`
    const isLost = /"sequence"|cursor=/.test(id) && !seen.has(id)
    seen.add(id)
    forward(api.url + request.url, { method: request.method, headers: request.headers }, (answer) => {
      if (isLost) answer.resume().on('end', () => response.destroy())
      else answer.pipe(response.writeHead(answer.statusCode!, answer.headers))
    })
      .on('error', () => response.destroy())
      .end(body)
  })
  await once(proxy.listen(0, '127.0.0.1'), 'listening')
  t.teardown(async () => {
    proxy.close().closeAllConnections()
    await node.stop()
  })
  return {
    node,
    directory,
    tokenFile,
    async changeToken() {
      await api.close()
      await rm(tokenFile)
      api = await serveGameApi(node, { port: 0, tokenFile })
    },
    url: `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`,
  }
}

/** Returns what needs an installed program, or skips the test. */
function ifInstalled<Value>(t: Test, make: () => Value): Value | undefined {
  try {
    return make()
  } catch (error) {
    const { message } = error as Error
    if (!message.includes('is not installed')) throw error
    t.pass('skipped', { skip: `service missing: ${message}` })
    return undefined
  }
}

async function linesOf(
  [command, ...args]: readonly string[],
  onLine = (_line: string) => {},
): Promise<string[]> {
  const options = { timeout: 240_000, env: { ...process.env, no_proxy: '127.0.0.1' } }
  const running = promisify(execFile)(command!, args, options)
  createInterface(running.child.stdout!).on('line', onLine)
  return (await running).stdout.trim().split('\n')
}

t.test('the Java client', async (t) => {
  const { directory, tokenFile, url } = await startNode(t)
  const classPath = ifInstalled(t, () => buildJava(directory, ['example', 'test', 'bench']))
  if (!classPath) return
  const lines = await linesOf(['java', '-cp', classPath, 'ClientTest', url, tokenFile])
  for (const line of lines) t.ok(line.startsWith('ok '), line)
  t.match(lines.at(-1), /restarted client/)
})

t.test('the Luanti mod', async (t) => {
  const { changeToken, directory, node, url } = await startNode(t)
  const game = ifInstalled(t, () => luanti('test'))
  if (!game) return
  await node.storages.create({ id: 'vault', capacity: { items: 51 } }, { timeoutMs: 60_000 })
  const vault = node.storage('vault')
  vault.deposit('minecraft:diamond', 1)
  for (let number = 1; number <= 40; number++) {
    const description = `No. ${number}];`
    vault.deposit({ id: 'silo_mesh_test:ticket', components: { description, meta: { description } } }, 1)
  }
  const own = node.storage('vault:sam')
  own.deposit('former:ticket', 5)
  const scope = { world: 'luanti(3,1,1)' }
  const account = 'return {x = {item = {id = "silo_mesh_test:ticket"}, count = 3}}'
  await writeFile(
    join(directory, 'former.lua'),
    `return { mark = "${node.checkpoints.begin(scope).mark}", account = '${account}' }`,
  )
  vault.deposit('silo_mesh_test:ticket', 3, { scope })
  const lines = await linesOf(await game.install({ directory, url }, true), (line) => {
    if (line.includes('"new token"')) void changeToken().then(() => own.deposit('former:ticket', 5))
  })
  t.match(lines.at(-1), /a chest refills/, lines.join(' '))
  t.same([own.quantity('silo_mesh_test:ticket'), own.quantity('former:ticket')], [99n, 0n])
  t.equal(vault.quantity('silo_mesh_test:ticket'), 11n)
  t.equal(vault.quantity('minecraft:diamond'), 1n)
})
