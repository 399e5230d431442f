import { type ChildProcess, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, openSync, readFileSync } from 'node:fs'
import { createInterface } from 'node:readline'
import { killAtExit } from '../../src/platform/kill-at-exit.js'

const QUOTED_LINES = 10

/** Returns the first of the commands that is installed. @throws an error that says how to install it */
export function findProgram(commands: readonly string[], remedy: string): string {
  const found = commands.find((command) => spawnSync(command, ['--version']).error === undefined)
  if (found === undefined) throw new Error(`${commands[0]} is not installed; ${remedy}`)
  return found
}

/** A program that can be killed and started again. It reports in lines of JSON, and its other output goes to a log. */
export class Program<Message> {
  /** Set if the program has ended without being killed. */
  failure: Error | undefined
  private child: ChildProcess | undefined

  constructor(
    readonly name: string,
    private readonly log: string,
    private readonly onMessage: (message: Message) => void,
  ) {}

  start([command, ...args]: readonly string[], input = '', variables = {}): void {
    const log = openSync(this.log, 'a')
    // Luanti would send its requests to a proxy that the environment names.
    const env = { ...process.env, no_proxy: '127.0.0.1', ...variables }
    const child = spawn(command!, args, { stdio: ['pipe', 'pipe', log], env })
    closeSync(log)
    this.child = child
    killAtExit(child)
    child.once('exit', (code, signal) => {
      if (this.child !== child) return
      this.child = undefined
      // The log file is often gone with the machine that ran the play, so the error quotes its end.
      const lastLines = readFileSync(this.log, 'utf8').trimEnd().split('\n').slice(-QUOTED_LINES).join('\n')
      this.failure = new Error(
        `${this.name} has ended with ${signal ?? `code ${code}`} after:\n${lastLines}\n`,
      )
    })
    child.stdin!.on('error', () => undefined).end(input)
    createInterface(child.stdout!).on('line', (line) => {
      if (line.startsWith('{') && line.endsWith('}')) this.onMessage(JSON.parse(line))
    })
  }

  async kill(): Promise<void> {
    const { child } = this
    this.child = undefined
    if (child?.kill('SIGKILL')) await once(child, 'exit')
  }
}
