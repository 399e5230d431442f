import { scopeOfKey } from '../../durable/checkpoints/scope.js'
import type { SessionProtections } from '../core/session-protections.js'
import type { SaveParts } from '../save-parts.js'
import type { SaveBacklog, SaveLag } from '../writing/save-schedule.js'
import type { SessionRegistry } from './session-registry.js'

/** The most failing scopes that the status names. */
const MAX_NAMED = 10

/** The sessions of one server, as operators see them. */
export interface SaveActivity {
  /** The players with an open session, including those of games in other processes. */
  readonly players: number
  /** The number of sessions whose saves fail. */
  readonly failing: number
  /** The first few of their scopes. */
  readonly failingScopes: readonly string[]
}

/** What the status, `doctor` and a backup learn of a server's saves, including those of games in other processes. */
export class SaveStatus {
  /** The protections that a game has described to `silo-mesh/server`, which are known before any login. */
  described: SessionProtections | undefined
  /** Set until the database that was named to `silo-mesh/server` first answers. `problem` tells of the latest attempt. */
  unreachedDatabase: { readonly problem?: string } | undefined

  constructor(
    private readonly parts: Pick<SaveParts, 'games' | 'host' | 'log' | 'outdated'>,
    private readonly sessions: SessionRegistry,
  ) {}

  /** How far the stored saves lag behind the sessions of this server. */
  backlog(): SaveBacklog {
    const lags = [...this.lags(), ...this.withheldByEngines()]
    const failing = lags.filter(({ problem }) => problem !== undefined)
    const oldestOf = (some: readonly SaveLag[]) =>
      some.reduce((oldest, lag) => (lag.unsavedMs > oldest!.unsavedMs ? lag : oldest), some[0])
    return {
      sessions: new Set([...lags.map(({ scope }) => scope), ...this.openRemotely()]).size,
      failing: failing.length,
      oldestUnsavedMs: oldestOf(lags)?.unsavedMs ?? 0,
      worst: oldestOf(failing) ?? oldestOf(lags),
      outdated: this.parts.outdated.problem('outdated'),
      doubled: this.parts.outdated.problem('doubled'),
    }
  }

  /** How many players and chunks are being played, here or through the game API. */
  openSessions(): Record<'player' | 'world', number> {
    const embedded = [...this.sessions.all.values()].flatMap(({ isOpen, key }) => (isOpen ? [key] : []))
    const keys = [...embedded, ...this.openRemotely()]
    const player = keys.filter((key) => 'player' in scopeOfKey(key)).length
    return { player, world: keys.length - player }
  }

  activity(): SaveActivity {
    const failing = this.lags().filter(({ problem }) => problem !== undefined)
    return {
      players: this.openSessions().player,
      failing: failing.length,
      failingScopes: failing.slice(0, MAX_NAMED).map(({ scope }) => scope),
    }
  }

  /** The scopes that games in other processes have open, unless those games are known to have ended. */
  playedRemotely(): string[] {
    return this.openRemotely().filter((key) => this.parts.games.mayBePlayed(key))
  }

  /** A game in another process reports only the sessions whose saves fail. */
  private lags(): SaveLag[] {
    const embedded = [...this.sessions.all.values()].flatMap((session) =>
      session.isOpening ? [] : [session.lag],
    )
    return [...embedded, ...this.parts.games.failing()]
  }

  /** An engine's game that confirms no autosave reports no failure either, so only the age of its insertions shows it. */
  private withheldByEngines(): SaveLag[] {
    const { games, host, log } = this.parts
    const nowMs = host.environment.clock.wallMs()
    return this.openRemotely().flatMap((scope) => {
      const [oldest] =
        log.insertions?.has(scope) && games.isPlayedByEngine(scope) ? log.unsavedMoves(scope) : []
      return oldest
        ? { scope, unsavedMs: Math.max(0, Math.floor(nowMs - oldest.madeAtMs)), problem: undefined }
        : []
    })
  }

  private openRemotely(): string[] {
    const { log } = this.parts
    return log.unreconciled().filter((key) => log.remoteMark(key)?.stage === 'open')
  }
}
