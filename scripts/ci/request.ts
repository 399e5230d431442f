/** Reads the arguments of `.ci/run`. */
import { randomInt } from 'node:crypto'
import { parseArgs } from 'node:util'
import { GATE } from './gate.js'
import { longRun } from './long.js'
import type { Part } from './steps.js'

/** The largest seed that a chaos scenario takes. */
const MAX_SEED = 2 ** 31
const FAST_PARTS = ['lint', 'tests', 'package', 'released', 'simulator', 'reference']

export const USAGE = `usage: .ci/run [PART...]                    the gate: ${namesOf(GATE).join(' ')}
       .ci/run --long [--seed N] [PART...]  the long run: ${namesOf(longRun(0)).join(' ')}
       .ci/run --change [REVISION]          a check of what differs from main, or from that revision
       .ci/run --fast                       the gate without java and chaos
With --list, each of them prints its commands instead of running them.`

export interface Request {
  readonly parts: readonly Part[]
  /** Only the long run has a seed. */
  readonly seed?: number
  readonly wants: 'run' | 'list' | 'help'
}

/** @throws an error that says what is wrong with the arguments */
export async function readRequest(args: string[]): Promise<Request> {
  const flag = { type: 'boolean' } as const
  const { positionals, values } = parseArgs({
    args,
    options: { long: flag, change: flag, fast: flag, list: flag, help: flag, seed: { type: 'string' } },
    allowPositionals: true,
  })
  const wants = values.help ? 'help' : values.list ? 'list' : 'run'
  if ([values.long, values.change, values.fast].filter(Boolean).length > 1)
    throw new Error('give only one of --long, --change and --fast')
  if (values.long) {
    const seed = values.seed === undefined ? randomInt(MAX_SEED) : seedOf(values.seed)
    return { parts: pick(longRun(seed), positionals, 'the long run'), seed, wants }
  }
  if (values.seed !== undefined) throw new Error('--seed needs --long, because all other seeds are fixed')
  if (values.change) {
    if (positionals.length > 1) throw new Error('--change takes one revision')
    // This module loads the whole simulator.
    const { partsOfChange } = await import('./change.js')
    return { parts: partsOfChange(positionals[0] ?? 'main'), wants }
  }
  return { parts: pick(GATE, values.fast ? [...FAST_PARTS, ...positionals] : positionals, 'the gate'), wants }
}

function pick(parts: readonly Part[], names: readonly string[], whole: string): readonly Part[] {
  const unknown = names.filter((name) => !namesOf(parts).includes(name))
  if (unknown.length > 0) throw new Error(`${whole} has no part ${unknown.join(', ')}`)
  return names.length === 0 ? parts : parts.filter(({ name }) => names.includes(name))
}

function seedOf(text: string): number {
  if (/^\d+$/.test(text) && Number(text) <= MAX_SEED) return Number(text)
  throw new Error(`--seed takes a whole number up to ${MAX_SEED}, got ${text}`)
}

function namesOf(parts: readonly Part[]): string[] {
  return parts.map(({ name }) => name)
}
