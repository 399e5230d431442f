import type { Test } from 'tap'
import type { LedgerEntry, RestoreOptions } from '../../src/index.js'
import type { LoggedIn } from '../../src/server.js'
import { TestMesh } from '../../src/testing.js'

export const COIN = 'game:coin'
type Bag = Record<string, number>
type Party = LoggedIn<Bag>

export function move(from: Party, to: Party, amount: number, item = COIN): void {
  from.state[item] = (from.state[item] ?? 0) - amount
  to.state[item] = (to.state[item] ?? 0) + amount
}

export function told(entries: readonly LedgerEntry[]): string[] {
  return entries.flatMap((line) =>
    line.type === 'gap'
      ? []
      : `${line.by} ${line.outcome} ${line.type === 'deposit' ? '+' : '-'}${line.amount} ${line.partners?.join() ?? line.storage}`,
  )
}

/** Ann, who has an earlier save with 1,000 coins, meets Bob at an empty chest. */
export async function dealers(t: Test) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const until = <Value>(promise: Promise<Value>) => mesh.passUntil(promise, { timeoutMs: 120_000 })
  const described = {
    create: (id: string): Bag => ({ [COIN]: id === 'ann' ? 1_000 : 0 }),
    inventory: (bag: Bag) => bag,
  }
  const start = () => mesh.startServer('zone', { player: described, chunk: described })
  const server = await start()
  const { node, saves } = server
  await until((await until(server.logIn('ann'))).session.close())
  await mesh.pass(1_000)
  const to = (await until(server.players.earlier('ann')))[0]!.id
  const [ann, bob, chest] = await until(
    Promise.all([server.logIn('ann'), server.logIn('bob'), server.loadChunk('chest')]),
  )
  return {
    mesh,
    until,
    start,
    server,
    node,
    ann,
    bob,
    chest,
    give: (from: Party, receiver: Party, amount: number, item = COIN) =>
      server.together([from.session, receiver.session], () => move(from, receiver, amount, item)),
    async lines(by = 'player:ann') {
      return told((await until(node.ledger.search({ by, deals: true }))).entries)
    },
    async restore(options: Partial<RestoreOptions> = {}) {
      await until(ann.session.close())
      return until(node.players.restore('ann', { to, saves, ...options }))
    },
  }
}
