import { RefusedError } from '../../base/model/program-errors.js'
import { confirm } from '../../terminal/confirm.js'
import type { CommandContext } from '../../terminal/context.js'

/**
 * Says what is at stake, if anything is, and goes on only with `--yes` or a person's answer. A script is refused at once,
 * because its standard input may stay open for ever, or hold its own next lines. @throws RefusedError
 */
export async function requireConsent(
  context: CommandContext,
  risks: readonly string[],
  question: string,
  yes: boolean | undefined,
): Promise<void> {
  for (const risk of risks) context.stderr.write(`warning: ${risk}\n`)
  if (risks.length === 0 || yes) return
  if (context.stderr.isTTY && context.stdin.isTTY) return confirm(context, question, yes)
  throw new RefusedError(
    'items are at stake, so nothing has changed. Follow the warning, or pass --yes to accept that',
  )
}
