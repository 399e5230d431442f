import * as v from 'valibot'
import {
  cursor,
  described,
  integer,
  MAX_GAME_WAIT_MS,
  pageSize,
  quantity,
  storageId,
  text,
  worldId,
} from '../fields.js'
import { itemInput, itemOutput, readItem, writeItem } from '../item-json.js'
import { repeatable } from '../operation.js'

const wallTime = v.exactOptional(described(v.number(), 'Milliseconds since the Unix epoch.'))

const entryOutput = v.object({
  type: v.picklist(['deposit', 'withdraw', 'settlement', 'gap']),
  serverId: v.string(),
  timeMs: v.number(),
  storage: v.optional(described(v.string(), 'A gap, where lines are missing, has no further field.')),
  world: v.optional(v.string()),
  item: v.optional(itemOutput),
  amount: v.optional(quantity),
  by: v.optional(v.string()),
  outcome: v.optional(
    described(
      v.string(),
      "durable or refused, the new state of a provisional withdrawal in a settlement, or restored for what a player's restore has changed in an inventory.",
    ),
  ),
  undoes: v.optional(
    described(
      v.object({ by: v.optional(v.string()), timeMs: v.number() }),
      'The move that this line takes back.',
    ),
  ),
})

/** Only the ledger of the server that made a move knows its actor, since replicas exchange sums. */
export const ledgerOperations = {
  'ledger.search': repeatable({
    summary: 'Asks the ledgers of all servers who moved what, and returns the newest lines, oldest first.',
    input: {
      storage: v.exactOptional(storageId),
      world: v.exactOptional(
        described(worldId, 'The world of that storage. Without one, it is the shared storage.'),
      ),
      item: v.exactOptional(itemInput),
      by: text,
      sinceMs: wallTime,
      untilMs: wallTime,
      limit: pageSize,
      before: cursor,
      timeoutMs: v.exactOptional(integer(1, MAX_GAME_WAIT_MS), 5_000),
    },
    output: {
      entries: v.array(entryOutput),
      servers: described(
        v.array(v.object({ serverId: v.string(), state: v.string() })),
        'Lines of a server may be missing if its state is unreachable, silent, no-ledger or gone.',
      ),
      next: v.optional(described(v.string(), 'Pass it as `before` to get the older entries.')),
    },
    async run({ item, ...search }, { node }) {
      const { entries, next, servers } = await node.ledger.search({
        ...search,
        ...(item !== undefined && { item: readItem(item, node) }),
      })
      return {
        entries: entries.map((entry) => {
          const { serverId, timeMs, type } = entry
          if (entry.type === 'gap') return { type, serverId, timeMs }
          const { amount, by, outcome, storage, undoes, world } = entry
          const moved = { item: writeItem(entry.item, node), amount: String(amount) }
          return { type, serverId, timeMs, storage, world, ...moved, by, outcome, undoes }
        }),
        servers: servers
          .filter(
            ({ lacksMachines, lacksWorlds, missing, state }) =>
              state !== 'gone' || (missing ?? lacksMachines ?? lacksWorlds),
          )
          .map(({ serverId, state }) => ({ serverId, state })),
        next,
      }
    },
  }),
}
