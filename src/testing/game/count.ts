/** The count at the end of a run: saves, storages and signed debts must equal the stock, the kits and what the game has declared. */

import { SiloMeshError } from '../../base/model/errors.js'
import { countingAccess } from '../../node/access/counting.js'
import type { MeshNode } from '../../node/mesh-node.js'
import { untraced } from '../../platform/async-trace.js'
import { unwrapState } from '../../saves/core/save-envelope.js'
import { withContents } from './boxes.js'
import type { CountedSave, GameHoldings } from './definition.js'
import type { Host, Stage } from './hosts.js'
import { ItemSums } from './item-sums.js'
import type { SaveKind } from './tallies.js'

const KINDS = ['player', 'chunk'] as const
const LOOK_EVERY_MS = 250
const RETRY_MS = 1_000
const MAX_ATTEMPTS = 90
const IN_TRANSIT = '(in transit)'

/** Closes and reconciles every save, and waits until the servers agree. Nothing is promised of a count before that. */
export async function comeToRest(stage: Stage, hosts: readonly Host[]): Promise<void> {
  const { mesh, tallies } = stage
  const servers = hosts.map((host) => host.process.server)
  const { node, saves } = servers[0]!
  const insist = async (work: () => Promise<unknown>) => {
    for (let attempt = 1; ; attempt++) {
      try {
        return await work()
      } catch (error) {
        if (attempt === MAX_ATTEMPTS || !(error instanceof SiloMeshError)) throw error
        await mesh.after(RETRY_MS)
      }
    }
  }
  const reconcile = async (kind: SaveKind, id: string) => {
    if (!tallies.tables[kind].has(id)) return
    const options = { ifOffline: true, signal: new AbortController().signal } as const
    const session = await saves.open!(kind === 'player' ? { player: id } : { world: id }, options)
    while (session.awaitedServers.length > 0 && !session.signal.aborted) await mesh.after(LOOK_EVERY_MS)
    session.signal.throwIfAborted()
    await session.close()
  }
  await insist(async () => {
    // A load that is under way would open its session after all others have been closed.
    while (servers.some((server) => countingAccess(server.node).isLoading())) await mesh.after(LOOK_EVERY_MS)
    // A last save that fails is reconciled below.
    await Promise.allSettled(servers.map((server) => server.node.saves.closeAll()))
    const all = KINDS.flatMap((kind) => [...tallies.tables[kind].keys()].map((id) => reconcile(kind, id)))
    await Promise.allSettled(all)
    await Promise.all(all)
    // A server's own load of a stranded save could otherwise win against a login in the test's `check`.
    for (const server of servers) await countingAccess(server.node).reconcileStranded(RETRY_MS)
    const { entries: transfers } = await node.transfers.list({ limit: 1_000 })
    for (const { enabled, id } of transfers) if (enabled) await node.transfers.update(id, { enabled: false })
  })
  do {
    await mesh.after(LOOK_EVERY_MS)
    await insist(() => Promise.all(servers.map((server) => server.node.flush('STRONG'))))
  } while (storagesOf(hosts) === undefined || !canAllBorrow(servers.map((server) => server.node)))
}

/** A server whose disk was sick is spared for a while, which would refuse a take in the test's `check`. */
function canAllBorrow(nodes: readonly MeshNode[]): boolean {
  return nodes.every((node) =>
    nodes.every((other) => other === node || countingAccess(node).canBorrowFrom(other)),
  )
}

/** What the storages hold, or undefined while two servers disagree or a withdrawal is undecided. */
function storagesOf(hosts: readonly Host[]): Map<string, ItemSums> | undefined {
  const agreed = new Map<string, ItemSums>()
  for (const host of hosts) {
    const { node } = host.process.server
    const seen = new Map<string, ItemSums>()
    for (const { item, place, quantity } of countingAccess(node).holdings()) {
      if (quantity < 0) return undefined
      const id = place ? [place.world ?? [], place.storage].flat().join('/') : IN_TRANSIT
      seen.set(
        id,
        (seen.get(id) ?? new ItemSums()).add(quantity > 0 ? [[node.item(item).text, BigInt(quantity)]] : []),
      )
    }
    for (const [id, items] of seen) {
      if (agreed.has(id) && agreed.get(id)!.describe() !== items.describe()) return undefined
      agreed.set(id, items)
    }
  }
  return agreed
}

