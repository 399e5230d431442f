import { RequestRunner } from '../../src/game-api/request-runner.js'
import { createServices } from '../../src/game-api/serve.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { TestMesh } from '../../src/testing/test-mesh.js'

export type Json = ReturnType<typeof JSON.parse>

/** Sends requests to a node in virtual time, without HTTP. */
export function gameOf(mesh: TestMesh, node: MeshNode) {
  const runner = new RequestRunner(createServices(node))
  const begin = async (request: object) =>
    JSON.parse(await runner.answer(Buffer.from(JSON.stringify(request)), request)).results as Json[]
  const send = (request: object) => mesh.passUntil(begin(request))
  /** Sends one operation under the next number. */
  const call = async (operation: object): Promise<Json> => {
    const sequence = (await runner.lastSequence('game')) + 1
    return (await send({ client: 'game', sequence, operations: [operation] }))[0]
  }
  return { runner, begin, send, call }
}

export const move = (op: string, item: string, amount: number, more = {}) => ({
  op,
  storage: 'vault',
  item,
  amount,
  ...more,
})
