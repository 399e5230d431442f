import { SaveGroupEndedError, SaveInUseError, TogetherRefusedError } from '../../../src/base/model/errors.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { GameServer, LoadOptions, LoggedIn } from '../../../src/server/game-server.js'
import { type DealerState, hasCheats, isPlayer } from '../../run/dealers.js'
import { type Run, textOf } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { hasCode } from '../counters.js'
import type { Line } from './line.js'
import { attachMachines } from './machines.js'
import { bank, confirm, DEAL_REFUSALS, deal, type Party, passToFriends, setSaveable } from './moves.js'

const RELOAD_MS = 300
/** The share of actions that another one follows in the same turn, so that groups merge and logouts meet them. */
const BURST_SHARE = 0.35
const SPOILT_MS = 500
/** The share of a storm's actions that are cheats, in a run that has any. */
const CHEAT_SHARE = 0.015
/** Some cheats outlast the ten seconds for a repair. */
const CHEATS_MS = [300, 1_000, 3_000, 12_000] as const

/** What the games of all servers go by. */
export interface Plan {
  /** Players act in a storm and in a calm, and only a storm has faults. */
  readonly phase: 'storm' | 'rest' | 'calm'
  readonly isBackingUp: boolean
  readonly chunks: readonly string[]
  /** The longest pause between two turns of a game. */
  readonly mostTickMs: number
  /** The server that should have each save loaded. */
  readonly homes: ReadonlyMap<string, number>
  switchServer(player: string): void
}

/** The game in one process. It loads the saves that belong there, again whenever their sessions end, and lets the players act. */
export class Zone {
  private readonly loaded = new Map<string, Party>()
  private readonly loading = new Set<string>()

  constructor(
    private readonly run: Run,
    private readonly plan: Plan,
    private readonly game: GameServer<DealerState, DealerState>,
    readonly line: Line,
    private readonly random: SeededRandom,
  ) {}

  get parties(): Party[] {
    return this.line.isAlive ? [...this.loaded.values()].filter(({ session }) => !session.signal.aborted) : []
  }

  async play(): Promise<void> {
    const { game, line, plan, random } = this
    while (line.server.node === game.node) {
      for (const [id, home] of plan.homes) if (home === line.server.number) this.keepLoaded(id)
      for (const party of this.parties)
        if (!plan.homes.has(party.id)) this.watch('unload', confirm(this.run, party, 'close'))
      if (plan.phase !== 'rest')
        do this.watch('play', this.act())
        while (random.chance(BURST_SHARE))
      await pauseOf(game.node, plan.phase === 'rest' ? RELOAD_MS : random.uniform() * plan.mostTickMs)
    }
  }

  private keepLoaded(id: string): void {
    if (this.loading.has(id) || this.loaded.get(id)?.session.signal.aborted === false) return
    this.loading.add(id)
    const allowNext = () => this.run.cluster.after(RELOAD_MS, () => this.loading.delete(id))
    this.watch(`load ${id}`, this.load(id).finally(allowNext))
  }

  private async load(id: string): Promise<void> {
    const { game, plan, run } = this
    const onSaveFailed = hasCheats(run) && this.random.chance(0.3) ? () => {} : undefined
    const options = { onEnded: (reason: Error) => this.ended(id, reason), onSaveFailed }
    const chunk = plan.chunks.includes(id) ? await game.loadChunk(id, options) : undefined
    const { session, state } = chunk ?? (await this.logIn(id, options))
    this.loaded.set(id, { id, session, state })
    if (session.awaitedServers.length > 0) run.coverage.count('deals', 'take-over')
    if (chunk) await attachMachines(id, chunk)
  }

  /** Some players are first told that they are online elsewhere, and then choose to end that session. */
  private logIn(id: string, options: LoadOptions): Promise<LoggedIn<DealerState>> {
    const { game, random, run } = this
    if (!hasCheats(run) || random.chance(0.5)) return game.logIn(id, options)
    return game.logIn(id, { ...options, refuseOnline: true }).catch((error: unknown) => {
      if (!(error instanceof SaveInUseError)) throw error
      return game.logIn(id, options)
    })
  }

  private ended(id: string, reason: Error): void {
    if (!(reason instanceof SaveGroupEndedError)) return
    this.run.coverage.count('deals', 'ended with its group')
    if (this.plan.phase === 'calm')
      this.run.fail('U13', `${id} has ended in a calm: ${textOf(reason)}`, this.line.server.number)
  }

  private async act(): Promise<void> {
    const { game, plan, random, run } = this
    const parties = random.shuffle(this.parties)
    const player = parties.find(({ state }) => isPlayer(state))
    const others = parties.filter((party) => party !== player)
    if (!player || others.length === 0) return
    if (hasCheats(run) && plan.phase === 'storm' && random.chance(CHEAT_SHARE))
      return this.cheat(player, others)
    const kind = random.uniform()
    if (kind < 0.55) {
      deal(run, game, player, others.slice(0, random.pick([1, 1, 1, 2])), random)
      run.coverage.count('deals', plan.phase === 'calm' ? 'deal in a calm' : 'deal in a storm')
    } else if (kind < 0.87) await bank(player, random)
    else if (kind < 0.93) await confirm(run, parties[0]!, 'save')
    else if (kind < 0.96) await confirm(run, parties[0]!, 'close')
    else if (kind < 0.99) {
      plan.switchServer(player.id)
      // Otherwise a proxy connects the player to the next server at once.
      if (random.chance(0.5)) await confirm(run, player, 'close')
    } else if (plan.phase === 'storm') await this.spoil(player)
  }

  /** A player makes the state unsaveable, perhaps just after a deal, banks everything, and has the last good save loaded again. */
  private async cheat(player: Party, others: readonly Party[]): Promise<void> {
    const { game, plan, random, run } = this
    if (random.chance(0.5)) deal(run, game, player, others.slice(0, 1), random)
    setSaveable(player.state, false)
    this.watch('pass items on', passToFriends(player, others.slice(-2), random))
    const untilUs = run.nowUs + random.pick(CHEATS_MS) * 1_000
    while (run.nowUs < untilUs && plan.phase === 'storm') await pauseOf(game.node, plan.mostTickMs)
    await player.session.close()
  }

  /** For a while the state has a value that cannot be saved. */
  private async spoil({ state }: Party): Promise<void> {
    setSaveable(state, false)
    await pauseOf(this.game.node, this.random.uniform() * SPOILT_MS)
    setSaveable(state, true)
  }

  private watch(what: string, action: Promise<void>): void {
    const { line, run } = this
    run.ask(line.server, what, action, (error) => {
      if (error instanceof TogetherRefusedError) run.coverage.count('deals', 'deal refused')
      if (error !== undefined && !this.isExcused(error))
        run.fail(
          hasCode(error, DEAL_REFUSALS) ? 'U13' : 'O2',
          `cannot ${what} in a ${this.plan.phase}: ${textOf(error)}`,
          line.server.number,
        )
    })
  }

  private isExcused(error: unknown): boolean {
    const { isBackingUp, phase } = this.plan
    if (error instanceof TogetherRefusedError)
      return phase === 'calm'
        ? isBackingUp && error.reason === 'backup'
        : error.retryable || error.reason === 'unsaveable'
    if (error instanceof SaveGroupEndedError) return phase !== 'calm'
    return hasCode(error, DEAL_REFUSALS)
  }
}
