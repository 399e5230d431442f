import type { DuplicateOperation } from '../../src/items/retries/duplicate-operation.js'
import type { MeshNode } from '../../src/node/mesh-node.js'

/** The storage into which the workload `retries` deposits. */
export const ORDERS = 'orders'

/** A deposit of an item of its own, which is attempted at several servers under one operation id. */
export interface Order {
  readonly id: string
  readonly item: string
  readonly kind: 'deposit' | 'insert' | 'batch'
  readonly amount: bigint
  /** Whether any attempt was reported as durable. */
  isAcknowledged: boolean
  /** Bounds on how many of the items players have taken. */
  readonly spent: { least: bigint; most: bigint }
}

/**
 * Checks that each order has taken effect once, or is reported by every server with attempts that explain the
 * quantity (W19). Returns the first fault, which may still go away while the mesh settles.
 */
export function faultInOrders(orders: readonly Order[], nodes: readonly MeshNode[]): string | undefined {
  let agreed: string | undefined
  for (const node of nodes) {
    const { serverId } = node.identity
    const reported = new Map(node.duplicates.list().map((duplicate) => [duplicate.operationId, duplicate]))
    const quantities = orders.map(({ item }) => node.storage(ORDERS).visible(item))
    for (const [position, order] of orders.entries()) {
      const fault = faultIn(order, quantities[position]!, reported.get(order.id))
      if (fault) return `on ${serverId}, ${order.id} (${order.kind} of ${order.amount}) ${fault}`
    }
    const view = `${quantities.join()} ${JSON.stringify(orders.map(({ id }) => reported.get(id)))}`
    agreed ??= view
    if (view !== agreed) return `${serverId} has other quantities or reports than the first server`
  }
  return undefined
}

function faultIn(order: Order, quantity: bigint, report: DuplicateOperation | undefined): string | undefined {
  const { amount, isAcknowledged, kind, spent } = order
  if (report?.state === 'reversing') return 'is still being reversed'
  if (report && kind !== 'batch' && spent.most === 0n)
    return 'was not taken back, although all its items were there'
  if (report && kind === 'batch' && report.attempts.some(({ takenBack }) => takenBack > 0n))
    return 'was reversed'
  const most = report ? report.attempts.reduce((sum, { takenBack }) => sum + amount - takenBack, 0n) : amount
  const least = report || isAcknowledged ? most : 0n
  if (quantity + spent.least <= most && quantity + spent.most >= least) return undefined
  return `left ${quantity} after ${spent.least} to ${spent.most} were taken, but accounts for ${most}`
}
