import { namedMachine, type Rationer } from '../withdrawals/rationer.js'
import type { OperationOptions } from '../withdrawals/withdraw-options.js'
import type { PartitionParts } from './storage-parts.js'

/** The rationer of the machine that a call names. There is none for a player's call. */
export function namedRationer(
  { checkpoints, withdrawals }: Pick<PartitionParts, 'checkpoints' | 'withdrawals'>,
  name: string | undefined,
  scope: OperationOptions['scope'],
): Rationer | undefined {
  return name === undefined
    ? undefined
    : withdrawals.rationerFor(namedMachine(name, scope), checkpoints.spenderOf(scope))
}
