import type { ReplicaId } from '../../src/base/model/identity.js'
import { isUpTo } from '../../src/state/model/fold.js'
import type { Mesh } from './mesh.js'
import type { Server } from './server.js'

/** docs/internals/explorer.md says what each means. */
export type Check =
  | 'doubled'
  | 'miscounted'
  | 'minted'
  | 'unequal'
  | 'wrong-total'
  | 'locked'
  | 'undecided'
  | 'stuck'
  | 'thrown'

export class Failure extends Error {
  constructor(
    readonly check: Check,
    message: string,
  ) {
    super(message)
  }
}

/**
 * It returns if the failure has an excuse, so that the other checks still run. A wrong count gives its `surplus`, which may be negative.
 * Grants that were never made also give their `writer`.
 */
export type Fail = (check: Check, message: string, surplus?: number, writer?: ReplicaId) => void

/** Checks what must hold after every step (invariant W23). */
export function checkStep(mesh: Mesh, changed: Server | undefined, fail: Fail): void {
  const { stock } = mesh.books
  const spendable = spendableIn(mesh)
  if (spendable > stock) fail('doubled', `${spendable} can be spent, and ${stock} exist`, spendable - stock)
  if (changed?.journal.isIdle) checkCells(mesh, changed, fail)
}

function checkCells(
  mesh: Mesh,
  { entry, name, partition, quantity, replica, rights }: Server,
  fail: Fail,
): void {
  if (entry === undefined) return
  const { books, circumstances } = mesh
  const { folds, ownReplica, table } = partition
  const { own, sum } = folds.books(entry)
  if (own !== rights || sum !== quantity)
    fail('miscounted', `${replica} counts ${rights} of ${quantity}, and its cells say ${own} of ${sum}`)
  const row = table.findCell(entry, ownReplica.index)
  if (row < 0) return
  const written = table.counters.grants(row).reduce((all, [, amount]) => all + Math.max(0, Number(amount)), 0)
  if (written === 0) return
  // A server also grants rights to a former replica that is in debt. After a retirement, such a grant may name the heir instead.
  const mayBeRedirected = circumstances.tookPartInRetirement(name)
  const namesFormer = table.counters.receivers(row).some((receiver) => isUpTo(receiver, replica))
  const covered = namesFormer || mayBeRedirected ? coverableDebt(mesh, name) : 0
  const made = books.sum('grant', books.upTo(replica, ownReplica.known)) + covered
  if (written > made)
    fail('minted', `${replica} has written grants of ${written}, and made ${made}`, written - made, replica)
}

/**
 * The most that a server may have paid to its former replicas. A replica is in debt if it has spent rights that it never had, or
 * has since lost. All of that is covered if there are provisional withdrawals to settle, and otherwise only what a claim pays for.
 */
function coverableDebt({ books, circumstances }: Mesh, name: string): number {
  const overdrawn = books.sum('overdraw', books.seen)
  if (overdrawn === 0) return books.paidFromClaims
  const voidedClaims = books.claims
    .filter(({ by }) => circumstances.hasRivalHeir && circumstances.mayAnswerFor(name, by))
    .reduce((sum, { amount }) => sum + amount, 0)
  return overdrawn + books.lostLoans + books.returnedClaims + voidedClaims
}

/** Checks a mesh that has healed. */
export function checkAtRest(mesh: Mesh, fail: Fail): void {
  const { books, held } = mesh
  const all = [...mesh.running.values()]
  const { quantity } = all[0]!
  if (all.some(({ records }) => records.open.size > 0)) fail('stuck', 'a retirement never ends')
  if (all.some((server) => server.quantity !== quantity)) fail('unequal', 'the quantities differ')
  if (spendableIn(mesh) < quantity) fail('locked', `some of ${quantity} cannot be spent`)
  if (books.hasLostSeenMoves) return
  // Items that were handed out twice have failed as 'doubled'. Their debt rightly holds up compensations (W4).
  const maySettle = books.stock >= 0
  if (
    maySettle &&
    all.some(({ entry, settlement }) => entry !== undefined && settlement.index.hasUndecided(entry))
  )
    fail('undecided', 'a provisional withdrawal is never settled')
  // If a hole has just excused them, the open withdrawals are still missing from the quantity, by exactly their amounts.
  const open = maySettle ? undecidedOn(all[0]!) : 0
  const count = books.sum('deposit', held) - books.sum('withdraw', held) - open
  if (quantity !== count)
    fail('wrong-total', `the quantity is ${quantity}, and the moves add up to ${count}`, quantity - count)
}

function undecidedOn({ entry, settlement }: Server): number {
  const withdrawals = entry === undefined ? [] : settlement.index.undecided(entry)
  return withdrawals.reduce((sum, { amount }) => sum + Number(amount), 0)
}

function spendableIn({ running }: Mesh): number {
  let sum = 0
  for (const server of running.values()) sum += server.spendable
  return sum
}
