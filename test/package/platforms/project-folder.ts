import { spawn } from 'node:child_process'
import { once } from 'node:events'
import { closeSync, mkdirSync, mkdtempSync, openSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { removeUnlessFailed } from '../../evidence.js'
import { signalGroup } from '../signal-group.js'

export const NPM_INSTALL = [
  'npm',
  'install',
  '--ignore-scripts',
  '--prefer-offline',
  '--no-audit',
  '--no-fund',
]

export type Variables = Readonly<Record<string, string>>

export interface Started {
  /** Resolves to the exit code, or to null after a signal. */
  readonly ended: Promise<number | null>
  isRunning(): boolean
  stdout(): string
  /** Both streams, for the report of a failure. */
  output(): string
}

/** A user's project. It is removed with the test, and so are the processes that run in it. */
export class ProjectFolder {
  /** A directory outside the project, for runtimes and logs. */
  readonly beside = mkdtempSync(join(tmpdir(), 'silo-mesh-test-'))
  /** It has a space and an umlaut, as many home directories do. */
  readonly path = join(this.beside, 'Jürgens Spiel')
  /** Every process gets these. */
  variables: Variables = {}
  private started = 0

  constructor(private readonly t: Test) {
    removeUnlessFailed(t, this.beside)
    mkdirSync(this.path)
    this.write('package.json', '{ "name": "game", "private": true, "type": "module" }')
  }

  write(name: string, content: string | Uint8Array): void {
    writeFileSync(join(this.path, name), content, { mode: 0o600 })
  }

  remove(name: string): void {
    rmSync(join(this.path, name), { recursive: true, force: true })
  }

  /** The output goes to files, because Wine's services would inherit pipes and keep them open. */
  start([program, ...words]: readonly string[], variables: Variables = {}): Started {
    const log = join(this.beside, String(++this.started))
    const descriptors = ['out', 'err'].map((stream) => openSync(`${log}.${stream}`, 'a'))
    const read = (stream: string) => readFileSync(`${log}.${stream}`, 'utf8')
    const child = spawn(program!, words, {
      cwd: this.path,
      env: { ...process.env, ...this.variables, ...variables },
      stdio: ['ignore', ...descriptors],
      detached: true,
    })
    for (const descriptor of descriptors) closeSync(descriptor)
    this.t.teardown(() => signalGroup(child, 'SIGKILL'))
    return {
      ended: once(child, 'exit').then(([code]) => code),
      isRunning: () => child.exitCode === null && child.signalCode === null,
      stdout: () => read('out'),
      output: () => read('out') + read('err'),
    }
  }

  /** Returns the standard output of a command that must succeed. */
  async run(...command: string[]): Promise<string> {
    const { ended, output, stdout } = this.start(command)
    const code = await ended
    if (code !== 0) throw new Error(`${command.join(' ')} has ended with ${code}:\n${output()}`)
    return stdout().trim()
  }
}
