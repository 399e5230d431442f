import type { LentSaves } from '../../src/desk/lent-saves.js'
import { serversAwaitedBy } from '../../src/desk/stored-player.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import { ORE } from '../run/dealers.js'
import type { Run } from '../run/run.js'

const stalledServers = new WeakMap<Run, ReadonlySet<string>>()

/**
 * A dealer's items move only in deals and through storages, so a restore that leaves both in place must change nothing (G6). This plans
 * one to a recent save and one to the oldest. The player's save must be closed.
 */
export async function requireNothingToRestore(
  run: Run,
  node: MeshNode,
  saves: LentSaves,
  player: string,
): Promise<void> {
  const earlier = await saves.store!.earlier(player)
  const restorable = earlier.filter(({ state }) => serversAwaitedBy(state, `player:${player}`).length === 0)
  for (const { id } of new Set([...restorable.slice(1, 2), ...restorable.slice(-1)])) {
    const { changes, deals, uncovered } = await node.players.planRestore(player, {
      to: id,
      saves,
    })
    if (deals.length > 0) run.checked('G6')
    // A crash may lose the line of a move that ends as a correction, but not that of a stored deal (G8). Ore leaves a player only in deals.
    const hasOnlyCrashed = uncovered.every(
      (doubt) => doubt.endsWith('has a gap (crash)') && !hasStalled(run, doubt),
    )
    const wrong = changes.find(({ item }) => uncovered.length === 0 || (item === ORE && hasOnlyCrashed))
    if (wrong)
      run.fail(
        'G6',
        `a restore to ${id} would give ${player} ${wrong.amount} ${wrong.item}, and warns that ${uncovered[0] ?? 'nothing is missing'}`,
        undefined,
      )
  }
}

/** Notes the servers whose saves have gone ahead of a failed or stalled ledger, as G8 allows. */
export function watchLedgerStalls(run: Run): void {
  const servers = new Set<string>()
  stalledServers.set(run, servers)
  run.probes.on('ledgerStalled', (_, server) => void servers.add(run.serverId(server)))
}

/** The gap of such a server may also hide a stored deal. */
function hasStalled(run: Run, doubt: string): boolean {
  return [...(stalledServers.get(run) ?? [])].some((server) => doubt.includes(`server ${server} `))
}
