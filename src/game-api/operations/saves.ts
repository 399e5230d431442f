import * as v from 'valibot'
import { InvalidArgumentError } from '../../base/model/errors.js'
import { described, flag, integer, MAX_GAME_WAIT_MS, quantity, scope } from '../fields.js'
import { itemOutput, writeItem } from '../item-json.js'
import { marking, type Operation, type Services } from '../operation.js'

/** A mark has twelve hexadecimal digits for a position. */
const position = integer(0, 2 ** 48 - 1)

export const correctionOutput = v.object({
  by: v.optional(v.string()),
  storage: v.string(),
  world: v.optional(v.string()),
  item: itemOutput,
  amount: described(quantity, 'Give this many to the loaded state; take them if negative.'),
})

/** The operations of save sessions, which follow a player or a world from server to server. */
export const saveOperations = {
  'saves.open': marking({
    summary:
      'Opens a session for a loaded save, whichever server wrote it, and undoes the moves that the save lacks. ' +
      'While the answer is pending, send the same operation again in a later request.',
    input: {
      scope,
      mark: v.exactOptional(described(v.string(), 'The mark in the save, if it has one.')),
      position: v.exactOptional(
        described(position, 'The position in the save. The mark of a session needs one.'),
      ),
      closed: flag,
      accept: v.exactOptional(
        described(
          v.boolean(),
          'Loads a save that can never be reconciled, although items may be doubled or lost.',
        ),
      ),
      timeoutMs: v.exactOptional(integer(0, MAX_GAME_WAIT_MS), 10_000),
    },
    output: {
      pending: v.optional(described(v.literal(true), 'The answer has no other field yet.')),
      mark: v.optional(
        described(v.string(), 'Store it with the state, and give it to moves as their session.'),
      ),
      position: v.optional(position),
      ready: v.optional(described(v.boolean(), 'If false, moves are refused until the first saves.confirm.')),
      corrections: v.optional(v.array(correctionOutput)),
    },
    run({ accept, closed, mark, position, scope, timeoutMs }, { node }, request) {
      const save = mark === undefined ? undefined : { mark, position, closed }
      const session = node.saves.remote.open(scope, save, { accept, timeoutMs, request })
      if (!session) return { pending: true as const }
      const corrections = session.corrections.map(({ amount, by, item, storage, text, world }) => ({
        by,
        storage,
        world,
        item: writeItem(item, node, text),
        amount: String(amount),
      }))
      return { mark: session.mark, position: session.position, ready: session.isReady, corrections }
    },
  }),

  'saves.confirm': marking({
    summary:
      'Declares that a save with this mark and position is on disk, so that its moves are never undone.',
    input: { session: v.string(), position, closed: flag },
    output: {},
    run({ closed = false, position, session }, { node }) {
      node.saves.remote.confirm(session, position, closed)
      return {}
    },
  }),
}

/** Runs a write. One that names a session gets its scope, and its result gets the position that includes it. */
export function inSession(
  operation: Extract<Operation, { kind: 'write' }>,
  input: Readonly<Record<string, unknown>>,
  services: Services,
): object {
  if (typeof input.session !== 'string') return operation.run(input, services)
  if (input.scope !== undefined) throw new InvalidArgumentError('session and scope: give only one of them')
  const { position, result } = services.node.saves.remote.within(input.session, (scope) =>
    operation.run({ ...input, scope }, services),
  )
  return { ...result, position }
}
