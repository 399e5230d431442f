import { type EventEmitter, once } from 'node:events'
import { setTimeout as sleep } from 'node:timers/promises'
import { type Bot, createBot } from 'mineflayer'
import { SLOT } from '../plugin/chest-window.js'
import type { Game, GameServer } from './game.js'
import { type CHEST, type GameStack, MACHINES } from './stage.js'

const PATIENCE_MS = 60_000
const CLICK_PAUSE_MS = 120
const CLICKS_PER_VISIT = 25
/** The modes of a click. */
const PICK_UP = 0
const DROP = 4
const SEARCHES = ['EXCALIBUR', 'long way', 'diamond', 'ticket 4', 'raw iron', 'oak']

/** What the bots have done and seen, all together. */
export class Tally {
  clicks = 0
  logins = 0
  /** Logins that were told to wait for the server that has the inventory. */
  waits = 0
  /** Logins with a save that an absent server has yet to reconcile. */
  takeOvers = 0
  searches = 0
  pages = 0
  /** Disconnects between a click and its answer. */
  dropouts = 0
  /** Clicks after which the bot's own inventory held more or fewer items. */
  moves = 0
  /** The moves out of the storage among them. */
  takes = 0
  /** Visits to another server than the player's previous one. */
  switches = 0
  /** Stacks that a bot had on its cursor when it opened the chest or left. */
  cursors = 0
  /** Logins of a player who was still on the other server. */
  secondLogins = 0
  /** Stacks that have passed between two players, or from the barrel to a player. */
  deals = 0
}

/** The connection ended, which the play causes all the time. */
class Disconnected extends Error {}

/** A player who goes from server to server, and clicks at random in the shared chest. */
export class Player {
  /** The server on which the player has moved items during the present visit. */
  activeOn: GameServer | undefined
  /** If set, the next visit ends with a second login, and this is called just before that with the first server. */
  beforeSecondLogin: ((first: GameServer) => void) | undefined
  private previous: GameServer | undefined

  constructor(
    readonly name: string,
    private readonly tally: Tally,
    private readonly game: Game,
  ) {}

  async play(servers: readonly GameServer[], firstServer: number, isOver: () => boolean): Promise<void> {
    for (let visit = firstServer; !isOver(); visit++) {
      const server = servers[visit % servers.length]!
      try {
        if (server.isUp) await this.visit(server, servers[(visit + 1) % servers.length]!, isOver)
      } catch (error) {
        if (!(error instanceof Disconnected)) throw error
      }
      this.activeOn = undefined
      await sleep(200)
    }
  }

  /** The inventory as the client receives it after one more login, and the player's debts. */
  async inventory(server: GameServer): Promise<GameStack[]> {
    const untilMs = Date.now() + PATIENCE_MS
    for (;;) {
      try {
        await this.awaitCorrections(server)
        using connection = await this.logIn(server)
        const stacks = connection.bot.inventory.slots.flatMap((stack) =>
          stack ? [this.game.stackOf(stack)] : [],
        )
        return [...stacks, ...(await server.ask('reconciled-debts'))]
      } catch (error) {
        if (!(error instanceof Disconnected) || Date.now() > untilMs) throw error
      }
    }
  }

  /** A save that was taken over is reconciled only while its player is logged in. */
  private async awaitCorrections(server: GameServer): Promise<void> {
    using _connection = await this.logIn(server)
    await server.ask('reconciled-debts')
  }

