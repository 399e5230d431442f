import { type ChildProcess, fork } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync } from 'node:fs'
import { join } from 'node:path'
import type { GameStack, ServerRequest, ServerSetup } from './stage.js'

/** A game server as the play sees it: a process that can be started, asked and killed. */
export class ServerProcess {
  private child: ChildProcess | undefined
  /** Whether players can log in. */
  isUp = false

  constructor(readonly setup: ServerSetup) {}

  private get logFile(): string {
    return join(this.setup.directory, `${this.setup.name}.log`)
  }

  async start(): Promise<void> {
    const log = openSync(this.logFile, 'a')
    // flying-squid reads commands from its standard input, and exits when that ends.
    this.child = fork(new URL('./server.js', import.meta.url), [JSON.stringify(this.setup)], {
      stdio: ['pipe', log, log, 'ipc'],
    })
    closeSync(log)
    await this.answer()
    this.isUp = true
  }

  ask(request: ServerRequest): Promise<GameStack[]> {
    this.child!.send(request)
    return this.answer()
  }

  async kill(): Promise<void> {
    const { child } = this
    this.isUp = false
    if (child?.kill('SIGKILL')) await once(child, 'exit')
  }

  private answer(): Promise<GameStack[]> {
    const child = this.child!
    return new Promise((resolve, reject) => {
      const exited = () => reject(new Error(`server ${this.setup.name} has exited; see ${this.logFile}`))
      child.once('exit', exited)
      child.once('message', ({ answer, error }: { answer: GameStack[]; error?: string }) => {
        child.off('exit', exited)
        if (error === undefined) resolve(answer)
        else reject(new Error(`server ${this.setup.name}: ${error}`))
      })
    })
  }
}
