import { scopeKeys } from '../../durable/checkpoints/scope.js'
import { subtractQuantities } from '../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Want } from './core/rationing/machines.js'
import type { Settlement } from './core/settlement.js'
import type { OperationOptions } from './withdraw-options.js'

export interface RationerPorts {
  /** The present core, which is replaced when the server takes a new incarnation. */
  readonly settlement: () => Settlement
  readonly nowMs: () => number
}

/**
 * One machine's way to the rationing of a partition. It asks for its `allowance`, withdraws at most that as any caller does, and
 * reports what it `took`.
 */
export class Rationer {
  constructor(
    private readonly ports: RationerPorts,
    private readonly machine: string,
    private readonly spender: string | undefined,
  ) {}

  /**
   * How many the machine may take now. If that is too few and the item is not `isDealt`, the caller fetches rights as any other does.
   * The policy can only lower the result, so no mistake in it lets a container fill with unbacked items (invariant W24).
   */
  allowance(entry: EntryRow, amount: Quantity, takes: Want['takes'], floor?: number): Quantity {
    const { machine, ports, spender } = this
    const settlement = ports.settlement()
    const rights = subtractQuantities(
      settlement.spendable(entry, spender),
      settlement.claimed(entry, 'calls'),
    )
    const held = notNegative(lesser(amount, lesser(rights, settlement.entries.total(entry))))
    const want = { machine, amount: Number(amount), takes, spender, floor }
    const allowed = settlement.rationing.allow(entry, want, Number(held), ports.nowMs())
    return allowed < Number(held) ? Math.max(0, Math.floor(allowed)) : held
  }

  /** Whether each machine's part of the item comes by itself and waits for it, so that asking often gains nothing. */
  isDealt(entry: EntryRow): boolean {
    return this.ports.settlement().rationing.isDealt(entry, this.ports.nowMs())
  }

  took(entry: EntryRow, amount: Quantity): void {
    this.ports.settlement().rationing.took(entry, this.machine, Number(amount), this.ports.nowMs())
  }
}

/** The key of a machine that a game has named. Two saves may each have a machine of that name. */
export function namedMachine(name: string, scope: OperationOptions['scope']): string {
  return `named ${scope === undefined ? '' : scopeKeys(scope)[0]}\n${name}`
}

/** The key of a container transfer, or of a transfer between anchors. It outlasts an update of the transfer. */
export function transferMachine(kind: 'container' | 'anchors', id: string): string {
  return `${kind} ${id}`
}
