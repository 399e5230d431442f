import type { Test } from 'tap'
import { nodeHandlers } from '../../src/admin/handlers.js'
import { routes } from '../../src/admin/routes.js'
import { serveControl } from '../../src/admin/server.js'
import { type AdminServer, type LentSaves, serveAdmin } from '../../src/admin.js'
import { silentLogger } from '../../src/base/model/logger.js'
import type { MeshNode, MeshNodeOptions } from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import { LoopbackMesh, RAFT } from '../node/loopback-mesh.js'
import { until } from '../until.js'
import { type Ran, type RunOptions, silo } from './harness.js'

/** An embedded node that operators can reach. */
export interface Served {
  readonly node: MeshNode
  readonly admin: AdminServer
  readonly dataDir: string
  run(words: readonly string[], options?: RunOptions): Promise<Ran>
  // biome-ignore lint/suspicious/noExplicitAny: tests look into the answers freely
  json(words: readonly string[]): Promise<any>
}

export async function serve(node: MeshNode, saves?: LentSaves): Promise<Served> {
  const dataDir = coreOf(node).config.dataDir!
  const admin = await serveAdmin(node, { http: '127.0.0.1:0', saves })
  const run: Served['run'] = (words, options) => silo([...words, '--data-dir', dataDir], options)
  const json: Served['json'] = async (words) => {
    const { stderr, stdout } = await run([...words, '--json'])
    if (stdout === '') throw new Error(`${words.join(' ')}: ${stderr}`)
    return JSON.parse(stdout)
  }
  return { node, admin, dataDir, run, json }
}

export async function servedAlone(t: Test, options: Partial<MeshNodeOptions> = {}): Promise<Served> {
  const node = await new LoopbackMesh(t).start('a', { found: true, raft: RAFT, ledger: {}, ...options })
  await until(() => node.raft.view()?.role, { is: 'leader' })
  return serve(node)
}

/** Three voters with ledgers. `options` gives further options for each name. */
export async function servedThree(
  t: Test,
  options: (name: string) => Partial<MeshNodeOptions> = () => ({}),
): Promise<{ a: Served; b: Served; c: Served; mesh: LoopbackMesh }> {
  const mesh = new LoopbackMesh(t)
  const of = (name: string) => ({ raft: { ...RAFT, electionMs: 600 }, ledger: {}, ...options(name) })
  const { a, b, c } = await mesh.linked({ a: { found: true, ...of('a') }, b: of('b'), c: of('c') })
  await until(() =>
    [a, b, c].every((node) => node.raft.view()?.peers.filter(({ voter }) => voter).length === 3),
  )
  return { a: await serve(a), b: await serve(b), c: await serve(c), mesh }
}

/** Every item of a node, as sorted lines. */
export function contentsOf(node: MeshNode): string[] {
  return node
    .storageIds()
    .flatMap(({ id, world }) =>
      [...node.storage(id, world === undefined ? {} : { world }).items()].map(({ item, quantity }) =>
        JSON.stringify([id, world, node.item(item).text, `${quantity}`]),
      ),
    )
    .sort()
}

/** Lets a node answer the control socket of a directory. */
export function controlOf(node: MeshNode, dataDir: string) {
  const environment = createRealEnvironment()
  const handlers = nodeHandlers(node, environment)
  return serveControl(dataDir, { routes, handlers, logger: silentLogger, scheduler: environment.scheduler })
}
