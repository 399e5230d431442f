import { ConfigError } from '../../base/model/errors.js'
import { RefusedError } from '../../base/model/program-errors.js'
import { callHost } from '../../base/util/host-callback.js'
import { coreOf } from '../../node/internals.js'
import type { HealthFacts } from '../../node/status/health-facts.js'
import type { Handlers } from '../handler.js'
import { isAway } from '../health/checks.js'
import { judge } from '../health/verdict.js'
import type { healthRoutes } from '../routes/health.js'
import type { ServedNode } from '../served-node.js'
import { toWire } from '../wire.js'

export function healthHandlers(served: ServedNode): Handlers<typeof healthRoutes> {
  const { environment, monitor, node, onStop } = served
  return {
    health: async ({ fresh }) => {
      if (fresh) await monitor.survey()
      return describeHealth(monitor.facts())
    },
    overview: async () => {
      const facts = monitor.facts()
      return {
        ...describeHealth(facts),
        ...toWire({ ...served.activity(), uptimeMs: facts.status.uptimeMs }),
      }
    },
    dashboard: async () => {
      if (served.dashboardUrl !== undefined) return { url: served.dashboardUrl }
      throw new ConfigError(
        'this server has no HTTP port: start it with --http 127.0.0.1:9464, or give `http` in config.json or to serveAdmin()',
      )
    },
    stop: async () => {
      if (!onStop)
        throw new RefusedError(
          'this node is embedded in a game: stop the game, or let it pass `onStop` to serveAdmin()',
        )
      const { logger } = coreOf(node).config
      environment.scheduler.soon(() =>
        callHost(onStop, [], (error) => logger.error({ error }, 'onStop failed')),
      )
      return { server_id: node.identity.serverId }
    },
  }
}

function describeHealth(facts: HealthFacts) {
  const { disk, inTransit, items, loopDelayMs, raft, status, storages } = facts
  const servers = facts.servers.map((server) => {
    const { serverId, self, status, version, lag, clockOffsetMs, outOfReach, linkedWith } = server
    return {
      serverId,
      self,
      away: isAway(server),
      status,
      version,
      lag,
      clockOffsetMs,
      outOfReach,
      linkedWith,
    }
  })
  return toWire({
    ...judge(facts),
    serverId: status.serverId,
    clusterId: status.clusterId,
    leader: raft?.leader,
    tier: status.tier,
    servers,
    diskFreeBytes: disk?.freeBytes,
    loopDelayMs,
    storages,
    items,
    inTransit,
  })
}