  private async visit(server: GameServer, other: GameServer, isOver: () => boolean): Promise<void> {
    const { game, tally } = this
    using connection = await this.logIn(server)
    if (this.previous && this.previous !== server) tally.switches += 1
    this.previous = server
    const { bot } = connection
    const drawn = (action: () => unknown) =>
      connection.after(action, bot, `setWindowItems:${bot.currentWindow?.id}`)
    const opened = (action: () => unknown) => connection.after(action, bot, 'windowOpen')
    if (game.allowsDrops) {
      await connection.handleOwnStack(DROP)
      await connection.handleOwnStack(PICK_UP)
    }
    await opened(() => (game.chest ? connection.useBlock(game.chest) : bot.chat(game.command)))
    let before = carried(bot)
    for (let click = 0; click < CLICKS_PER_VISIT && !isOver(); click++) {
      await sleep(CLICK_PAUSE_MS)
      if (Math.random() < 0.1) {
        await opened(() => bot.chat(`${game.command} ${Math.random() < 0.7 ? pick(SEARCHES) : ''}`.trim()))
        tally.searches += 1
      }
      if (game.allowsDeals && Math.random() < 0.2) connection.deal(server)
      const slot = chooseSlot(bot)
      await drawn(() => connection.click(slot))
      tally.clicks += 1
      if (slot === SLOT.next || slot === SLOT.previous) tally.pages += 1
      // A deal changes the inventory too, and must not pass for a move of the chest.
      if (connection.hasDealt) before = carried(bot)
      connection.hasDealt = false
      if (carried(bot) !== before) {
        tally.moves += 1
        if (carried(bot) > before) tally.takes += 1
        before = carried(bot)
        this.activeOn = server
      }
    }
    const leaving = game.allowsDrops ? pick(['clicking', 'holding', 'twice']) : 'clicking'
    if ((leaving === 'twice' || this.beforeSecondLogin) && other.isUp)
      return await this.logInTwice(connection, server, other)
    if (leaving === 'holding') {
      await opened(() => bot.chat('/chest'))
      return await connection.handleOwnStack(PICK_UP)
    }
    // Leaving in the same instant as a take, which may have to wait for rights.
    connection.click(0)
    tally.dropouts += 1
  }

  /** What the player drops on the first server exists twice if the second one loads a save from before that. */
  private async logInTwice(first: Connection, server: GameServer, other: GameServer): Promise<void> {
    first.bot.closeWindow(first.bot.currentWindow!)
    await first.handleOwnStack(DROP)
    const announce = this.beforeSecondLogin
    this.beforeSecondLogin = undefined
    announce?.(server)
    using _second = await this.logIn(other)
    this.tally.secondLogins += 1
    await first.handleOwnStack(DROP)
  }

  private async logIn(server: GameServer): Promise<Connection> {
    const connection = new Connection(this.name, server.setup.gamePort, this.game.version)
    connection.bot.on('messagestr', (text) => {
      if (text.includes('Please wait')) this.tally.waits += 1
      if (text.includes('continue from your last save')) this.tally.takeOvers += 1
      if (text.includes('changed hands')) connection.hasDealt = true
      if (/^\d+ of \S+ changed hands/.test(text)) this.tally.deals += 1
      if (text.includes('inventory is loaded')) connection.events.emit('loaded')
    })
    connection.bot._client.on('set_cursor_item', ({ contents }) => {
      if (contents?.itemCount > 0) this.tally.cursors += 1
    })
    await connection.after(() => undefined, connection.events, 'loaded')
    this.tally.logins += 1
    return connection
  }
}

class Connection implements Disposable {
  readonly bot: Bot
  hasDealt = false
  private readonly ended = new AbortController()
  private stateId = 0

  constructor(username: string, port: number, version: string) {
    this.bot = createBot({
      host: '127.0.0.1',
      port,
      username,
      version,
      auth: 'offline',
      physicsEnabled: false,
      hideErrors: true,
      logErrors: false,
    })
    this.bot._client.on('window_items', ({ stateId }) => (this.stateId = stateId))
    // Minestom updates the player's slots apart from the open window. A real client shows them there, but mineflayer not.
    this.events.on('setWindowItems:0', () => {
      const { currentWindow, inventory } = this.bot
      const own = inventory.slots.slice(inventory.inventoryStart, inventory.inventoryEnd)
      currentWindow?.slots.splice(SLOT.inventory, own.length, ...own)
    })
    this.bot.on('end', () => this.ended.abort())
    this.bot.on('error', () => this.ended.abort())
  }

