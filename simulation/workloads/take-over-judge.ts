import type { MeshNode } from '../../src/node/mesh-node.js'
import type { MemberStatus } from '../../src/node/status/member-status.js'
import { takeOverFactsOf } from '../../src/saves/core/save-envelope.js'
import { alternateMarkOf, isFenced, parseSaveMark } from '../../src/saves/core/save-mark.js'
import type { StoredSave } from '../../src/saves/save-options.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'

/** A login judges a silence a moment after it has read the store, when it has asked the owner once more. */
const SAMPLING_SLACK_MS = 1_500
/** A server's clock may run a little slower than the judge's. */
const CLOCK_SLACK_MS = 200
/** Logins that are further apart than this do not add up to one wait. */
const MOST_GAP_MS = 6_000
/** The failure detector gives a silent server up within this time. */
const DETECTION_MS = 10_000

/** A login and its session, as the judge sees them. */
export interface Stay {
  readonly server: Server<MeshNode>
  readonly player: string
  readonly usesTakeOver: boolean
  readonly takeOverSilentAfterMs: number | undefined
  /** Whether its game still has the inventory, and the player in its world. */
  readonly isPlaying: boolean
  /** Whether an outage has delayed its logout, nothing else can have spoilt it, and its server has been running since. */
  readonly owesLogout: boolean
}

interface Provenance {
  readonly writer: Stay
  /** The first and the last read of the latest series of logins for this save on each server. */
  readonly wanted: Map<Server<MeshNode>, { readonly firstUs: number; readonly lastUs: number }>
}

const provenances = new WeakMap<StoredSave<unknown>, Provenance>()

/** Judges at the store what one stay does to the saves of others (U4, U5 and U6). */
export class TakeOverJudge {
  private latestRead: StoredSave<unknown> | undefined
  /** When this stay first and last read that save, and the longest silence of its writer at any of those reads. */
  private reads = { firstUs: 0, lastUs: 0, silentMs: 0 }

  constructor(
    private readonly run: Run,
    private readonly stay: Stay,
  ) {}

  read(save: StoredSave<unknown> | undefined): void {
    const { server } = this.stay
    const provenance = save && provenances.get(save)
    const isNew = save !== this.latestRead
    this.latestRead = save
    if (!provenance || !server.node) return
    const { nowUs } = this.run
    const wanted = provenance.wanted.get(server)
    const goesOn =
      wanted !== undefined && (!provenance.writer.isPlaying || nowUs - wanted.lastUs < MOST_GAP_MS * 1_000)
    provenance.wanted.set(server, { firstUs: goesOn ? wanted.firstUs : nowUs, lastUs: nowUs })
    const owner = server.node.members
      .list()
      .find(({ serverId }) => serverId === provenance.writer.server.name)
    if (isNew) this.reads = { firstUs: this.run.nowUs, lastUs: 0, silentMs: 0 }
    this.reads.lastUs = this.run.nowUs
    this.reads.silentMs = Math.max(this.reads.silentMs, longestSilenceOf(owner))
  }

  stored(save: StoredSave<unknown>, replaced: StoredSave<unknown> | undefined): void {
    const { run, stay } = this
    const before = replaced && provenances.get(replaced)
    const mark = parseSaveMark(save.mark)!
    // A login that swaps the mark leaves the state, and with it the writer's consent to a take-over, as it was.
    const isSameSave = isFenced(mark) || isFenced(alternateMarkOf(mark))
    provenances.set(save, isSameSave && before ? before : { writer: stay, wanted: new Map() })
    if (!before || before.writer === stay) return
    const owner = before.writer.server.name
    if (isSameSave && before.writer.owesLogout)
      run.fail('U6', `${owner} has dropped the logout of ${stay.player}`, before.writer.server.number)

    const { carried } = takeOverFactsOf(save.state, `player:${stay.player}`)
    const limitMs = stay.takeOverSilentAfterMs
    if (limitMs === undefined || !carried.some(({ text }) => text === replaced.mark)) return
    run.checked('U5')
    const wantedMs = (run.nowUs - (before.wanted.get(stay.server)?.firstUs ?? run.nowUs)) / 1_000
    if (before.writer.isPlaying && Math.max(wantedMs, this.reads.silentMs) + SAMPLING_SLACK_MS < limitMs)
      run.fail(
        'U5',
        `${stay.player} is taken from ${owner}, which lives, before ${limitMs} ms`,
        stay.server.number,
      )
  }

  /** Whether the login had to succeed, and has instead failed for an owner that does not answer. */
  isLockout(): boolean {
    const { takeOverSilentAfterMs, usesTakeOver } = this.stay
    const writer = this.latestRead && provenances.get(this.latestRead)?.writer
    if (!usesTakeOver || !writer?.usesTakeOver) return false
    const waitedMs = (this.reads.lastUs - this.reads.firstUs) / 1_000
    return takeOverSilentAfterMs === undefined || waitedMs > takeOverSilentAfterMs + CLOCK_SLACK_MS
  }
}

/**
 * Goes by the failure detector's verdict, and not by the time since a heartbeat, from which the product reckons. A server that was
 * never heard has been silent since this one started, which the judge does not follow.
 */
function longestSilenceOf(owner: MemberStatus | undefined): number {
  if (!owner || owner.status === 'unknown') return Number.POSITIVE_INFINITY
  return owner.status === 'alive' ? 0 : owner.forMs + DETECTION_MS
}
