import { isOlderVersion } from '../../base/util/older-version.js'
import { SILENCE_GRACE_MS } from '../../items/retries/core/unchecked-deposits.js'
import { DuplicateWatch } from '../../items/retries/duplicate-watch.js'
import type { StorageHost } from '../../items/storage/storage-host.js'
import type { WithdrawalDrivers } from '../../items/withdrawals/withdrawal-drivers.js'
import { exchangesDeltas } from './create-withdrawal-drivers.js'
import type { NodeParts } from './node-parts.js'

/** An earlier release ignores the checks of deposits. */
const CHECKS_SINCE_VERSION = '1.0.0'

/** Watches for operation ids that took effect twice, and reports them in the log and as `duplicateOperation`. */
export function createDuplicateWatch(
  parts: NodeParts,
  host: StorageHost,
  withdrawals: WithdrawalDrivers,
  versionOf: (server: string) => string | undefined,
): DuplicateWatch {
  const { config, durableState, emitter, gossip, knowsRenames, recorder, view } = parts
  const isInReach = (server: string) =>
    view.isHeard(server)
      ? gossip.linkTo(server) !== undefined
      : gossip.membership.hasJustFallenSilent(server, SILENCE_GRACE_MS, host.environment.clock.monotonicMs())
  const watch = new DuplicateWatch({
    host,
    recorder,
    knowsRenames,
    logger: config.logger,
    partitions: durableState.partitions.byName,
    runningTime: durableState.runningTime,
    operationRetentionMs: config.operationRetentionMs,
    withdrawals: (partition) => withdrawals.of(partition),
    serversToAsk: (partition) =>
      view.knownServers(partition.name).filter((server) => {
        if (server === config.serverId || !isInReach(server)) return false
        const knowsChecks = !isOlderVersion(versionOf(server) ?? CHECKS_SINCE_VERSION, CHECKS_SINCE_VERSION)
        return knowsChecks && exchangesDeltas(parts, partition, server)
      }),
    isAside: () => parts.disk.isAside,
    send(server, message) {
      gossip.sendAhead(server)
      gossip.linkTo(server)?.sendControl(message)
    },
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
