import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { GameServer } from '../../../src/server/game-server.js'
import { storesIn } from '../../../src/server/open-stores.js'
import { unstoredDeal } from '../../checkers/deals-whole.js'
import { DEALERS_GAME, type DealerState, hasCheats } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { ambush } from '../saves.js'
import { Database } from './database.js'
import { Line } from './line.js'
import { buildMachines } from './machines.js'
import { isSaveable } from './moves.js'
import { type Plan, Zone } from './zone.js'

/** Players meet more often if only the last servers have any. */
const ZONES = 2
const MOST_TICK_MS = 120
const AWAY_MS = { least: 300, most: 5_000 } as const
/** A server sends a cut or two within this time. */
const STALL_MS = 300
/** Few faults outlast the recommended waits, so half of the runs have these. */
const HASTY = { takeOverAfterMs: 500, takeOverSilentAfterMs: 1_500 } as const

/** Gives every process a `GameServer`, and decides where the players and chunks are. */
export class Town implements Plan {
  phase: Plan['phase'] = 'storm'
  isBackingUp = false
  readonly chunks: readonly string[]
  readonly homes = new Map<string, number>()
  readonly database: Database
  /** The servers whose next processes name another database. */
  readonly misdirected = new Map<number, Database>()
  /** The latest game of each server. */
  readonly games = new Map<number, GameServer<DealerState, DealerState>>()
  /** The description of players in each of those games. A login reads these fields anew, so a change stands for a deployment. */
  readonly releases = new Map<number, { version: number; acceptUpToVersion?: number | undefined }>()
  readonly players: readonly string[]
  readonly hosts: readonly number[]
  readonly mostTickMs: number
  /** The hosts to which players may switch. */
  private openHosts: readonly number[]
  /** The latest game of each host. */
  private readonly zones = new Map<number, Zone>()
  private readonly stormEndsUs: number

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    { hosts = run.members.slice(-ZONES).map(({ number }) => number), mostTickMs = MOST_TICK_MS } = {},
  ) {
    this.database = new Database(run)
    this.hosts = hosts
    this.openHosts = hosts
    this.mostTickMs = mostTickMs
    this.chunks = this.hosts.map((host) => `chunk-${host}`)
    this.players = Array.from({ length: random.integer(4, 8) }, (_, number) => `player-${number}`)
    this.stormEndsUs = run.nowUs + run.options.safetyMs * 1_000
  }

  begin(): void {
    const { random, run } = this
    const quality = {
      oneWayMs: random.pick([2, 20, 75]),
      failureShare: random.pick([0, 0.01, 0.05]),
      faultyUntilUs: this.stormEndsUs,
    }
    const described = {
      ...DEALERS_GAME,
      player: { ...DEALERS_GAME.player, session: random.pick([{}, HASTY]) },
    }
    const version = random.fork('version').integer(0, 1)
    run.onRunning((server, node) => {
      const draw = random.fork(`${server.number} ${server.generation}`)
      const line = new Line(run, server, node, quality, draw.fork('line'))
      const database = this.misdirected.get(server.number) ?? this.database
      const player = { ...described.player, version }
      this.releases.set(server.number, player)
      const game = new GameServer(node, { ...described, player }, storesIn(database.over(line), described))
      this.games.set(server.number, game)
      if (!this.hosts.includes(server.number)) return
      const zone = new Zone(run, this, game, line, draw)
      this.zones.set(server.number, zone)
      run.cluster.within(server, () => void zone.play())
    })
    buildMachines(run, this.chunks)
    this.populate()
    run.cluster.after(run.options.safetyMs, () => {
      this.phase = 'rest'
    })
  }

  populate(): void {
    this.openHosts = this.hosts
    for (const [index, id] of [...this.chunks, ...this.players].entries())
      this.homes.set(id, this.hosts[index % this.hosts.length]!)
  }

  switchServer(player: string): void {
    const others = this.openHosts.filter((host) => host !== this.homes.get(player))
    if (others.length > 0) this.homes.set(player, this.random.pick(others))
  }

  /** Sends the players and chunks of a server to the other hosts, until the town is populated again. */
  evacuate(server: number): void {
    this.openHosts = this.hosts.filter((host) => host !== server)
    for (const [id, home] of this.homes) if (home === server) this.switchServer(id)
  }

  /** The database goes away for all, or one server fails with cuts on their way while some of its players move on. */
  strike(random: SeededRandom): void {
    const awayMs = random.integer(AWAY_MS.least, AWAY_MS.most)
    if (random.chance(0.2)) {
      for (const { line } of this.zones.values()) line.become('away', awayMs)
      return
    }
    const line = this.zones.get(random.pick(this.hosts))?.line
    if (!line?.isAlive) return
    if (random.chance(0.5)) line.become('stalled', STALL_MS)
    else line.become('away', awayMs)
    this.run.cluster.after(STALL_MS, () => {
      ambush(this.run, line, random, this.stormEndsUs)
      for (const player of this.players)
        if (this.homes.get(player) === line.server.number && random.chance(0.5)) this.switchServer(player)
    })
  }

  /** In a settled town each save is loaded at its home alone, is reconciled, and has its deals stored and its hopper emptied. */
  whyUnsettled(): string | undefined {
    const absent = new Set(this.homes.keys())
    for (const [host, { parties }] of this.zones)
      for (const { id, session, state } of parties) {
        absent.delete(id)
        if (this.homes.get(id) !== host) return `${id} is still open on s${host}`
        if (session.awaitedServers.length > 0) return `${id} awaits ${session.awaitedServers.join(', ')}`
        if (Object.values(state.boxes.hopper ?? {}).some(Boolean)) return `the hopper of ${id} is not empty`
        if (hasCheats(this.run) && !isSaveable(state)) return `${id} is still cheating`
        const unstored = unstoredDeal(this.run, id, state.deals)
        if (unstored) return unstored
      }
    return absent.size > 0 ? `${[...absent].join(', ')} cannot be loaded` : undefined
  }
}
