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
/** A helper is drawn from the authors of this many of the latest commands. */
const RECENT_WRITERS = 16

export interface QueuedCommand {
  readonly data: Uint8Array
  /** Set for another server's command. */
  readonly foreign?: { readonly from: string; readonly wantsReceipt: boolean; readonly untilMs: number }
  forwardedMs: number
  /** Set while this server leaves the command to its helper. */
  dueMs?: number | undefined
}

export interface CommandQueuePorts {
  nowMs(): number
  /** A number from 0 up to 1. */
  random(): number
  forward(to: string, data: Uint8Array, wantsReceipt: boolean): void
}

/**
 * The commands that wait for a backend's log, and the choice of who appends them (B6).
 *
 * An append succeeds only if nobody else has appended since the last read, so a distant server loses every race against a near
 * one that is busy. It then also passes its commands to a server that has written lately. One that confirms this with a receipt
 * becomes its helper, and gets further commands at once. Servers before 0.10.0 send no receipt, so nobody relies on them.
 * The state machine applies a command once, however many servers append it. Pure.
 */
export class CommandQueue {
  /** By their bytes. Each is removed when the log has it, and the owner bounds their number. */
  private readonly commands = new Map<string, QueuedCommand>()
  private writers: string[] = []
  private quietFromMs = Number.NEGATIVE_INFINITY
  private losingSinceMs: number | undefined
  private wantsHelper = false
  private helper: { readonly server: string; readonly untilMs: number } | undefined

  constructor(private readonly ports: CommandQueuePorts) {}

  get size(): number {
    return this.commands.size
  }

  /** Takes a command of this server. */
  add(data: Uint8Array): void {
    const nowMs = this.ports.nowMs()
    const command = this.commands.get(keyOf(data)) ?? { data, forwardedMs: Number.NEGATIVE_INFINITY }
    this.commands.set(keyOf(data), command)
    if (!this.helper || nowMs >= Math.min(this.helper.untilMs, this.quietFromMs)) return
    command.dueMs ??= nowMs + HELP_WAIT_MS
    command.forwardedMs = nowMs
    this.ports.forward(this.helper.server, data, false)
  }

  /** Takes a command of another server. It is never passed on, so that none can go round in circles. */
  addForeign(data: Uint8Array, from: string, wantsReceipt: boolean): void {
    const foreign = { from, wantsReceipt, untilMs: this.ports.nowMs() + FOREIGN_LIFE_MS }
    this.commands.set(keyOf(data), { data, foreign, forwardedMs: Number.POSITIVE_INFINITY })
  }

  /** The commands that this server should append now. They stay until they are `applied`. */
  due(most: number): QueuedCommand[] {
    const nowMs = this.ports.nowMs()
    const due: QueuedCommand[] = []
    for (const [key, command] of this.commands) {
      if (due.length === most) break
      if (command.dueMs !== undefined && nowMs >= Math.min(command.dueMs, this.quietFromMs)) {
        if (nowMs >= command.dueMs) this.helper = undefined
        command.dueMs = undefined
      }
      if (command.foreign && nowMs >= command.foreign.untilMs) this.commands.delete(key)
      else if (command.dueMs === undefined) due.push(command)
    }
    if (due.length === 0) this.losingSinceMs = undefined
    return due
  }

  /** Called for each command of the log. `writer` is its author, if that is another server. */
  applied(data: Uint8Array, writer: string | undefined): void {
    if (this.commands.size > 0) this.commands.delete(keyOf(data))
    if (writer === undefined) return
    this.writers = [writer, ...this.writers.slice(0, RECENT_WRITERS - 1)]
    this.quietFromMs = this.ports.nowMs() + QUIET_MS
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
    const { forward, nowMs, random } = this.ports
    this.losingSinceMs ??= beganMs
    if (nowMs() - this.losingSinceMs < STARVING_MS || this.writers.length === 0) return
    const server = this.writers[Math.floor(random() * this.writers.length)]!
    for (const command of this.commands.values()) {
      if (command.dueMs !== undefined || nowMs() - command.forwardedMs < FORWARD_AGAIN_MS) continue
      command.forwardedMs = nowMs()
      this.wantsHelper = true
      forward(server, command.data, true)
    }
  }

  /** That server has appended a command for this one. */
  receipt(server: string): void {
    if (this.wantsHelper) this.helper = { server, untilMs: this.ports.nowMs() + HELP_MS }
    this.wantsHelper = false
  }

  clear(): void {
    this.commands.clear()
    this.losingSinceMs = undefined
    this.helper = undefined
  }
}

function keyOf({ buffer, byteLength, byteOffset }: Uint8Array): string {
  return Buffer.from(buffer, byteOffset, byteLength).toString('latin1')
}
