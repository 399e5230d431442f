import type { Test } from 'tap'
import type { Anchor, MeshNode, Transfer } from '../../src/index.js'
import { nonEmpty } from '../non-empty.js'
import { until } from '../until.js'
import type { Build } from './releases.js'
import { anchorAt, PATIENT } from './servers.js'

interface Stock {
  readonly storage: string
  readonly world?: string
  readonly item: string
  readonly quantity: bigint
}

/** What a release has written. The quantities are the test's own sums, not what that release reported. */
export interface Contents {
  readonly stocks: readonly Stock[]
  readonly anchors: readonly Anchor[]
  readonly transfer: Transfer
  readonly fencingToken: bigint
}

const DIAMOND = 'minecraft:diamond'
const MOTD = Uint8Array.of(0, 255, 128)
const LARGE_BOOK = `minecraft:written_book{pages:["${'é世 ink '.repeat(2_000)}"]}`

/** The first release has these methods directly on the node. */
export function ungrouped(node: MeshNode) {
  return node as unknown as {
    executeAtomic: MeshNode['locks']['executeAtomic']
    ledger: MeshNode['ledger']['entries']
    setState: MeshNode['state']['set']
  }
}

function open(node: MeshNode, { storage, world }: Stock) {
  return node.storage(storage, world === undefined ? {} : { world })
}

/** Writes something of every kind through two servers of a release, and waits until both have all of it. */
export async function writeContents(release: Build, lobby: MeshNode, mine: MeshNode): Promise<Contents> {
  const isUngrouped = release.name === '0.1.0-ungrouped'
  const stocks: Stock[] = [
    { storage: 'vault', item: 'minecraft:cobblestone', quantity: 2n ** 200n + 1n },
    { storage: 'vault', item: 'minecraft:bow{damage:5,name:"é\\"x",speed:2.0}', quantity: 2n },
    { storage: 'chest', world: 'nether', item: 'minecraft:gold_ore', quantity: 8n },
    ...(isUngrouped ? [] : [{ storage: '世界', item: LARGE_BOOK, quantity: 3n }]),
    ...Array.from({ length: 100 }, (_, kind) => ({
      storage: 'warehouse',
      item: `mod:item_${kind}`,
      quantity: BigInt(kind + 1),
    })),
  ]
  for (const [at, stock] of stocks.entries())
    open(at % 2 ? lobby : mine, stock).deposit(stock.item, stock.quantity)

  lobby.storage('vault').deposit(DIAMOND, 100, { operationId: 'buy-1', by: 'alex' })
  await until(() => mine.storage('vault').quantity(DIAMOND), { is: 100n, what: 'the diamonds arrive' })
  await mine.storage('vault').withdraw(DIAMOND, 30, { mode: 'backed', ...PATIENT })
  stocks.push({ storage: 'vault', item: DIAMOND, quantity: 70n })

  const anchors = [await anchorAt(lobby, 'quarry', 1), await anchorAt(mine, 'bank', 2)]
  const link = { from: anchors[0]!.id, to: anchors[1]!.id, items: ['minecraft:*_ore'], rate: 1_000 }
  const transfer = await mine.transfers.create(link, PATIENT)
  lobby.storage('quarry').deposit('minecraft:iron_ore', 40)
  stocks.push({ storage: 'bank', item: 'minecraft:iron_ore', quantity: 40n })

  const locks = isUngrouped ? ungrouped(mine) : mine.locks
  const fencingToken = await locks.executeAtomic('auction', (lock) => lock.fencingToken, PATIENT)
  if (isUngrouped) ungrouped(mine).setState('motd', MOTD)
  else mine.state.set('motd', MOTD)

  await until(() => [lobby, mine].every((node) => holds(node, stocks)), {
    what: 'both servers have all items',
  })
  await Promise.all([lobby, mine].map((node) => node.flush('STRONG', PATIENT)))
  return { stocks, anchors, transfer, fencingToken }
}

export function holds(node: MeshNode, stocks: readonly Stock[]): boolean {
  return stocks.every((stock) => open(node, stock).quantity(stock.item) === stock.quantity)
}

/** Checks that one of today's servers has all quantities, the shared state and the strong keys. */
export async function checkContents(t: Test, node: MeshNode, contents: Contents): Promise<void> {
  const { anchors, stocks, transfer } = contents
  const quantities = stocks.map((stock) => open(node, stock).quantity(stock.item))
  t.strictSame(
    quantities,
    stocks.map(({ quantity }) => quantity),
    'quantities',
  )
  t.same([...(node.state.get('motd') ?? [])], [...MOTD], 'shared state')
  await until(() => node.transfers.get(transfer.id), { what: 'the strong keys are read' })
  for (const anchor of nonEmpty(anchors)) t.has(await node.anchors.get(anchor.id), anchor, 'anchor')
  t.has(await node.transfers.get(transfer.id), transfer, 'transfer')
}

/** Checks that a server lists exactly these items, each with its whole text. */
export async function checkListing(t: Test, node: MeshNode, { stocks }: Contents): Promise<void> {
  const rows = () =>
    node.storageIds().flatMap(({ id, world }) => [...node.storage(id, world ? { world } : {}).items()])
  const texts = (items: readonly { item: string }[]) => items.map(({ item }) => node.item(item).text).sort()
  await until(() => rows().length >= stocks.length, { what: 'all items are listed' })
  t.same(texts(rows()), texts(stocks), 'the listed items')
}

/** Checks that a mesh goes on from these contents. `lobby` made the deposit that is retried, and `taker` is today's. */
export async function checkGoesOn(
  t: Test,
  lobby: MeshNode,
  taker: MeshNode,
  contents: Contents,
): Promise<void> {
  await lobby.storage('vault').deposit(DIAMOND, 100, { operationId: 'buy-1', by: 'alex' }).durable
  t.equal(lobby.storage('vault').quantity(DIAMOND), 70n, 'an operation id is remembered')
  const token = await taker.locks.executeAtomic('auction', (lock) => lock.fencingToken, PATIENT)
  t.ok(token > contents.fencingToken, 'the fencing token has grown')
  lobby.storage('quarry').deposit('minecraft:gold_ore', 9)
  await until(() => taker.storage('bank').quantity('minecraft:gold_ore'), {
    is: 9n,
    what: 'the transfer runs',
  })
  const backed = { mode: 'backed', ...PATIENT } as const
  const taken = await Promise.all(
    contents.stocks.map((stock) => open(taker, stock).withdraw(stock.item, stock.quantity, backed)),
  )
  t.ok(
    nonEmpty(taken).every(({ kind }) => kind === 'backed'),
    'no right is lost',
  )
  t.equal((await taker.audit.mesh(PATIENT)).outcome, 'balanced')
}
