/** A server that has lost the races for the log for this long asks another one for help. */
const STARVING_MS = 50
/** A starving server passes the same command on at most this often. */
const FORWARD_AGAIN_MS = 500
/** How long a server leaves a command to its helper. It then gives the helper up, and appends by itself. */
const HELP_WAIT_MS = 2_000
/** After this time a server races again, to find out whether it still needs its helper. */
const HELP_MS = 30_000
/** A log to which nobody else has written for this long needs no helper. */
const QUIET_MS = 1_000
/** A helper that has not stored a command by then is no help, and its sender tries again. */
const FOREIGN_LIFE_MS = 1_000
/** A starving server asks at most this many authors for help. */
const RECENT_WRITERS = 16
/** It asks only those that have written within this time. */
const WRITER_MS = 5_000

export interface QueuedCommand {
  readonly data: Uint8Array
  readonly isAwaited?: (() => boolean) | undefined
  /** Set for another server's command. */
  readonly foreign?: { readonly from: string; readonly wantsReceipt: boolean; readonly untilMs: number }
  forwardedMs: number
  /** Set while this server leaves the command to its helper. */
  dueMs?: number | undefined
}

export interface CommandQueuePorts {
  /** A larger command fits into no message, so its own server appends it. */
  readonly maxForwardedBytes: number
  nowMs(): number
  forward(to: string, data: Uint8Array, wantsReceipt: boolean): void
  /** Tells a server that has asked for help who helps this one. */
  refer(to: string, helper: string): void
}

/**
 * The commands that wait for a backend's log, and the choice of who appends them (B6).
 *
 * An append succeeds only if nobody else has appended since the last read, so a distant server loses every race against a near
 * one that is busy. It then also passes a command to all servers that have written lately. The first that confirms this with a
 * receipt becomes its helper, and gets further commands at once. The log shows authors, and not who has appended for them, so one
 * that has a helper itself names that.
 * The state machine applies a command once, however many servers append it. Pure.
 */
export class CommandQueue {
  /** By their bytes. Each is removed when the log has it or nobody awaits it, and the owner bounds their number. */
  private readonly commands = new Map<string, QueuedCommand>()
  /** When the latest authors have last written, oldest first. */
  private readonly writers = new Map<string, number>()
  private quietFromMs = Number.NEGATIVE_INFINITY
  private losingSinceMs: number | undefined
  private wantsHelper = false
  private helper: { readonly server: string; readonly untilMs: number } | undefined

  constructor(private readonly ports: CommandQueuePorts) {}

  get size(): number {
    return this.commands.size
  }

  /** Takes a command of this server. */
  add(data: Uint8Array, isAwaited?: () => boolean): void {
    const key = keyOf(data)
    const command = this.commands.get(key) ?? { data, isAwaited, forwardedMs: Number.NEGATIVE_INFINITY }
    this.commands.set(key, command)
    this.leaveToHelper(command)
  }

  /** Takes a command of another server. It is never passed on, so that none can go round in circles. */
  addForeign(data: Uint8Array, from: string, wantsReceipt: boolean): void {
    const helper = this.presentHelper()
    if (wantsReceipt && helper !== undefined && helper !== from) {
      this.ports.refer(from, helper)
      return
    }
    const foreign = { from, wantsReceipt, untilMs: this.ports.nowMs() + FOREIGN_LIFE_MS }
    this.commands.set(keyOf(data), { data, foreign, forwardedMs: Number.POSITIVE_INFINITY })
  }

  /** The commands that this server should append now. They stay until they are `applied`. */
  due(most: number): QueuedCommand[] {
    const nowMs = this.ports.nowMs()
    const due: QueuedCommand[] = []
    for (const [key, command] of this.commands) {
      if (due.length === most) break
      // A write that has timed out must not surprise its caller minutes later, when the log falls quiet.
      if (command.foreign ? nowMs >= command.foreign.untilMs : command.isAwaited?.() === false) {
        this.commands.delete(key)
        continue
      }
      if (command.dueMs !== undefined && nowMs >= Math.min(command.dueMs, this.quietFromMs)) {
        if (nowMs >= command.dueMs) this.helper = undefined
        command.dueMs = undefined
      }
      if (command.dueMs === undefined) due.push(command)
    }
    if (due.length === 0) this.losingSinceMs = undefined
    return due
  }

  /** Called for each command of the log. `writer` is its author, if that is another server. */
  applied(data: Uint8Array, writer: string | undefined): void {
    if (this.commands.size > 0) this.commands.delete(keyOf(data))
    if (writer === undefined) return
    const nowMs = this.ports.nowMs()
    this.writers.delete(writer)
    this.writers.set(writer, nowMs)
    if (this.writers.size > RECENT_WRITERS) this.writers.delete(this.writers.keys().next().value!)
    this.quietFromMs = nowMs + QUIET_MS
  }

  /** This server has appended these commands. Returns the servers that get a receipt. */
  won(commands: readonly QueuedCommand[]): Set<string> {
    this.losingSinceMs = undefined
    // Two servers must not end up working for each other.
    if (commands.some(({ foreign }) => foreign)) this.helper = undefined
    return new Set(commands.flatMap(({ foreign }) => (foreign?.wantsReceipt ? foreign.from : [])))
  }

  /** An append that began at this time has stored nothing. */
  lost(beganMs: number): void {
    const nowMs = this.ports.nowMs()
    this.losingSinceMs ??= beganMs
    if (nowMs - this.losingSinceMs < STARVING_MS) return
    const writers = [...this.writers].flatMap(([server, atMs]) => (nowMs - atMs <= WRITER_MS ? server : []))
    let servers = [...new Set([...(this.helper ? [this.helper.server] : []), ...writers.reverse()])]
    if (servers.length === 0) return
    for (const command of this.commands.values()) {
      if (command.dueMs !== undefined || nowMs - command.forwardedMs < FORWARD_AGAIN_MS) continue
      if (!this.mayForward(command)) continue
      command.forwardedMs = nowMs
      this.wantsHelper = true
      for (const server of servers) this.ports.forward(server, command.data, true)
      // One command finds a helper. The others go to the likeliest one, which is the former helper or the latest author.
      servers = servers.slice(0, 1)
    }
  }

  /** That server has appended a command for this one, or for one that this server has asked. */
  receipt(server: string): void {
    if (!this.wantsHelper) return
    this.wantsHelper = false
    const isNew = server !== this.helper?.server
    const nowMs = this.ports.nowMs()
    this.helper = { server, untilMs: nowMs + HELP_MS }
    for (const command of this.commands.values())
      if (isNew || nowMs - command.forwardedMs >= FORWARD_AGAIN_MS) this.leaveToHelper(command)
  }

  clear(): void {
    this.commands.clear()
    this.losingSinceMs = undefined
    this.helper = undefined
  }

  private presentHelper(): string | undefined {
    const { helper, quietFromMs } = this
    return helper && this.ports.nowMs() < Math.min(helper.untilMs, quietFromMs) ? helper.server : undefined
  }

  private leaveToHelper(command: QueuedCommand): void {
    const helper = this.presentHelper()
    if (helper === undefined || !this.mayForward(command)) return
    const nowMs = this.ports.nowMs()
    command.dueMs ??= nowMs + HELP_WAIT_MS
    command.forwardedMs = nowMs
    this.ports.forward(helper, command.data, false)
  }

  private mayForward({ data, foreign, isAwaited }: QueuedCommand): boolean {
    return !foreign && data.length <= this.ports.maxForwardedBytes && isAwaited?.() !== false
  }
}

function keyOf({ buffer, byteLength, byteOffset }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, byteLength).toString('latin1')
}
