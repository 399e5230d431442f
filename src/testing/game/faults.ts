import type { Host, Stage } from './hosts.js'
import type { FaultStep } from './plan.js'
import type { Players } from './players.js'
import { diceOf } from './story.js'

/** A freeze cannot be ended early, and the count waits for it. */
const MAX_FREEZE_MS = 8_000
/** Long enough for players to act on, and shorter than the time after which their moves are refused. */
const OUTAGE_BEFORE_CRASH_MS = 1_000

/** A server steps aside only after a stall of seven seconds, which is longer than most faults. */
const STALL_FACTOR = 3
const MAX_STALL_MS = 90_000

interface Cut {
  readonly host: Host
  readonly from: 'database' | 'peers' | 'full disk' | 'stalled disk'
}

const isOfDisk = ({ from }: Cut) => from === 'full disk' || from === 'stalled disk'

/** Injects the faults of a plan. Lost disks, restores and failovers are not among them, since those may cost items in any game. */
export class Faults {
  /** The cuts that are in force. They may overlap. */
  private readonly cuts = new Set<Cut>()
  private endAll!: () => void
  private readonly ended = new Promise<void>((resolve) => {
    this.endAll = resolve
  })

  constructor(
    private readonly stage: Stage,
    private readonly hosts: readonly Host[],
    private readonly players: Players,
  ) {}

  /** Lets every fault heal now. */
  end(): void {
    this.endAll()
  }

  /** Resolves when the fault has healed. */
  async strike(step: FaultStep): Promise<void> {
    const { hosts, players } = this
    const { fault, player } = step
    const host = players.hostOf(player) ?? hosts[step.host]!
    const isOfPlayer = fault === 'logout' || fault === 'switch' || fault === 'second login'
    if (!isOfPlayer && host.process.stage !== 'running') return
    this.stage.story.faults.push(fault)
    if (!isOfPlayer) return this.strikeHost(host, step)
    if (fault !== 'second login') players.leave(player)
    const next = hosts[fault === 'switch' ? (host.index + 1) % hosts.length : step.host]!
    // A login dies with its server, so nothing may wait for it.
    if (fault !== 'logout') void players.logIn(player, next, diceOf(step.seed))
  }

  private async strikeHost(host: Host, { fault, forMs }: FaultStep): Promise<void> {
    const { mesh, story } = this.stage
    if (fault === 'partition') return this.cut({ host, from: 'peers' }, forMs)
    if (fault === 'database outage') return this.cut({ host, from: 'database' }, forMs)
    if (fault === 'full disk') return this.cut({ host, from: fault }, forMs)
    if (fault === 'stalled disk')
      return this.cut({ host, from: fault }, Math.min(STALL_FACTOR * forMs, MAX_STALL_MS))
    if (fault === 'freeze') {
      const frozenMs = Math.min(forMs, MAX_FREEZE_MS)
      story.tell(`${host.id} freezes for ${frozenMs / 1_000} s`)
      return mesh.freeze(host.id, frozenMs)
    }
    host.process.stage = 'stopping'
    if (fault === 'outage and crash') await this.cut({ host, from: 'database' }, OUTAGE_BEFORE_CRASH_MS)
    if (fault === 'restart') {
      this.cureDisk(host)
      story.tell(`${host.id} stops`)
      await host.process.server.stop()
    } else story.tell(`${host.id} ${fault === 'power cut' ? 'loses its power' : 'crashes'}`)
    host.kill(fault === 'power cut')
    this.cureDisk(host)
    await this.last(forMs)
    story.tell(`${host.id} starts again`)
    await host.launch()
    await host.boot()
  }

  private async cut(cut: Cut, forMs: number): Promise<void> {
    const what = isOfDisk(cut) ? `has a ${cut.from}` : `is cut off from its ${cut.from}`
    this.stage.story.tell(`${cut.host.id} ${what} for up to ${forMs / 1_000} s`)
    this.cuts.add(cut)
    this.applyCuts()
    await this.last(forMs)
    this.cuts.delete(cut)
    this.applyCuts()
  }

  /** A server can neither stop cleanly nor start without its disk, and the game's code has no part in either. */
  private cureDisk(host: Host): void {
    const ofDisk = [...this.cuts].filter((cut) => cut.host === host && isOfDisk(cut))
    for (const cut of ofDisk) this.cuts.delete(cut)
    if (ofDisk.length > 0) this.applyCuts()
  }

  private applyCuts(): void {
    const { mesh } = this.stage
    mesh.heal()
    for (const { from, host } of this.cuts) {
      if (from === 'database') mesh.cutDatabase(host.id)
      else if (from === 'full disk') mesh.fillDisk(host.id)
      else if (from === 'stalled disk') mesh.stallDisk(host.id)
      else for (const other of this.hosts) if (other !== host) mesh.cut(host.id, other.id)
    }
  }

  private last(ms: number): Promise<void> {
    return Promise.race([this.stage.mesh.after(ms), this.ended])
  }
}
