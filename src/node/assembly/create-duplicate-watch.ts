import { DuplicateWatch } from '../../items/retries/duplicate-watch.js'
import type { StorageHost } from '../../items/storage/storage-host.js'
import type { WithdrawalDrivers } from '../../items/withdrawals/withdrawal-drivers.js'
import type { NodeParts } from './node-parts.js'

/** Watches for operation ids that took effect twice, and reports them in the log and as `duplicateOperation`. */
export function createDuplicateWatch(
  parts: NodeParts,
  host: StorageHost,
  withdrawals: WithdrawalDrivers,
): DuplicateWatch {
  const { config, durableState, emitter, knowsRenames, recorder } = parts
  const watch = new DuplicateWatch({
    host,
    recorder,
    knowsRenames,
    logger: config.logger,
    partitions: durableState.partitions.byName,
    runningTime: durableState.runningTime,
    operationRetentionMs: config.operationRetentionMs,
    withdrawals: (partition) => withdrawals.of(partition),
    canWrite: ({ takes }) =>
      takes === 'everything' && host.isWritable && !durableState.committer.numberingHeld,
    announce(duplicate) {
      const { attempts, ...place } = duplicate
      const facts = { ...place, servers: attempts.map(({ serverId }) => serverId) }
      if (duplicate.state === 'reversed')
        config.logger.info(facts, 'a deposit was applied twice, and this server has taken its own back')
      else
        config.logger.warn(
          facts,
          'an operation took effect more than once. A server may still take a doubled deposit back by itself, so read "Retries" in docs/reference/consistency.md before you correct the items. Then resolve it, as `silo-mesh duplicate list` explains',
        )
      emitter.emit('duplicateOperation', duplicate)
    },
  })
  emitter.on('stopped', () => watch.stop())
  return watch
}
