import { InvalidArgumentError } from '../../base/model/errors.js'
import { MAX_SERVER_ID_LENGTH, serverOfReplica } from '../../base/model/identity.js'
import { requireKnownOptions } from '../../base/model/options.js'
import type { StorageParts } from '../storage/storage-parts.js'

/** Options of `Storage.checkOperation()`. */
export interface CheckOperationOptions {
  /** The `serverId` of the server on which the operation was tried before. */
  readonly triedAt: string
  /** How long to wait for that server, in milliseconds. The default is 5,000. */
  readonly timeoutMs?: number
  /** Ends the wait; the call rejects with AbortedError. */
  readonly signal?: AbortSignal
}

/** See `Storage.checkOperation`. */
export async function checkOperation(
  { host, id, operations, partition }: StorageParts,
  operationId: string,
  options: CheckOperationOptions,
): Promise<boolean> {
  requireKnownOptions('checkOperation', options, { triedAt: true, timeoutMs: true, signal: true })
  const { triedAt, ...limit } = options
  if (typeof triedAt !== 'string' || triedAt === '' || triedAt.length > MAX_SERVER_ID_LENGTH)
    throw new InvalidArgumentError(
      'checkOperation: triedAt must be the serverId of the server that was tried',
    )
  const { timeoutMs = 0 } = limit
  if (!(Number.isFinite(timeoutMs) && timeoutMs >= 0))
    throw new InvalidArgumentError('checkOperation: timeoutMs must be a number of 0 or more')

  const isKnown = () => operations.has(id, operationId)
  if (isKnown() || triedAt === serverOfReplica(partition.ownReplica.replica)) return isKnown()
  return host.read(partition, { ...limit, level: 'STRONG', from: triedAt }, isKnown)
}
