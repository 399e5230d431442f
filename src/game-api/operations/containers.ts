import * as v from 'valibot'
import { checkAmount } from '../../base/model/checks.js'
import { InvalidArgumentError, NotFoundError } from '../../base/model/errors.js'
import type { Clock } from '../../base/ports/environment.js'
import { TokenBucket } from '../../base/util/token-bucket.js'
import {
  admits,
  ContainerStock,
  outputCandidates,
  surplusInStorage,
} from '../../items/containers/container-rules.js'
import type { ContainerTransfer } from '../../structure/registry/container-transfer.js'
import { caller, quantity, whole, wholeOf } from '../fields.js'
import { itemInput, itemOutput, readItem, writeItem } from '../item-json.js'
import { type Services, write } from '../operation.js'
import { callerOf } from './storage.js'

/** The most container transfers whose rate the game API tracks. The one that has rested longest is forgotten. */
export const MAX_TRANSFER_BUDGETS = 65_536
/** Matching kinds that an output tries in one call. Each one that lacks rights makes the node fetch them. */
const KINDS_TRIED = 16

const stacksInput = v.pipe(v.array(v.strictObject({ item: itemInput, amount: whole })), v.maxLength(256))

/** What the rate of each container transfer still allows. A transfer can save up one second of it. */
export class TransferBudgets {
  private readonly buckets = new Map<string, TokenBucket>()

  constructor(private readonly clock: Clock) {}

  /** Calls `move` with the number of items that may move now, and charges what it returns. */
  spend({ enabled, id, rate }: ContainerTransfer, move: (most: number) => number): void {
    const nowUs = Math.floor(this.clock.monotonicMs() * 1_000)
    const pace = { perSecond: rate, burst: rate }
    const bucket = this.buckets.get(id) ?? new TokenBucket({ ...pace, nowUs })
    bucket.setRate(pace, nowUs)
    this.buckets.delete(id)
    this.buckets.set(id, bucket)
    if (this.buckets.size > MAX_TRANSFER_BUDGETS) this.buckets.delete(this.buckets.keys().next().value!)
    const most = enabled ? bucket.available(nowUs) : 0
    if (most > 0) bucket.take(move(most))
  }
}

/**
 * The operations that run a container transfer. The node cannot call into a remote game's container, so the game offers
 * items or space, and the node applies the transfer's filter, rate and stock levels and the storage's capacity.
 */
export const containerOperations = {
  'containerTransfers.offer': write({
    summary: 'Offers stacks to an input transfer, and returns how many of each went into the storage.',
    input: {
      id: v.string(),
      stacks: stacksInput,
      ...caller,
    },
    output: { amounts: v.array(quantity) },
    world: ({ id }, services) => resolve(id, 'input', services).storage.world,
    run(input, services) {
      const { budgets, core } = services
      const { matches, storage, transfer } = resolve(input.id, 'input', services)
      const stacks = readStacks(input.stacks, services).map((stack) => ({ ...stack, moved: 0 }))
      const stock = new ContainerStock(transfer, core.registry.names, stacks)
      budgets.spend(transfer, (most) => {
        const transaction = storage.transaction()
        let left = most
        for (const stack of stacks) {
          const { key } = stack.item
          const due = Math.min(stack.amount, left, stock.movable(key))
          if (due === 0 || !matches(key)) continue
          stack.moved = Number(transaction.insert(stack.item, due))
          stock.add(key, -stack.moved)
          left -= stack.moved
        }
        transaction.commit(callerOf(input))
        return most - left
      })
      return { amounts: stacks.map(({ moved }) => String(moved)) }
    },
  }),

  'containerTransfers.fetch': write({
    summary: 'Takes up to the amount of one kind of item for the container of an output transfer.',
    input: { id: v.string(), amount: whole, contents: v.exactOptional(stacksInput), ...caller },
    output: { item: v.optional(itemOutput), amount: quantity },
    world: ({ id }, services) => resolve(id, 'output', services).storage.world,
    run(input, services) {
      const { budgets, core, node } = services
      const { names } = core.registry
      const { matches, storage, transfer } = resolve(input.id, 'output', services)
      const space = Number(checkAmount(wholeOf(input.amount)))
      if (transfer.keepInContainer !== undefined && input.contents === undefined)
        throw new InvalidArgumentError(
          `container transfer ${transfer.id} has keepInContainer, so contents must list the stacks in the container`,
        )
      const stock = new ContainerStock(transfer, names, readStacks(input.contents ?? [], services))
      let fetched: { item?: v.InferOutput<typeof itemOutput>; amount: string } = { amount: '0' }
      budgets.spend(transfer, (most) => {
        const transaction = storage.transaction()
        let tried = 0
        for (const key of outputCandidates(transfer, storage, names)) {
          if (!matches(key)) continue
          const due = Math.min(space, most, stock.movable(key), surplusInStorage(transfer, storage, key))
          if (due <= 0) continue
          if (++tried > KINDS_TRIED) break
          const item = writeItem(key, node)
          const amount = item.incomplete ? 0 : Number(transaction.extract(key, due))
          if (amount === 0) continue
          transaction.commit(callerOf(input))
          fetched = { item, amount: String(amount) }
          return amount
        }
        return 0
      })
      return fetched
    },
  }),
}

function readStacks(stacks: v.InferOutput<typeof stacksInput>, { node }: Services) {
  return stacks.map(({ amount, item }) => ({
    item: node.item(readItem(item, node)),
    amount: Number(checkAmount(wholeOf(amount))),
  }))
}

/** @throws NotFoundError, InvalidArgumentError, WorldNotHostedError */
function resolve(id: string, direction: ContainerTransfer['direction'], { core, node }: Services) {
  const transfer = node.containerTransfers.peek(id)
  const anchor = transfer && node.anchors.peek(transfer.anchor)
  if (!transfer || !anchor) throw new NotFoundError(`no container transfer ${id}`)
  if (transfer.direction !== direction)
    throw new InvalidArgumentError(
      `container transfer ${id} is an ${transfer.direction}, not an ${direction}`,
    )
  const matches = (key: string) => admits(transfer, key, core.registry.names)
  return { transfer, storage: node.storageOf(anchor), matches }
}