/** Adds the problems that the count shows to the story. `saveIds` has the ids that each player's logins have opened. */
export async function count(
  stage: Stage,
  hosts: readonly Host[],
  saveIds: Iterable<ReadonlySet<string>>,
): Promise<void> {
  const { shared, story, tallies, test } = stage
  const { counter, server } = hosts[0]!.process
  // A player who gets a second save, as under another spelling of the name, has no right to a second kit.
  const secondSaves = new Set([...saveIds].flatMap((ids) => [...ids].slice(1)))
  const surplus = new ItemSums()
  const found: string[] = []
  for (const kind of KINDS) {
    const table = tallies.tables[kind]
    for (const save of [...table.saves(), ...table.deleted]) {
      const { id, json, tally } = save
      const { debts, items, overdrawn, uncounted } = counter.inSave(kind, id, json)
      surplus.add(items).add(debts).subtract(tally.made)
      if (kind === 'chunk' || !secondSaves.has(id)) surplus.subtract(tally.kit)
      for (const item of uncounted)
        story.fail('uncountable', `the save of ${id} has an amount of ${item} that is no count`)
      // A negative amount would balance the items that were made out of it.
      if (!overdrawn.isEmpty && !test.allowOverdrafts)
        story.fail('overdrawn', `${id} is overdrawn, with ${overdrawn.describe()}`)
      if (table.deleted.includes(save)) continue
      const declared = tally.made.isEmpty ? '' : `, having declared ${tally.made.describe('+')}`
      if (!items.isEmpty || declared) found.push(`${id} has ${items.describe()}${declared}`)
      for (const [item, amount] of debts) {
        found.push(amount < 0n ? `${id} owes ${-amount} ${item}` : `${id} is owed ${amount} ${item}`)
        if (amount < 0n && test.forbidDebts) story.fail('debt', found.at(-1)!)
      }
    }
  }
  for (const [id, items] of filledStorages(hosts)) {
    surplus.add(items)
    found.push(`storage ${id} has ${items.describe()}`)
  }
  const inTables = counter.declared(test.itemsIn(shared))
  surplus.add(inTables)
  if (!inTables.isEmpty) found.push(`the game's tables have ${inTables.describe()}`)
  for (const stock of [...Object.values(test.stock), stage.sharedStock])
    surplus.subtract(counter.declared(stock))
  for (const [item, amount] of named(stage, hosts, withContents(surplus, counter, test.notItems)))
    story.fail(
      amount > 0n ? 'duplicated' : 'lost',
      amount > 0n ? `${amount} ${item} duplicated` : `${-amount} ${item} lost`,
    )
  story.ending = story.tell(`in the end, ${found.join('; ') || 'nobody has anything'}`).text
  const recount = () => comeToRest(stage, hosts).then(() => holdingsOf(stage, hosts))
  stage.isChecking = true
  try {
    await untraced(() => test.check?.({ ...holdingsOf(stage, hosts), shared, server, recount }))
  } catch (error) {
    story.fail('check', `check threw ${String(error)}`, error)
  } finally {
    stage.isChecking = false
  }
}

function holdingsOf(stage: Stage, hosts: readonly Host[]): GameHoldings {
  const countsOf = (sums: ItemSums) => named(stage, hosts, sums).toCounts()
  const savesOf = (kind: SaveKind) =>
    stage.tallies.tables[kind].saves().map(({ id, json }): [string, CountedSave] => {
      const { debts, items } = hosts[0]!.process.counter.inSave(kind, id, json)
      const { state } = unwrapState(JSON.parse(json), id)
      return [id, { state, items: countsOf(items), debts: countsOf(debts) }]
    })
  return {
    players: Object.fromEntries(savesOf('player')),
    chunks: Object.fromEntries(savesOf('chunk')),
    storages: Object.fromEntries(filledStorages(hosts).map(([id, items]) => [id, countsOf(items)])),
  }
}

function filledStorages(hosts: readonly Host[]): [string, ItemSums][] {
  return [...storagesOf(hosts)!].filter(([, items]) => !items.isEmpty)
}

/** Sums items under the names that `countAs` gives them. */
function named({ test }: Stage, hosts: readonly Host[], sums: ItemSums): ItemSums {
  const { counter } = hosts[0]!.process
  return new ItemSums([...sums].map(([text, amount]) => [test.countAs(counter.prepare(text)), amount]))
}
