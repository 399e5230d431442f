import { RefusedError } from '../base/model/program-errors.js'
import type { CommandContext } from './context.js'

/** Asks on stderr, unless `--yes` was given. Any answer but yes, and an input that ends, refuses. @throws RefusedError */
export async function confirm(
  context: CommandContext,
  question: string,
  isGiven: boolean | undefined,
): Promise<void> {
  if (isGiven || (await isAffirmed(context, question))) return
  throw new RefusedError('not confirmed, so nothing has changed. A script can pass --yes')
}

/** Asks on stderr, and returns whether the answer is yes. That closes the standard input, so a command can ask only once. */
export async function isAffirmed(context: CommandContext, question: string): Promise<boolean> {
  context.stderr.write(`${question} [y/N] `)
  let answer = ''
  for await (const chunk of context.stdin) {
    answer += Buffer.from(chunk).toString()
    if (answer.includes('\n') || answer.length > 100) break
  }
  if (/^y(es)?$/i.test(answer.split('\n')[0]!.trim())) return true
  context.stderr.write('\n')
  return false
}
