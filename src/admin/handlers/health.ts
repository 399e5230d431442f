import { ConfigError } from '../../base/model/errors.js'
import { RefusedError } from '../../base/model/program-errors.js'
import { pause } from '../../base/util/deadline.js'
import { callHost } from '../../base/util/host-callback.js'
import { isAway } from '../../node/health/absences.js'
import { advise, RESTORED_ALONE, RESTORED_SAVES } from '../../node/health/advice.js'
import type { HealthFacts } from '../../node/health/health-facts.js'
import type { MeshFinding } from '../../node/health/mesh-health.js'
import { type Finding, type Health, judge } from '../../node/health/verdict.js'
import type { Handlers } from '../handler.js'
import type { healthRoutes } from '../routes/health.js'
import type { ServedNode } from '../served-node.js'
import { toWire } from '../wire.js'

/** The time between two lines of a hand-over's progress. */
const PROGRESS_MS = 200
/** The most lost saves that the answer to a stop names. */
const MAX_UNSAVED_NAMED = 1_000

export function healthHandlers(served: ServedNode): Handlers<typeof healthRoutes> {
  const { environment, monitor, node } = served
  const meshWatch = served.access.watchMesh(monitor)
  return {
    health: async ({ fresh }) => {
      if (!fresh) return describeHealth(monitor.facts())
      const { advice: ofMesh, facts, health } = await served.access.judgeMesh(monitor)
      // A disk that fails is a finding, which must still be reported.
      const { ledger } = served.access
      const history = ledger ? await ledger.reach().then(toWire, () => undefined) : null
      const advice = [
        ...(served.access.isRejoining() ? [RESTORED_ALONE] : []),
        ...ofMesh,
        ...advise(facts),
        ...(node.saves.acceptances.awaitsDecision || node.saves.acceptances.refusesSaves
          ? [RESTORED_SAVES]
          : []),
      ]
      return {
        ...describeHealth(facts, health),
        advice,
        ...(monitor.isCounting && { is_counting: true }),
        ...(history !== undefined && { history }),
      }
    },
    overview: async () => {
      const { facts, health, sessions } = await meshWatch.look()
      const hubs = served.access.hubsWithEdges(facts)
      return {
        ...describeHealth(facts, health),
        sessions: [...sessions].map(([serverId, { failing, failingScopes, players }]) => ({
          server_id: serverId,
          players,
          failing,
          failing_scopes: [...failingScopes],
        })),
        ...toWire({ ...served.activity(), uptimeMs: facts.status.uptimeMs, hubs }),
        item_scales: [...served.itemScales],
      }
    },
    dashboard: async () => {
      if (served.dashboardUrl !== undefined) return { url: served.dashboardUrl }
      throw new ConfigError(
        'this server has no HTTP port: start it with --http 127.0.0.1:9464, or give `http` in config.json or to serveAdmin()',
      )
    },
    hand_over: async (_, send, signal) => {
      let progress = { done: 0, total: 0 }
      const onProgress = (latest: typeof progress) => {
        progress = latest
      }
      const handingOver = node.handOver({ signal, onProgress })
      for (;;) {
        const result = await Promise.race([handingOver, pause(environment.scheduler, PROGRESS_MS)])
        await send({ ...progress, result: result ? toWire(result) : null })
        if (result) return
      }
    },
    stop: async ({ keep_rights: keepRights }) => {
      askToStop(served, keepRights)
      return { server_id: node.identity.serverId }
    },
    stop_and_wait: async ({ keep_rights: keepRights }) => {
      await new Promise<void>((resolve, reject) => {
        askToStop(served, keepRights, (cause) => {
          // The failure of a stop that has begun is reported below.
          if (!served.access.stopping())
            reject(
              new RefusedError("the server still runs, because the game's `onStop` has failed: see its log", {
                cause,
              }),
            )
        })
        node.on('stopped', resolve)
      })
      await served.access.stopping()
      const unsaved = node.saves.sessions.unsaved()
      return {
        hand_over_unfinished: served.access.isHandOverUnfinished(),
        ...(served.access.hasKeptRights() && { kept_rights: true }),
        ...(unsaved.length > 0 && {
          unsaved: { count: unsaved.length, scopes: unsaved.slice(0, MAX_UNSAVED_NAMED) },
        }),
      }
    },
  }
}

/** @throws RefusedError */
function askToStop(
  { access, environment, onStop }: ServedNode,
  keepRights: boolean,
  onFailure?: (error: unknown) => void,
): void {
  if (!onStop)
    throw new RefusedError(
      'this node is embedded in a game: stop the game, or let it pass `onStop` to serveAdmin()',
    )
  access.keepRightsAtStop(keepRights)
  environment.scheduler.soon(() =>
    callHost(onStop, [], (error) => {
      access.config.logger.error({ error }, 'onStop failed')
      onFailure?.(error)
    }),
  )
}

function describeHealth(
  facts: HealthFacts,
  { findings, verdict }: Health<Finding & Partial<MeshFinding>> = judge(facts),
) {
  const { disk, inTransit, items, loopDelayMs, raft, status, storages } = facts
  const servers = facts.servers.map((server) => {
    const { serverId, self, status, version, lag, clockOffsetMs, outOfReach, linkedWith } = server
    return {
      serverId,
      self,
      away: isAway(server),
      keeper: server.keeper,
      loading: self ? facts.status.standing === 'loading' : server.loading,
      status,
      version,
      lag,
      clockOffsetMs,
      outOfReach,
      linkedWith,
    }
  })
  return toWire({
    verdict,
    findings: findings.map(({ check, foundOn = [status.serverId], message, remedy, severity }) => ({
      check,
      severity,
      message,
      remedy,
      foundOn,
    })),
    advice: advise(facts),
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
