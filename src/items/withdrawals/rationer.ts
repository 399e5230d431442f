import { scopeKeys } from '../../durable/checkpoints/scope.js'
import { subtractQuantities } from '../../state/model/quantity.js'
import { lesser, notNegative, type Quantity } from '../../state/model/rights.js'
import type { EntryRow } from '../../state/model/rows.js'
import type { Want } from './core/rationing/machine.js'
import type { Settlement } from './core/settlement.js'
import type { OperationOptions } from './withdraw-options.js'

const NAMED = 'named '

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
    const held = lesser(amount, this.held(entry))
    const isNamedByGame = machine.startsWith(NAMED)
    const want = { machine, isNamedByGame, amount: Number(amount), takes, spender, floor }
    const allowed = ports.settlement().rationing.allow(entry, want, Number(held), ports.nowMs())
    return allowed < Number(held) ? Math.max(0, Math.floor(allowed)) : held
  }

  /** Whether the machine's part of the item comes by itself and waits for it, so that asking often gains nothing. */
  isDealt(entry: EntryRow): boolean {
    const { rationing } = this.ports.settlement()
    const nowMs = this.ports.nowMs()
    if (!rationing.isDealt(entry, nowMs)) return false
    const borrowable = rationing.borrowable(entry, this.machine, nowMs)
    return borrowable === 0 || this.held(entry) >= borrowable
  }

  took(entry: EntryRow, amount: Quantity): void {
    this.ports.settlement().rationing.took(entry, this.machine, Number(amount), this.ports.nowMs())
  }

  private held(entry: EntryRow): Quantity {
    const settlement = this.ports.settlement()
    const rights = subtractQuantities(
      settlement.spendable(entry, this.spender),
      settlement.claimed(entry, 'calls'),
    )
    return notNegative(lesser(rights, settlement.entries.total(entry)))
  }
}

/** The key of a machine that a game has named. Two saves may each have a machine of that name. */
export function namedMachine(name: string, scope: OperationOptions['scope']): string {
  return `${NAMED}${scope === undefined ? '' : scopeKeys(scope)[0]}\n${name}`
}

/** The key of a container transfer, or of a transfer between anchors. It outlasts an update of the transfer. */
export function transferMachine(kind: 'container' | 'anchors', id: string): string {
  return `${kind} ${id}`
}
