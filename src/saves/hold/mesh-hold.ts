import { encodeMessage } from '../../base/codec/encode.js'
import { MessageType } from '../../base/codec/message-type.js'
import type { WireTuple } from '../../base/codec/wire-value.js'
import { NotFoundError, OverloadedError, SiloMeshError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { pause } from '../../base/util/deadline.js'
import { uuidV7 } from '../../base/util/uuid.js'
import type { PeerLink } from '../../mesh/gossip/core/peer.js'
import { PeerRequests } from '../../mesh/link/peer-requests.js'
import type { StoppedMember } from '../../mesh/membership/core/stopped-member.js'
import type { StoppedMembers } from '../../mesh/membership/stopped-members.js'
import {
  answerFromTuple,
  answerToTuple,
  type HoldAnswer,
  type HoldRequest,
  requestFromTuple,
  requestToTuple,
} from './core/hold-messages.js'
import { type Absence, judgeHold, type Participation, type Verdict } from './core/verdict.js'
import type { ServerHold } from './server-hold.js'

const REPEAT_MS = 250
/** How long a server may leave a request to reconcile, or a release, unanswered. */
const ANSWER_TIMEOUT_MS = 3_000
/** The fractions of a hold's time limit after which the backup stops waiting for a server's answer, and for its writes. */
const HOLDING_FRACTION = 0.6
const CATCHING_UP_FRACTION = 0.8
/** A backup only probes the stores between its pass and its hold, so an older pass is that of an abandoned backup. */
const PASS_VALID_MS = 30_000

export interface MeshHoldParts {
  readonly serverId: string
  readonly environment: Pick<Environment, 'clock' | 'random' | 'scheduler'>
  readonly here: ServerHold
  /** The servers that may write, this one included. */
  readonly members: () => readonly string[]
  readonly stoppedMembers: Pick<StoppedMembers, 'isHeldHere' | 'read'>
  readonly linkTo: (server: string) => PeerLink | undefined
  /** The worlds that this server does not host, by a server that does. */
  readonly worldsElsewhere: () => ReadonlyMap<string, string>
  /** Resolves when this server's journal has all that these servers and the strong keys hold. */
  readonly catchUp: (servers: readonly string[], timeoutMs: number) => Promise<void>
  /** @throws unless this server knows its mesh and may write */
  readonly requireReady: () => void
}

interface Attempt {
  readonly request: HoldRequest
  readonly beganMs: number
  /** The servers that have linked during the hold. */
  readonly late: Set<string>
  held?: readonly Pick<Participation, 'held' | 'server'>[]
  /** The stopped members that had left a report of their writes in the strong keys before the hold. */
  readonly stopped: Map<string, StoppedMember & { readonly isCopied: boolean }>
  lag?: string
}

/**
 * Coordinates a *hold*, in which all servers pause their moves and saves so that a backup of this one matches the
 * game's store. It also passes the requests of other coordinators to this server's `ServerHold`.
 */
export class MeshHold {
  /** The latest `reconcile`. The hold that follows it takes its id, so that each server can tell whether it has had that pass. */
  private pass: { readonly id: string; validUntilMs: number } | undefined
  private readonly requests: PeerRequests<HoldAnswer>
  /** The latest hold that this server has asked for, until its release. */
  private attempt: Attempt | undefined

  constructor(private readonly parts: MeshHoldParts) {
    this.requests = new PeerRequests(parts.environment.scheduler)
  }

  /**
   * Has every server reconcile the saves of its offline players, and yields how many are left until none is. The later
   * hold reports failures.
   */
  async *reconcile(): AsyncGenerator<number> {
    const { environment, members, requireReady } = this.parts
    requireReady()
    const request = { step: 'reconcile', id: uuidV7(environment), limitMs: 0 } as const
    // Later rounds only extend the pass, since an id that one hold has taken must not serve another.
    const pass = { id: request.id, validUntilMs: 0 }
    this.pass = pass
    for (let working = members(); working.length > 0; ) {
      const untilMs = this.nowMs() + ANSWER_TIMEOUT_MS
      const answers = await Promise.all(working.map((server) => this.ask(server, request, untilMs)))
      pass.validUntilMs = this.nowMs() + PASS_VALID_MS
      const counts = answers.map((answer) => (typeof answer === 'string' ? 0 : answer.count))
      working = working.filter((_, index) => counts[index]! > 0)
      yield counts.reduce((sum, count) => sum + count, 0)
      if (working.length > 0) await pause(environment.scheduler, REPEAT_MS)
    }
  }

  /**
   * Resolves with the id of a hold once this server's journal and the game's store may be copied. It goes on without the
   * servers that it cannot hold.
   * @throws OverloadedError while an earlier hold lasts, NotRunningError
   */
  async begin(limitMs: number): Promise<string> {
    const { catchUp, environment, members, requireReady, stoppedMembers } = this.parts
    requireReady()
    const reports = await stoppedMembers.read(members())
    const beganMs = this.nowMs()
    if (this.attempt && beganMs < this.attempt.beganMs + this.attempt.request.limitMs)
      throw new OverloadedError('another backup holds the mesh; try again when it has ended')
    const id = this.pass && beganMs < this.pass.validUntilMs ? this.pass.id : uuidV7(environment)
    const request = { step: 'hold', id, limitMs } as const
    this.pass = undefined
    const attempt: Attempt = { request, beganMs, late: new Set(), stopped: new Map() }
    this.attempt = attempt
    const held = await Promise.all(
      members().map(async (server) => ({
        server,
        held: await this.ask(server, request, beganMs + HOLDING_FRACTION * limitMs),
      })),
    )
    const reachable = held.filter((each) => each.held !== 'unreachable' && each.held !== 'silent')
    try {
      const timeoutMs = Math.max(1, Math.ceil(beganMs + CATCHING_UP_FRACTION * limitMs - this.nowMs()))
      await catchUp(
        reachable.map(({ server }) => server),
        timeoutMs,
      )
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      attempt.lag = error.message
    }
    for (const each of held) {
      const report = typeof each.held === 'string' && reports.get(each.server)
      if (report) attempt.stopped.set(each.server, { ...report, isCopied: stoppedMembers.isHeldHere(report) })
    }
    attempt.held = held
    return request.id
  }

  /**
   * Extends the hold to a server that has linked since it began. The backup still counts that server as missed, but its
   * logins must not mistake the paused servers for stalled ones, and take their saves over.
   */
  linkOpened(server: string): void {
    if (!this.attempt) return
    const { beganMs, late, request } = this.attempt
    const untilMs = beganMs + request.limitMs
    const limitMs = Math.floor(untilMs - this.nowMs())
    if (limitMs <= 0) return
    late.add(server)
    void this.ask(server, { ...request, limitMs }, untilMs)
  }

  /**
   * Ends the hold, once the backup has its snapshots of the journal and the store, and returns whether they match.
   * @throws NotFoundError
   */
  async release(id: string): Promise<Verdict> {
    const { members, serverId, stoppedMembers, worldsElsewhere } = this.parts
    const { attempt } = this
    if (attempt?.request.id !== id || !attempt.held)
      throw new NotFoundError(
        'this server does not know that hold: it has restarted, or another backup has begun',
      )
    this.attempt = undefined
    const request = { ...attempt.request, step: 'release' } as const
    for (const server of attempt.late) void this.ask(server, request, this.nowMs() + ANSWER_TIMEOUT_MS)
    const answers = attempt.held.map(async ({ held, server }) => {
      const untilMs = this.nowMs() + (held === 'unreachable' ? 0 : ANSWER_TIMEOUT_MS)
      return { server, held, released: await this.ask(server, request, untilMs) }
    })
    const [reports, answered] = await Promise.all([
      stoppedMembers.read([...attempt.stopped.keys()]),
      Promise.all(answers),
    ])
    const participations = answered.map((each): Participation => {
      const before = attempt.stopped.get(each.server)
      const hasStayedStopped = reports.get(each.server)?.revision === before?.revision
      return { ...each, stopped: before && { ...before, hasStayedStopped } }
    })
    const copy = {
      server: serverId,
      members: members(),
      worldsElsewhere: worldsElsewhere(),
      lag: attempt.lag,
    }
    return judgeHold(participations, copy)
  }

  /** @throws FrameError */
  receive(server: string, type: number, tuple: WireTuple): void {
    const request = requestFromTuple(tuple)
    if (type === MessageType.holdAnswer)
      this.requests.answered(server, keyOf(request), answerFromTuple(tuple))
    else
      this.parts.here.answer(request, (answer) =>
        this.parts.linkTo(server)?.sendControl(encodeMessage(answerToTuple(request, answer))),
      )
  }

  /** Repeats a request until it is answered. Only a release waits for a lost link, since moves are held until it arrives. */
  private async ask(server: string, request: HoldRequest, untilMs: number): Promise<HoldAnswer | Absence> {
    const { here, linkTo, serverId } = this.parts
    const key = keyOf(request)
    const send = () => {
      if (server === serverId) here.answer(request, (answer) => this.requests.answered(server, key, answer))
      else linkTo(server)?.sendControl(encodeMessage(requestToTuple(request)))
    }
    do {
      if (request.step !== 'release' && server !== serverId && !linkTo(server)) return 'unreachable'
      const answer = await this.requests.ask({ server, key, send, timeoutMs: REPEAT_MS })
      if (answer) return answer
    } while (this.nowMs() < untilMs)
    return 'silent'
  }

  private nowMs(): number {
    return this.parts.environment.clock.monotonicMs()
  }
}

function keyOf({ id, step }: HoldRequest): string {
  return `${step} ${id}`
}
