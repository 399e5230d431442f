import { OutcomeUnknownError } from '../../base/model/errors.js'
import type { Receipt } from './receipt.js'
import type { PartitionParts } from './storage-parts.js'

/**
 * The exit of every awaited withdrawal. With durability 'sync' it holds the receipt back until the journal has the write.
 * @throws OutcomeUnknownError
 */
export async function whenDurable<Made extends Receipt>(
  { awaitsDisk, moveGate }: Pick<PartitionParts, 'awaitsDisk' | 'moveGate'>,
  receipt: Made,
  advice = 'repeat it only with its operationId',
): Promise<Made> {
  const entered = moveGate.enter()
  try {
    if (awaitsDisk) await receipt.durable
    return receipt
  } catch (error) {
    const detail = `taken, but not on disk yet (${(error as Error).message}); ${advice}`
    throw new OutcomeUnknownError(detail, { cause: error })
  } finally {
    entered[Symbol.dispose]()
  }
}
