import * as v from 'valibot'
import { scope, timeoutMs } from '../fields.js'
import { writeItem } from '../item-json.js'
import { marking, repeatable } from '../operation.js'
import { correctionOutput } from './saves.js'

/** The low-level steps that keep the saves of one server consistent with the storages. */
export const checkpointOperations = {
  'checkpoints.begin': marking({
    summary: 'Returns a mark to write into a save that contains exactly the operations before this one.',
    input: { scope },
    output: { mark: v.string() },
    run: (input, { node }) => ({ mark: node.checkpoints.begin(input.scope).mark }),
  }),

  'checkpoints.commit': marking({
    summary: 'Declares that the save with this mark is on disk, so that earlier operations are never undone.',
    input: { mark: v.string() },
    output: {},
    run({ mark }, { node }) {
      node.checkpoints.commit(mark)
      return {}
    },
  }),

  'checkpoints.reconcile': repeatable({
    summary:
      'Undoes the operations since the mark of a loaded save, and returns what the game has to correct itself. ' +
      'No write may follow it in the same request.',
    input: {
      scope,
      mark: v.string(),
      choice: v.exactOptional(v.picklist(['undo', 'keep']), 'undo'),
      timeoutMs,
    },
    output: {
      operations: v.number(),
      undone: v.number(),
      corrections: v.array(correctionOutput),
    },
    endsWrites: true,
    async run({ choice, timeoutMs, ...loaded }, { node }) {
      const { operations, remaining } = await node.checkpoints.reconcile(loaded, choice, { timeoutMs })
      return {
        operations: operations.length,
        undone: operations.filter(({ outcome }) => outcome === 'undone').length,
        corrections: remaining
          .filter(({ deposited, withdrawn }) => deposited !== withdrawn)
          .map(({ by, deposited, item, storage, withdrawn, world }) => ({
            by,
            storage,
            world,
            item: writeItem(item, node),
            amount: String(withdrawn - deposited),
          })),
      }
    },
  }),
}
