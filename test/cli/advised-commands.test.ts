import { execFileSync } from 'node:child_process'
import type { Command } from 'commander'
import t from 'tap'
import { flagOfScope, withDataDir } from '../../src/base/model/advised-commands.js'
import { createProgram } from '../../src/cli/program.js'
import { processContext } from '../../src/terminal/context.js'
import { plain } from '../../src/terminal/visible.js'
import { sources } from '../layout/source.js'
import { nonEmpty } from '../non-empty.js'

/** A command line in backquotes, after a colon or "See", or indented on a line of its own. Two spaces begin its explanation. */
const ADVICE = /(?:`|: |See |\\n {2}|^ {2}|` {2})silo-mesh ([a-z].*?)(?=\\?`|\\n|'| {2}| [>|] |$)/gm
const PLACEHOLDER = /\$\{.*?\}|<.*?>/g
/** The title of a simulator's report, and the warning about an untested driver. */
const NO_ADVICE = /^(simulation,|is tested with )/

const COMMENT = /^ *(\/\*\*|\*|\/\/).*$/gm
/** These need one of several options, which only their actions check. */
const LACKS_SAVE = /^saves (accept|settle)(?!.* --(player|world|server|before-restore|restored-store|help))/

const silent = { write: () => true }

/** Makes every action do nothing, and every option accept a placeholder. */
function disarm(command: Command): void {
  command.action(() => undefined)
  for (const option of command.options) delete option.parseArg
  command.commands.forEach(disarm)
}

/** Returns why the real parser refuses a line, if it does. */
function refusalOf(line: string): string | undefined {
  if (LACKS_SAVE.test(line)) return 'it names no save'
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
    return words.includes('--help') && /^commander\.(missing|help)/.test(code) ? undefined : message
  }
}

t.test('every command that a message advises is whole, also with the data directory', async (t) => {
  const advised = sources().flatMap(({ text }) =>
    Array.from(text.replace(COMMENT, '').matchAll(ADVICE), ([, line]) => line!),
  )
  // A rollback that is to be repeated gets all of its options from one expression.
  const lines = new Set(
    advised.map((line) =>
      line.replace(/^rollback \$\{.*/, 'rollback').replace(/\$\{flagOfScope.*?\}/, '--player x'),
    ),
  )
  t.ok(lines.size > 60, `${lines.size} lines`)
  for (const line of nonEmpty([...lines].filter((each) => !NO_ADVICE.test(each)))) {
    const [, completed] = /`silo-mesh (.*)`/.exec(withDataDir(`\`silo-mesh ${line}\``, 'data/a'))!
    t.equal(refusalOf(completed!), undefined, line)
  }
})

t.test('advice gets the directory of the server on which it is to run', async (t) => {
  for (const [text, expected = text] of [
    ['Run `silo-mesh reclaim`.', "Run `silo-mesh reclaim -d 'my game'`."],
    ['undo it: silo-mesh rollback --undo 7\n', "undo it: silo-mesh rollback --undo 7 -d 'my game'\n"],
    ['`silo-mesh doctor` on another server', '`silo-mesh doctor -d <its directory>` on another server'],
    ['`silo-mesh reclaim -d other`, `silo-mesh raft recover --help` and `silo-mesh dht`'],
    ['this silo-mesh knows version 2\n'],
  ])
    t.equal(withDataDir(text!, 'my game'), expected)
})

t.test('the check refuses a missing command, flag or argument', async (t) => {
  for (const line of [
    'retire',
    'raft repair --help',
    'doctor --all',
    'duplicate resolve <id>',
    'members retire',
    'saves accept -d a',
  ])
    t.ok(refusalOf(line), line)
})

t.test(
  "an advised command survives any player's name, on its way through a terminal and a shell",
  async (t) => {
    const names = [
      'big`miner',
      "o'neil`s",
      "''",
      'a -d b',
      '-d',
      '--help',
      '--json',
      '$(id) $&',
      'a\\',
      "two\nli'nes\\",
      '\u202e7\u00a0',
    ]
    for (const name of names) {
      const advice = plain(
        withDataDir(`\`silo-mesh saves show ${flagOfScope(`player:${name}`)}\``, 'my data'),
      )
      const printed = execFileSync('bash', ['-c', `printf '%s\\0' ${advice.slice(1, -1)}`], {
        encoding: 'utf8',
      })
      const program = createProgram({ ...processContext(), stdout: silent, stderr: silent }, () => undefined)
      disarm(program)
      let options: unknown
      program.hook('preAction', (_, command) => {
        options = command.optsWithGlobals()
      })
      await program.parseAsync(printed.split('\0').slice(1, -1), { from: 'user' })
      t.hasStrict(options, { player: name, dataDir: 'my data' }, advice)
    }
  },
)
