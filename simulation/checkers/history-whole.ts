import { overlaps } from '../../src/history/core/server-history.js'
import type { MeshLedger } from '../../src/history/mesh-ledger.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Run } from '../run/run.js'
import { HONEST_AMOUNT, LOOT } from './reversed-once.js'

export const THEFT_AMOUNT = 7n

/** A deposit of the cheater. An honest one in the same write shows whether the mesh has it, and each has its own storage. */
export interface Theft {
  readonly storage: string
  readonly serverId: string
  readonly timeMs: number
  /** Set once its server has left without a crash since, while a keeper was there. */
  mustBeKept: boolean
}

/** No search shows a line twice (G4). Returns the storages that have a line. */
export function checkShownOnce(run: Run, { entries }: MeshLedger): Set<string> {
  const shown = new Set<string>()
  for (const entry of entries) {
    if (entry.type === 'gap') continue
    run.checked('G4')
    if (shown.has(entry.storage))
      run.fail('G4', `a search shows the line of ${entry.storage} twice`, undefined)
    shown.add(entry.storage)
  }
  return shown
}

/** In a calm mesh, each line has its write, and each write has its line unless the answer names the loss (G4). */
export function checkHistoryWhole(
  run: Run,
  node: MeshNode,
  thefts: readonly Theft[],
  found: MeshLedger,
): Set<string> {
  const shown = checkShownOnce(run, found)
  for (const { mustBeKept, serverId, storage, timeMs } of thefts) {
    const isHeld = node.storage(storage).visible(LOOT) > 0n
    const fail = (what: string) => run.fail('G4', `the line of ${storage} on ${serverId} ${what}`, undefined)
    if (shown.has(storage) && !isHeld) fail('has outlived its write')
    if (shown.has(storage) || !isHeld) continue
    const { missing = [] } = found.servers.find((source) => source.serverId === serverId) ?? {}
    const isInGap = found.entries.some(
      (entry) => entry.type === 'gap' && entry.serverId === serverId && entry.timeMs >= timeMs,
    )
    if (mustBeKept) fail('has left with its server')
    else if (
      !isInGap &&
      !missing.some((period) => overlaps(period, { sinceMs: timeMs, untilMs: timeMs + 1 }))
    )
      fail('is missing, and the answer does not say so')
  }
  return shown
}

/** Rollbacks reverse no theft twice, whether they find it in a ledger or in a copy, and those that are `due` once (G5). */
export function checkTheftsReversed(
  run: Run,
  node: MeshNode,
  thefts: readonly Theft[],
  due: ReadonlySet<string>,
): void {
  for (const { storage } of thefts) {
    const quantity = node.storage(storage).visible(LOOT)
    const isUntouched = quantity === 0n || quantity === HONEST_AMOUNT + THEFT_AMOUNT
    run.checked('G5')
    if (quantity !== HONEST_AMOUNT && (due.has(storage) || !isUntouched))
      run.fail(
        'G5',
        `rollbacks have left ${quantity} of ${HONEST_AMOUNT} honest items in ${storage}`,
        undefined,
      )
  }
}
