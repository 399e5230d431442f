import type { Test } from 'tap'
import { adminAccess } from '../../src/node/access/admin.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { gameOf, type Json, move } from './virtual-game.js'

export interface Save {
  readonly held: number
  readonly mark?: string
  readonly position?: number
  readonly number?: string
  readonly closed?: boolean
}

export const scope = { player: 'bob' }
export const LIMIT = { timeoutMs: 5_000 }

/** Three servers, and the steps of a game that follows the manual. */
export async function network(t: Test, options = {}) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const [a, b, c] = [await mesh.start('a'), await mesh.start('b'), await mesh.start('c')]
  await mesh.pass(5_000)
  const call = (node: MeshNode, operation: object) => gameOf(mesh, node).call(operation)

  /** The polls of the games that are running, which they send while a login is pending. */
  const running = new Map<MeshNode, () => Promise<Json>>()

  async function open(node: MeshNode, { held, ...stamp }: Save, more = {}): Promise<Json> {
    for (let counted = {}; ; await mesh.pass(20)) {
      const result = await call(node, { op: 'saves.open', scope, ...stamp, ...counted, ...options, ...more })
      if (!result.pending) return result
      for (const poll of running.values()) await poll()
      if (result.count) counted = { held: result.count.map(({ key }: Json) => ({ key, amount: held })) }
    }
  }
  async function confirm(node: MeshNode, save: Save): Promise<Save> {
    const { closed = false, mark, position } = save
    await call(node, { op: 'saves.confirm', session: mark, position, closed })
    return save
  }
  /** Leaves the first save unconfirmed. */
  async function load(node: MeshNode, save: Save): Promise<Save> {
    const { corrections, error, mark, number, position } = await open(node, save)
    if (error) throw new Error(error.message)
    const held = corrections.reduce((sum: number, { amount }: Json) => sum + Number(amount), save.held)
    return { held, mark, position, number }
  }
  async function moved(node: MeshNode, save: Save, op: 'insert' | 'take', wanted = 64): Promise<Save> {
    const { amount, position } = await call(
      node,
      move(op, 'gem', wanted, { session: save.mark, by: 'player:bob' }),
    )
    return { ...save, position, held: save.held + Number(amount) * (op === 'take' ? 1 : -1) }
  }
  const login = async (node: MeshNode, save: Save) => confirm(node, await load(node, save))
  const saved = async (node: MeshNode, save: Save, op: 'insert' | 'take', wanted = 64) =>
    confirm(node, await moved(node, save, op, wanted))
  const logout = (node: MeshNode, save: Save) => confirm(node, { ...save, closed: true })
  /** Starts a game under a new instance. It polls its node until `freeze` is called, and again after `thaw`. */
  async function startGame(node: MeshNode, instance = 'first') {
    await mesh.passUntil(gameOf(mesh, node).runner.claim('game', instance))
    const thaw = async (current = node, open: readonly string[] = []) => {
      const poll = () => call(current, { op: 'saves.attend', holder: { client: 'game', instance }, open })
      running.set(node, poll)
      await poll()
    }
    await thaw()
    return { thaw, freeze: () => running.delete(node) }
  }
  const stock = () => mesh.pass(2_000).then(() => Number(c.storage('vault').quantity('gem')))
  const findings = async (node: MeshNode) => {
    const access = adminAccess(node)
    const monitor = access.startMonitor()
    const { health } = await mesh.passUntil(access.judgeMesh(monitor)).finally(() => monitor.stop())
    return JSON.stringify(health.findings)
  }
  /** Leaves a gap in the ledger of a server, and returns its new node. */
  async function withoutLedgerForAWhile(id: 'a' | 'b' | 'c'): Promise<MeshNode> {
    const first = { a, b, c }[id]
    first.storage('shed').deposit('ore', 1)
    await mesh.passUntil(first.stop())
    const second = await mesh.start(id, { ledger: false })
    await mesh.passUntil(second.stop())
    const third = await mesh.start(id)
    await mesh.pass(60_000)
    return third
  }
  return {
    withoutLedgerForAWhile,
    mesh,
    a,
    b,
    c,
    call,
    confirm,
    open,
    load,
    login,
    moved,
    saved,
    logout,
    startGame,
    stock,
    findings,
  }
}
