import type { ReplicaId } from '../../src/base/model/identity.js'

export const VOTERS = ['a', 'b', 'c']
/** The member that takes every start for one after a standing report. The others go by their member cells. */
export const OCCASIONAL = 'e'
export const NAMES = [...VOTERS, 'd', OCCASIONAL]

/** steps.ts says what each does. */
const KINDS = [
  ...['deposit', 'withdraw', 'overdraw', 'grant'],
  ...['close', 'number', 'commit', 'send', 'tell', 'apply'],
  ...['tick', 'collect', 'report', 'settle', 'wait', 'age'],
  ...['link', 'cut', 'isolate'],
  ...['start', 'stop', 'kill', 'crash', 'wipe', 'backup', 'restore', 'rewind', 'propose', 'retire'],
  'recover',
  ...['round', 'calm'],
] as const
export type StepKind = (typeof KINDS)[number]

/** A step that is not possible does nothing, so a history stays valid when steps are deleted from it. */
export interface Step {
  readonly kind: StepKind
  readonly at?: string | undefined
  readonly to?: string | undefined
  readonly replica?: ReplicaId | undefined
  readonly amount?: number | undefined
}

export type History = readonly Step[]

/** Reads a text such as `deposit a 2; round; send a b a@1`. @throws SyntaxError */
export function parseHistory(text: string): Step[] {
  return text.split(';').map((step) => {
    const [first, ...words] = step.trim().split(/\s+/)
    const kind = KINDS.find((each) => each === first)
    const [at, to] = words.filter((word) => NAMES.includes(word))
    const replica = words.find((word) => word.includes('@'))
    const amount = words.map(Number).find((number) => Number.isSafeInteger(number) && number > 0)
    if (!kind || [at, to, replica, amount].filter(Boolean).length < words.length)
      throw new SyntaxError(`'${step.trim()}' is not a step`)
    return { kind, at, to, replica, amount }
  })
}

export function historyText(history: History): string {
  return history
    .map(({ amount, at, kind, replica, to }) => [kind, at, to, replica, amount].filter(Boolean).join(' '))
    .join('; ')
}
