import { InvalidArgumentError } from '../../base/model/errors.js'
import { isThenable } from '../../base/util/host-callback.js'
import { labelled } from '../../platform/async-trace.js'
import type { LoggedIn } from '../../server/game-server.js'
import { drawAmount, fillUp } from './cheats.js'
import { Deed } from './deed.js'
import type { GameLogin, GameTurn } from './definition.js'
import type { Host, HostProcess, Stage } from './hosts.js'
import { fingerprintOf } from './move-watcher.js'
import type { ActionStep } from './plan.js'
import { type Dice, diceOf, NothingThere } from './story.js'

/** The way from a player's client to the server. It also has the game's code run in the server's process, and so not while that is frozen. */
const PACKET_MS = 1

type AnyTurn = GameTurn<unknown, unknown, unknown, unknown, LoggedIn<unknown>>

interface Connection {
  readonly name: string
  readonly on: HostProcess
  readonly closed: AbortController
  /** Undefined until the login has succeeded. */
  user?: LoggedIn<unknown>
}

/** The players' clients, which log in and send actions. */
export class Players {
  /** By player, the ids of the saves that the logins have opened. */
  readonly saveIds = new Map<string, Set<string>>()
  /** Each is removed when it ends, or its server has died. */
  private readonly connections = new Set<Connection>()
  /** How many actions have changed a save. */
  private changes = 0

  constructor(
    private readonly stage: Stage,
    private readonly hosts: readonly Host[],
  ) {}

  hostOf(name: string): Host | undefined {
    return this.open().findLast((each) => each.name === name)?.on.host
  }

  async logIn(name: string, wanted: Host, dice: Dice): Promise<void> {
    const { story, test } = this.stage
    const host = [wanted, ...this.hosts].find((each) => each.process.stage === 'running')
    if (!host) return
    const connection: Connection = { name, on: host.process, closed: new AbortController() }
    this.connections.add(connection)
    await connection.on.pause(PACKET_MS)
    const line = story.tell(
      `${name} logs in on ${host.id}${host.build < test.builds.length - 1 ? ' (older build)' : ''}`,
    )
    try {
      const user = await test.logIn(this.contextOf(connection, dice))
      const scope = user?.session?.scope
      if (!scope || !('player' in scope))
        throw new InvalidArgumentError(
          'logIn must return an object with the state and the session of server.logIn()',
        )
      this.saveIds.set(name, (this.saveIds.get(name) ?? new Set<string>()).add(scope.player))
      if (scope.player !== name) line.text += ` as ${JSON.stringify(scope.player)}`
      line.text += `, with ${connection.on.counter.inState('player', user.state).describe()}`
      connection.user = user
    } catch (error) {
      // A game that has kicked the player has dealt with the failure.
      if (this.connections.has(connection)) story.caught(line, 'logIn', error)
      else line.text += ', which fails'
      this.hangUp(connection)
    }
  }

  leave(name: string): void {
    for (const connection of this.open().filter((each) => each.name === name)) {
      this.stage.story.tell(`${name} leaves ${connection.on.host.id}`)
      this.hangUp(connection)
    }
  }

  leaveAll(): void {
    for (const connection of this.open()) this.hangUp(connection)
  }

  async act(step: ActionStep): Promise<void> {
    const dice = diceOf(step.seed)
    const own = this.open().filter(({ name }) => name === step.player)
    if (own.length === 0) return this.logIn(step.player, this.hosts[step.host]!, dice)
    const connection = dice.pick(own)
    await connection.on.pause(PACKET_MS)
    if (connection.user && this.connections.has(connection))
      await this.perform(step, connection, connection.user, dice)
  }

  private async perform(
    step: ActionStep,
    connection: Connection,
    me: LoggedIn<unknown>,
    dice: Dice,
  ): Promise<void> {
    const { story, test } = this.stage
    const { action } = step
    const { name, on } = connection
    const line = story.tell(`${name} on ${on.host.id}: ${action}`)
    const deed = new Deed(`${line.text} goes on`, { name: action, line })
    deed.states.add(me.state)
    story.deeds.push(deed)
    const turn = this.turnOf(step, connection, deed, dice)
    const chunks = () => fingerprintOf([...on.chunks.values()])
    const before = { me: fingerprintOf(me.state), chunks: chunks(), changes: this.changes }
    on.moves.begin(deed)
    try {
      const result = labelled(deed, () => test.actions[action]!(turn))
      deed.hasChangedSave = fingerprintOf(me.state) !== before.me || chunks() !== before.chunks
      if (!deed.hasChangedSave && isThenable(result)) {
        await result
        // What has changed during a wait may be the work of another action.
        deed.hasChangedSave = fingerprintOf(me.state) !== before.me && this.changes === before.changes
      }
      if (deed.hasChangedSave) this.changes++
      if (isThenable(result)) await result
    } catch (error) {
      // The library has guarded the game against what a cheat has sent.
      if (deed.hasOddAmount && error instanceof InvalidArgumentError)
        line.text += `, refused with ${error.code}`
      else story.caught(line, action, error)
    }
    on.moves.resumed(deed)
  }

  private turnOf({ partner }: ActionStep, connection: Connection, deed: Deed, dice: Dice): AnyTurn {
    const { name, on } = connection
    const { line } = deed.action!
    const near = this.open().filter((each) => each.on === on && each.user && each.name !== name)
    const other = near.find((each) => each.name === partner) ?? near[0]
    const met = new Set<Connection>()
    const meet = (whom: Connection) => {
      if (!met.has(whom)) line.text += ` with ${whom.name}`
      met.add(whom)
      deed.states.add(whom.user!.state)
      return whom.user!
    }
    return {
      ...this.contextOf(connection, dice),
      me: connection.user!,
      get other() {
        if (!other) throw new NothingThere('nobody else is there')
        return meet(other)
      },
      get anyone() {
        return meet(partner === name ? connection : (other ?? connection))
      },
      amount(most) {
        const { amount, isOdd } = drawAmount(dice, most)
        if (isOdd) line.text += `, sending ${amount}`
        deed.hasOddAmount ||= isOdd
        return amount
      },
      fill(owner, item, options) {
        const added = fillUp(on, dice, owner?.state, { item, by: options?.by })
        on.context.made(owner, { [item]: added }, { gift: true })
      },
    }
  }

  private contextOf(connection: Connection, dice: Dice): GameLogin<unknown, unknown, unknown, unknown> {
    const { closed, name, on } = connection
    const kick = () => {
      if (!this.connections.has(connection)) return
      this.stage.story.tell(`${on.host.id} disconnects ${name}`)
      this.hangUp(connection)
    }
    return { ...on.context, ...dice, app: on.app, name, signal: closed.signal, kick }
  }

  private hangUp(connection: Connection): void {
    this.connections.delete(connection)
    void connection.on.pause(PACKET_MS).then(() => connection.closed.abort())
  }

  private open(): Connection[] {
    for (const each of this.connections) if (each.on.stage === 'dead') this.connections.delete(each)
    return [...this.connections]
  }
}