  get events(): EventEmitter {
    return this.bot as unknown as EventEmitter
  }

  /** `activateBlock` would first wait for the bot to turn its head, which needs the physics that is switched off. */
  useBlock(location: typeof CHEST): void {
    const cursor = { cursorX: 0.5, cursorY: 0.5, cursorZ: 0.5 }
    this.bot._client.write('block_place', {
      hand: 0,
      location,
      direction: 1,
      ...cursor,
      insideBlock: false,
      sequence: 0,
    })
  }

  deal({ setup }: GameServer): void {
    const friend = pick(Object.keys(this.bot.players).filter((name) => name !== this.bot.username))
    if (this.ended.signal.aborted) return
    if (setup.name === 'lobby' && (!friend || Math.random() < 0.5)) this.useBlock(MACHINES.lobby.position)
    else if (friend) this.bot.chat(`/hand ${friend}`)
  }

  /** Sends the packet itself, because `clickWindow` would change the bot's slots by its own prediction. */
  click(slot: number, mode = Math.random() < 0.6 ? 1 : 0): void {
    const hashesStacks = this.bot.registry.version['>=']('1.21.5')
    const claims = { changedSlots: [], cursorItem: hashesStacks ? undefined : { present: false } }
    this.bot._client.write('window_click', {
      windowId: this.bot.currentWindow?.id ?? 0,
      stateId: this.stateId,
      slot,
      mouseButton: 0,
      mode,
      ...claims,
    })
  }

  /** Lifts one of the player's stacks, or drops an item of it. */
  async handleOwnStack(mode: typeof PICK_UP | typeof DROP): Promise<void> {
    const { inventoryEnd, inventoryStart, slots } = this.bot.currentWindow ?? this.bot.inventory
    const slot = pick(
      slots.flatMap((stack, at) => (stack && at >= inventoryStart && at < inventoryEnd ? [at] : [])),
    )
    if (slot !== undefined && !this.ended.signal.aborted) this.click(slot, mode)
    await sleep(CLICK_PAUSE_MS)
  }

  /** Does something, and waits for the server's reaction. @throws Disconnected */
  async after(action: () => unknown, emitter: object, event: string): Promise<void> {
    const timeout = AbortSignal.timeout(PATIENCE_MS)
    try {
      const reaction = once(emitter as EventEmitter, event, {
        signal: AbortSignal.any([this.ended.signal, timeout]),
      })
      await Promise.all([reaction, this.ended.signal.aborted || action()])
    } catch (error) {
      if (timeout.aborted) throw new Error(`${this.bot.username} has waited in vain for ${event}`)
      throw this.ended.signal.aborted ? new Disconnected() : error
    }
  }

  [Symbol.dispose](): void {
    this.bot.end()
  }
}

function chooseSlot({ currentWindow }: Bot): number {
  const filled = (first: number, end: number) =>
    (currentWindow?.slots ?? []).flatMap((stack, slot) =>
      stack && slot >= first && slot < end ? [slot] : [],
    )
  const choice = Math.random()
  const slots =
    choice < 0.12
      ? [SLOT.previous, SLOT.next].flatMap((slot) => filled(slot, slot + 1))
      : choice < 0.55
        ? filled(SLOT.inventory, SLOT.end)
        : filled(0, SLOT.items)
  return pick(slots) ?? SLOT.status
}

function carried({ currentWindow }: Bot): number {
  return (currentWindow?.slots.slice(SLOT.inventory) ?? []).reduce(
    (sum, stack) => sum + (stack?.count ?? 0),
    0,
  )
}

function pick<Choice>(choices: readonly Choice[]): Choice | undefined {
  return choices[Math.floor(Math.random() * choices.length)]
}
