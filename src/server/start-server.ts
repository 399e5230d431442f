import { NotRunningError } from '../base/model/errors.js'
import { silentLogger } from '../base/model/logger.js'
import { onAbort } from '../base/util/abort.js'
import { pause } from '../base/util/deadline.js'
import { guardLogger } from '../base/util/host-callback.js'
import { serverAccess } from '../node/access/server.js'
import { HungStopError } from '../node/lifecycle/hung-stop.js'
import type { StopReport } from '../node/lifecycle/shut-down.js'
import { MeshNode } from '../node/mesh-node.js'
import { type CommandContext, exitProcess, processContext } from '../terminal/context.js'
import { loggerFromVariables } from '../terminal/logs.js'
import { GameServer } from './game-server.js'
import { storesIn } from './open-stores.js'
import { openPlace } from './places/open-place.js'
import { placeForBackups } from './places/place-for-backups.js'
import {
  connectionsOf,
  requireServerOptions,
  requireTakeOver,
  resolveSettings,
  type ServerOptions,
  splitOptions,
} from './settings.js'

/** EX_TEMPFAIL of sysexits.h, after which every supervisor restarts a process. */
const EXIT_RETIRED = 75
/** The delay before the process exits, in which the answer to `silo-mesh stop` or `leave` is sent. */
const ANSWER_MS = 250

/**
 * Starts a game server with the ledger, earlier saves, the recommended sessions, a log, the control socket and an orderly stop.
 * Without any settings it runs alone, and keeps everything in `./data`. See docs/guide/server.md.
 *
 * It resolves once the server has caught up with its mesh, or after ten seconds without it. A server with a copy from an earlier run then
 * plays on that, and a new one refuses reads and logins until it has loaded.
 *
 * It then reconciles the saves that a crash has left behind, one at a time and with logins going first, once a peer
 * and a majority of the voters have confirmed that it is still a member.
 * @throws ServerRetiredError if the server learns of its retirement during this call, and `exit` has returned; ConfigError, and as `MeshNode.start` and `serveAdmin`
 */
export async function startServer<Player, Chunk = never>(
  options: ServerOptions<Player, Chunk>,
): Promise<GameServer<Player, Chunk>> {
  const context = { ...processContext(), ...(options?.variables && { variables: options.variables }) }
  requireServerOptions(options)
  const { game, rest } = splitOptions<Player, Chunk, Omit<ServerOptions, 'player' | 'chunk'>>(options)
  const {
    control,
    exit = exitProcess,
    http,
    logger: given,
    metricItems,
    saves,
    savesConnections,
    stopOnSignal,
    variables: _,
    ...ofNode
  } = rest
  const sink = given === false ? silentLogger : (given ?? (await loggerFromVariables(context)))
  const logger = guardLogger(sink)
  const settings = await resolveSettings(
    { ...ofNode, logger: sink },
    saves,
    context.variables,
    ofNode.environment ?? context.environment,
  )
  context.queueStandardError?.(logger)
  requireTakeOver(game, settings.node)
  const connections = connectionsOf(savesConnections, context.variables)
  const place = await openPlace(settings.saves, { connections, environment: context.environment, logger })
  const stores = storesIn(place, game)
  // A signal during the start must not end the process while it has the journal open.
  const interruption = stopOnSignal === false ? undefined : context.interruption()
  let server: GameServer<Player, Chunk> | undefined
  let supervision: Supervision | undefined
  try {
    server = new GameServer(await MeshNode.start(settings.node), game, stores)
    if (serverAccess(server.node).losesVote())
      logger.warn(
        {},
        "this server has voted in the Raft group, and gives its vote up because it has no kind and another is named a keeper. To keep the vote, give it the kind 'keeper' or the role 'voter'",
      )
    supervision = supervise(server, exit, context)
    const { stopAndExit } = supervision
    server.node.on('stopped', () => interruption?.release())
    if (control !== false) {
      const { serveAdminWithPlace } = await import('../admin/serve-admin.js')
      const admin = {
        http: context.variables.SILO_MESH_HTTP || http,
        metricItems,
        onStop: () => stopAndExit(),
        onLeave: stopAndExit,
      }
      await serveAdminWithPlace(
        server.node,
        { ...admin, saves: server.saves },
        placeForBackups(settings.saves, game),
      )
    } else if (context.variables.SILO_MESH_HTTP)
      logger.warn({}, 'the variable SILO_MESH_HTTP has no effect, because the game passes control: false')
    onAbort(interruption?.signal, () => void stopAndExit())
    // The control socket is served first, so that an operator can ask a waiting server why it waits.
    await serverAccess(server.node).awaitFirstLoad()
    serverAccess(server.node).retired.throwIfAborted()
  } catch (error) {
    // A rejection would end the process with 1, before the supervision has given it the right code.
    await supervision?.exiting()
    interruption?.release()
    await (server ? server.stop() : stores.close?.())
    const retired = server && serverAccess(server.node).retired
    throw retired?.aborted && error instanceof NotRunningError ? retired.reason : error
  }
  if (settings.lacks.length > 0)
    logger.info(
      {},
      `for production, this server still needs ${settings.lacks.join('; and ')} (docs/guide/production.md)`,
    )
  server.node.ready.catch((error: unknown) => {
    if (!serverAccess(server.node).isStopping())
      logger.warn({ error }, 'this server has not joined its mesh yet')
  })
  return server
}

interface Supervision {
  /** Ends the process after a signal, a command or a departure. */
  stopAndExit(hasLeft?: boolean): Promise<void>
  /** Settles once `exit` has returned. It is undefined unless the server has begun to stop by itself. */
  exiting(): Promise<void> | undefined
}

/** Ends the process after a retirement, and whenever it is asked to. */
function supervise(
  server: GameServer<unknown, unknown>,
  exit: (code: number) => unknown,
  { killProcess }: CommandContext,
): Supervision {
  const { alert, config, environment, isStopping, retired } = serverAccess(server.node)
  let exiting: Promise<void> | undefined
  const stopAndExit = async (codeOf: (report: StopReport | undefined) => number) => {
    const letProcessEnd = environment.keepProcessAlive()
    let isDiskHung = false
    const report = await server.stop().catch((error: unknown) => {
      isDiskHung = error instanceof HungStopError
      return void alert({ error }, `the stop has failed: ${String(error)}`)
    })
    await pause(environment.scheduler, ANSWER_MS)
    letProcessEnd()
    // A game with an `exit` of its own decides how its process ends.
    if (isDiskHung && exit === exitProcess) killProcess?.()
    try {
      await exit(codeOf(report))
    } catch (error) {
      alert({ error }, `exit() has failed: ${String(error)}`)
    }
  }
  // The peers also refuse a server whose own departure they have recorded.
  onAbort(retired, () => {
    if (!isStopping()) exiting ??= stopAndExit(() => EXIT_RETIRED)
  })
  let hasLeft: boolean | undefined
  const onRequest = (outcomeOfLeave?: boolean) => {
    // A signal may arrive during `silo-mesh leave`, whose outcome still decides the code.
    hasLeft ??= outcomeOfLeave
    exiting ??= stopAndExit((report) => {
      if (hasLeft !== undefined) return hasLeft ? 0 : 1
      // After any other code than 0, a supervisor would let a server that has departed join again.
      const hasDeparted = config.disposable && report?.notLeft === undefined
      return report && (hasDeparted || (report.unsaved.length === 0 && !report.notUndone)) ? 0 : 1
    })
    return exiting
  }
  return { stopAndExit: onRequest, exiting: () => exiting }
}
