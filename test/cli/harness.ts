import { mkdtemp } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import type { Test } from 'tap'
import { run } from '../../src/cli/program.js'
import { createRealEnvironment } from '../../src/platform/real-environment.js'
import type { CommandContext } from '../../src/terminal/context.js'
import { removeUnlessFailed } from '../evidence.js'

export interface Ran {
  readonly exitCode: number
  readonly stdout: string
  readonly stderr: string
}

export interface RunOptions {
  readonly variables?: Record<string, string>
  readonly stdin?: string
  readonly isTTY?: boolean
  /** Whether stdin is a terminal too, so that commands ask what they would not ask a script. */
  readonly isTyped?: boolean
  /** Ends a command that goes on until it is interrupted. */
  readonly signal?: AbortSignal
  /** Receives stdout as it comes. */
  readonly onStdout?: (text: string) => void
  /** Receives stderr as it comes. */
  readonly onStderr?: (text: string) => void
}

/** One command line in this process, with everything that it printed. */
export async function silo(words: readonly string[], options: RunOptions = {}): Promise<Ran> {
  let stdout = ''
  let stderr = ''
  const { isTTY = false, signal = new AbortController().signal } = options
  const context: CommandContext = {
    stdout: {
      isTTY,
      write: (text) => {
        stdout += text
        options.onStdout?.(text)
      },
    },
    stderr: {
      isTTY,
      write: (text) => {
        stderr += text
        options.onStderr?.(text)
      },
    },
    stdin: {
      isTTY: options.isTyped === true,
      async *[Symbol.asyncIterator]() {
        yield options.stdin ?? ''
      },
    },
    variables: options.variables ?? {},
    environment: createRealEnvironment(),
    interruption: () => ({ signal, release: () => undefined }),
  }
  const exitCode = await run(words, context)
  return { exitCode, stdout, stderr }
}

/** A directory of the test's own, gone with it. */
export async function temporaryDirectory(t: Test): Promise<string> {
  const path = await mkdtemp(join(tmpdir(), 'silo-mesh-test-'))
  removeUnlessFailed(t, path)
  return path
}

/** The answer of a command that must succeed. */
export async function json(words: readonly string[]): Promise<Record<string, never>> {
  const { exitCode, stdout, stderr } = await silo([...words, '--json'])
  if (exitCode !== 0) throw new Error(`${words.join(' ')}: exit code ${exitCode}: ${stderr}`)
  return JSON.parse(stdout)
}
