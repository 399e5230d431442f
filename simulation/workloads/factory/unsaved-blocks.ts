import { SiloMeshError } from '../../../src/base/model/errors.js'
import type { AttachedContainer } from '../../../src/items/containers/attached-container.js'
import type { Container } from '../../../src/items/containers/container.js'
import type { Storage } from '../../../src/items/storage/storage.js'
import { POOL } from '../../run/for-factory.js'
import { type Block, isFarm, isPulsed, itemOf, placeOf, sizeOf, worldOf } from './blocks.js'
import type { FarmPlan, MachinePlan } from './plan.js'
import type { Shift } from './shift.js'

const TAKE_TIMEOUT_MS = 1_000

interface Hopper {
  held: number
  attached?: AttachedContainer | undefined
}

/** The farms and machines of one process that belong to no session. Every move of theirs goes into the books. */
export class UnsavedBlocks {
  private readonly pool: Storage
  private readonly hoppers = new Map<Block, Hopper>()
  /** The machines that wait for a take. */
  private readonly waiting = new Set<MachinePlan>()

  constructor(
    private readonly shift: Shift,
    private readonly blocks: readonly Block[],
  ) {
    this.pool = shift.node.storage(POOL)
  }

  get isAtRest(): boolean {
    return this.waiting.size === 0 && this.hoppers.size === 0
  }

  tick(): void {
    for (const [block, hopper] of this.hoppers) {
      if (!isPulsed(block)) continue
      hopper.attached?.detach()
      hopper.attached = undefined
    }
    for (const block of this.blocks)
      if (this.shift.isDue(block)) this.shift.attempt(`run ${block.name}`, () => this.operate(block))
  }

  close(): void {
    for (const { attached } of this.hoppers.values()) attached?.detach()
    this.hoppers.clear()
  }

  private async operate(block: Block): Promise<void> {
    if (block.way === 'hopper') this.runHopper(block)
    else if (isFarm(block)) this.deposit(block)
    else if (block.way === 'anchor') this.useFromOwnStorage(block)
    else if (block.way === 'extract' || block.way === 'recipe') this.extract(block)
    else if (this.shift.isBlocked) return
    else if (block.way === 'try') this.tryWithdraw(block)
    else await this.take(block)
  }

  private runHopper(block: Block): void {
    const { node, run, works } = this.shift
    const hopper = this.hoppers.get(block) ?? { held: 0 }
    this.hoppers.set(block, hopper)
    hopper.attached ??= node.containers.attach(this.containerOf(block, hopper), {
      ...placeOf(run, works.plan, block),
      scope: null,
    })
    hopper.held += this.shift.work(block, hopper.held)
  }

  private containerOf(block: Block, hopper: Hopper): Container {
    const { shift } = this
    const item = itemOf(block)
    const space = () => (shift.isBlocked ? 0 : sizeOf(block) - hopper.held)
    const change = (amount: number) => {
      hopper.held += amount
      shift.moved(item, -amount)
      return Math.abs(amount)
    }
    return {
      contents: () => [{ item, amount: hopper.held }],
      spaceFor: space,
      insert: (_, most) => change(Math.min(most, space())),
      extract: (_, most) => change(-Math.min(most, hopper.held)),
    }
  }

  private deposit({ amount, item }: FarmPlan): void {
    this.pool.deposit(item, amount)
    this.shift.moved(item, amount)
    this.shift.works.books.supplied(item, amount)
  }

  private useFromOwnStorage(machine: MachinePlan): void {
    const { isBlocked, node, run } = this.shift
    if (isBlocked) return
    using transaction = node.storage(machine.name, { world: worldOf(run, machine.server) }).transaction()
    const amount = Number(transaction.extract(itemOf(machine), machine.amount))
    transaction.commit()
    this.used(machine, amount)
  }

  /** A blocked machine goes on asking, and then aborts. */
  private extract(machine: MachinePlan): void {
    const { amount, items, way } = machine
    using transaction = this.pool.transaction({ machine: this.nameOf(machine) })
    const found = Math.min(...items.map((item) => Number(transaction.extract(item, amount))))
    if (this.shift.isBlocked || (way === 'recipe' && found < amount)) return
    transaction.commit()
    this.used(machine, found)
  }

  private tryWithdraw(machine: MachinePlan): void {
    const { amount, name } = machine
    if (this.pool.tryWithdraw(itemOf(machine), amount, { machine: name })) this.used(machine, amount)
  }

  private async take(machine: MachinePlan): Promise<void> {
    if (this.waiting.has(machine)) return
    const { books } = this.shift.works
    const { amount } = machine
    // If the process ends before the answer, the call may have taken anything up to its limit.
    const unanswered = books.mayHaveMoved(itemOf(machine), -amount)
    this.waiting.add(machine)
    try {
      const taken = await this.pool.take(itemOf(machine), amount, {
        machine: this.nameOf(machine),
        timeoutMs: TAKE_TIMEOUT_MS,
      })
      this.used(machine, Number(taken.amount))
    } catch (error) {
      // A take whose disk is late keeps its items, and says so in its error (W28).
      if (error instanceof SiloMeshError && error.withdrawal)
        this.used(machine, Number(error.withdrawal.amount))
      throw error
    } finally {
      books.cancel(unanswered)
      this.waiting.delete(machine)
    }
  }

  private nameOf({ name, renamedTicks }: MachinePlan): string {
    return renamedTicks ? `${name}-${Math.floor(this.shift.ticks / renamedTicks)}` : name
  }

  private used({ items, name }: MachinePlan, amount: number): void {
    for (const item of items) this.shift.moved(item, -amount)
    this.shift.works.books.used(name, amount)
  }
}
