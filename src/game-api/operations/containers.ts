import * as v from 'valibot'
import { checkAmount } from '../../base/model/checks.js'
import { InvalidArgumentError } from '../../base/model/errors.js'
import type { PreparedItem } from '../../base/model/items/item-key.js'
import type { Container } from '../../items/containers/container.js'
import { MAX_BATCH_CHANGES } from '../../state/model/limits.js'
import { amount, caller, described, entityId, placed, quantity, wholeOf } from '../fields.js'
import { itemInput, itemOutput, readItem, writeItem } from '../item-json.js'
import { repeatable, type Services, write } from '../operation.js'
import type { Visit } from '../remote-containers.js'
import { callerOf } from './storage.js'

const stack = v.strictObject({ item: itemInput, amount })
const stacksInput = v.pipe(v.array(stack), v.maxLength(MAX_BATCH_CHANGES))
const state = described(
  v.picklist(['moving', 'idle', 'waiting-for-rights', 'target-full', 'disabled']),
  'What the transfer is doing, as in the progress of an attached container.',
)

/**
 * The operations that run a container transfer. The node cannot call into a remote game's container, so the game describes
 * its items or its space, and the transfer runs against that description.
 */
export const containerOperations = {
  'containerTransfers.preview': repeatable({
    summary:
      'Returns how many of each stack in its container an input transfer would take now, and moves nothing.',
    input: { id: entityId, stacks: stacksInput, by: caller.by },
    output: { amounts: v.array(quantity), state },
    run: (input, services) => visitInput(input, { isPreview: true, options: callerOf(input) }, services),
  }),

  'containerTransfers.offer': write({
    summary: 'Offers stacks to an input transfer, and returns how many of each went into the storage.',
    input: {
      id: entityId,
      stacks: stacksInput,
      remaining: v.exactOptional(
        described(stacksInput, 'What has stayed in the container, which counts towards keepInContainer.'),
      ),
      ...caller,
    },
    output: { amounts: v.array(quantity), state, ...placed },
    world: ({ id }, { containers }) => containers.resolve(id, 'input').storage.world,
    run(input, services) {
      const remaining = readStacks(input.remaining ?? [], services).map(({ amount, item }) => ({
        item,
        count: BigInt(amount),
        flaw: undefined,
      }))
      return visitInput(input, { remaining, options: callerOf(input) }, services)
    },
  }),

  'containerTransfers.fetch': write({
    summary: 'Takes up to the amount of one kind of item for the container of an output transfer.',
    input: {
      id: entityId,
      amount,
      items: v.exactOptional(
        described(
          v.pipe(v.array(v.union([stack, itemInput])), v.maxLength(MAX_BATCH_CHANGES)),
          'The only kinds that fit, each alone or with how many of it fit. By default any kind fits.',
        ),
      ),
      contents: v.exactOptional(
        described(stacksInput, 'What the container holds. A transfer with keepInContainer requires it.'),
      ),
      ...caller,
    },
    output: { item: v.optional(itemOutput), amount: quantity, state, ...placed },
    world: ({ id }, { containers }) => containers.resolve(id, 'output').storage.world,
    run(input, services) {
      const { containers, node } = services
      const resolved = containers.resolve(input.id, 'output')
      if (resolved.transfer.keepInContainer !== undefined && input.contents === undefined)
        throw new InvalidArgumentError(
          `container transfer ${input.id} has keepInContainer, so contents must list the stacks in the container`,
        )
      const contents = readStacks(input.contents ?? [], services)
      const most = countOf(input.amount)
      const fitting = input.items?.map((each) =>
        typeof each === 'object' && 'item' in each ? each : { item: each, amount: most },
      )
      const space = fitting && spaceIn(readStacks(fitting, services), services)
      let fetched: { item: v.InferOutput<typeof itemOutput>; amount: string } | undefined
      const container: Container = {
        contents: () => contents,
        extract: () => 0,
        spaceFor: (item) => (fetched ? 0 : Math.min(most, space?.(item) ?? most)),
        insert({ key, text }, amount) {
          fetched = { item: writeItem(key, node, text), amount: String(amount) }
          return amount
        },
      }
      const isFull = fitting?.length === 0
      const state = containers.visit(resolved, { container, isFull, options: callerOf(input) })
      return { amount: '0', ...fetched, state }
    },
  }),
}

function visitInput(
  input: { readonly id: string; readonly stacks: v.InferOutput<typeof stacksInput> },
  visit: Omit<Visit, 'container'>,
  services: Services,
) {
  const { containers } = services
  const stacks = readStacks(input.stacks, services).map((each) => ({ ...each, moved: 0 }))
  const container: Container = {
    contents: () => stacks,
    insert: () => 0,
    extract({ key }, most) {
      let left = most
      for (const each of stacks.filter(({ item }) => item.key === key)) {
        each.moved = Math.min(left, each.amount)
        left -= each.moved
      }
      return most
    },
  }
  const state = containers.visit(containers.resolve(input.id, 'input'), { ...visit, container })
  return { amounts: stacks.map(({ moved }) => String(moved)), state }
}

function readStacks(stacks: v.InferOutput<typeof stacksInput>, { node }: Services) {
  return stacks.map(({ amount, item }) => ({
    item: node.item(readItem(item, node)),
    amount: countOf(amount),
  }))
}

/** A container counts in numbers, and no rate comes near the largest safe one. */
function countOf(amount: number | string): number {
  return Math.min(Number(checkAmount(wholeOf(amount))), Number.MAX_SAFE_INTEGER)
}

/** The game may know an item under a former name. */
function spaceIn(stacks: ReturnType<typeof readStacks>, { core }: Services): (item: PreparedItem) => number {
  const space = new Map<string, number>()
  for (const { amount, item } of stacks) {
    const key = core.registry.names.confirmed.current(item.key)
    space.set(key, amount + (space.get(key) ?? 0))
  }
  return ({ key }) => space.get(key) ?? 0
}
