import type { Command } from 'commander'
import t from 'tap'
import { createProgram } from '../../src/cli/program.js'
import { processContext } from '../../src/terminal/context.js'
import { sources } from '../layout/source.js'

/** A command line in backquotes, after a colon or "See", or indented on a line of its own. Two spaces begin its explanation. */
const ADVICE = /(?:`|: |See |\\n {2}|^ {2}|` {2})silo-mesh ([a-z].*?)(?=\\?`|\\n|'| {2}| [>|] |$)/gm
const PLACEHOLDER = /\$\{.*?\}|<.*?>/g
/** The title of a simulator's report, and the warning about an untested driver. */
const NO_ADVICE = /^(simulation,|is tested with )/

const silent = { write: () => true }

/** Makes every action do nothing, and every option accept a placeholder. */
function disarm(command: Command): void {
  command.action(() => undefined)
  for (const option of command.options) delete option.parseArg
  command.commands.forEach(disarm)
}

/** Returns why the real parser refuses a line, if it does. */
function refusalOf(line: string): string | undefined {
  const program = createProgram({ ...processContext(), stdout: silent, stderr: silent }, () => undefined)
  disarm(program)
  const words = line
    .replace(PLACEHOLDER, 'x')
    .replace(/\|\w+| …/g, '')
    .trim()
    .split(' ')
  try {
    // With --help, the parser would overlook a command that does not exist.
    program.parse(
      words.filter((word) => word !== '--help'),
      { from: 'user' },
    )
    return undefined
  } catch (error) {
    const { code, message } = error as Error & { code: string }
    // A text may name a command and leave all of its arguments to the reader.
    const isNamedOnly = !words.includes('x') && /^commander\.missing/.test(code)
    return isNamedOnly ? undefined : message
  }
}

t.test('the parser accepts every command line that a message advises', async (t) => {
  const advised = sources().flatMap(({ text }) => Array.from(text.matchAll(ADVICE), ([, line]) => line!))
  // A rollback that is to be repeated gets all of its options from one expression.
  const lines = new Set(advised.map((line) => line.replace(/^rollback \$\{.*/, 'rollback')))
  t.ok(lines.size > 60, `${lines.size} lines`)
  for (const line of lines) if (!NO_ADVICE.test(line)) t.equal(refusalOf(line), undefined, line)
})

t.test('the check refuses a missing command, flag or argument', async (t) => {
  for (const line of ['retire', 'raft repair --help', 'doctor --all', 'duplicate resolve <id>'])
    t.ok(refusalOf(line), line)
})
