import * as v from 'valibot'
import type { LockedItems, Shortfall } from '../base/model/shortfall.js'
import { described, quantity } from './fields.js'

export const lockedOutput = described(
  v.object({
    amount: quantity,
    holders: v.array(
      v.object({
        serverId: v.string(),
        amount: quantity,
        state: v.picklist(['away', 'slow', 'starting', 'stranded']),
      }),
    ),
    unsaved: v.optional(described(quantity, 'How many are insertions whose saves are not stored yet.')),
    message: v.string(),
  }),
  'Items that this server cannot take for now, and the five servers that have the most of them.',
)

export const shortfallOutput = described(
  v.object({
    reason: described(v.string(), 'Either storage-lacks or rights-unreachable.'),
    message: v.string(),
    locked: v.optional(lockedOutput),
    loading: v.optional(
      described(v.literal(true), 'The node is still loading, and may have the items later.'),
    ),
    rationed: v.optional(
      described(
        v.literal(true),
        'The machine has had its share of a scarce item, and the rest is for others.',
      ),
    ),
  }),
  'Why fewer items were taken than the amount.',
)

export function writeLocked({
  amount,
  holders,
  message,
  unsaved,
}: LockedItems): v.InferOutput<typeof lockedOutput> {
  return {
    amount: String(amount),
    holders: holders.map((holder) => ({ ...holder, amount: String(holder.amount) })),
    ...(unsaved !== undefined && { unsaved: String(unsaved) }),
    message,
  }
}

export function writeShortfall({
  loading,
  locked,
  message,
  rationed,
  reason,
}: Shortfall): v.InferOutput<typeof shortfallOutput> {
  return { reason, message, locked: locked && writeLocked(locked), loading, rationed }
}
