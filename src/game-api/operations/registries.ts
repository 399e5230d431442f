import * as v from 'valibot'
import { described, flag, instanceId, integer, worldId } from '../fields.js'
import { repeatable } from '../operation.js'
import { problemOf, problemSchema } from '../problem.js'
import { MAX_TABLE_ROWS } from '../remote-registries.js'

const registry = described(instanceId, 'A random id that the game chooses each time it sends its table.')
const row = v.looseObject({ id: v.string() })

/** The operations that keep a game's own table of anchors or transfers in step with the mesh. */
export const registryOperations = {
  'registries.open': repeatable({
    summary:
      "Sends a page of a game's table. The last page starts its registry, which needs a majority of the voters.",
    input: {
      registry,
      kind: v.picklist(['anchors', 'transfers', 'containerTransfers']),
      rows: described(
        v.array(row),
        'With adopt, each row has the fields of a creation, and otherwise only its id.',
      ),
      total: described(integer(0, MAX_TABLE_ROWS), 'The number of different ids on all pages.'),
      adopt: v.exactOptional(
        described(v.string(), 'The permanent name under which the mesh takes the rows in once.'),
      ),
      worlds: v.exactOptional(
        described(v.array(worldId), 'Follows only these worlds, and leaves other rows alone.'),
      ),
      discardUnknown: flag,
    },
    output: {},
    async run({ registry, rows, ...description }, { registries }) {
      await registries.open(registry, description, rows)
      return {}
    },
  }),

  'registries.changes': repeatable({
    summary:
      'Returns the next changes for the table. Send it after each event of its kind, and every few seconds. After CURSOR_TOO_OLD, open the registry anew.',
    input: {
      registry,
      after: described(integer(0, Number.MAX_SAFE_INTEGER), 'How many changes the game has applied.'),
    },
    output: {
      changes: v.array(
        v.object({
          id: described(v.string(), 'Remove this row, unless the change has another field.'),
          entity: v.optional(described(row, 'Add or replace the row.')),
          kept: v.optional(
            described(v.picklist(['refused', 'unknown']), 'The mesh lacks the row, which stays.'),
          ),
          error: v.optional(problemSchema),
        }),
      ),
      caughtUp: described(v.boolean(), 'If false, ask again at once.'),
    },
    async run({ after, registry }, { registries }) {
      const { changes, isCaughtUp } = await registries.changes(registry, after)
      return {
        changes: changes.map(({ entity, id, kept }) => ({
          id,
          entity: entity && { ...entity },
          kept: kept?.reason,
          error: kept?.error && problemOf(kept.error),
        })),
        caughtUp: isCaughtUp,
      }
    },
  }),

  'registries.close': repeatable({
    summary: 'Stops a registry, which otherwise happens a minute after the last question about it.',
    input: { registry },
    output: {},
    async run({ registry }, { registries }) {
      await registries.close(registry)
      return {}
    },
  }),
}
