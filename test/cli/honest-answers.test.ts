import t from 'tap'
import { reportHandlers } from '../../src/admin/handlers/reports.js'
import { createProgram } from '../../src/cli/program.js'
import { LEDGER_OPTIONS } from '../../src/node/config/node-options.js'
import { readOptions } from '../../src/node/config/option-table.js'
import { coreOf } from '../../src/node/internals.js'
import { processContext } from '../../src/terminal/context.js'
import { twoServers } from '../items/saves/player.js'
import { sources } from '../layout/source.js'
import { silo } from './harness.js'

t.test('advice names only commands and flags that exist', async (t) => {
  const program = createProgram(processContext(), () => undefined)
  for (const { path, text } of sources())
    for (const [, advice] of text.matchAll(/`silo-mesh ([a-z][a-z -]*)(?:\\?`|<|\$\{[\w.]+\}\\`)/g)) {
      const [name, ...words] = advice!.trim().split(' ')
      const top = program.commands.find((each) => each.name() === name)
      const isNested = top?.commands.length && /^[a-z]/.test(words[0] ?? '')
      const command = isNested ? top.commands.find((each) => each.name() === words[0]) : top
      const flags = words.filter((word) => word.startsWith('--') && word !== '--help')
      t.ok(
        command && flags.every((flag) => command.options.some(({ long }) => long === flag)),
        `${path}: ${advice}`,
      )
    }
})

t.test('no option is dropped in silence', async (t) => {
  const repeated = await silo(['ledger', '--by', 'a', '--by', 'b', '-d', '/nonexistent'])
  t.match(repeated.stderr, '--by is given more than once')
  t.match((await silo(['members', '-d', '/nonexistent', 'retire', 'c'])).stderr, '/nonexistent')
})

t.test('a leave whose peer falls silent is an error, and can be repeated', async (t) => {
  await using servers = await twoServers()
  const { game, mesh } = servers
  await mesh.pass(10_000)
  game.storage('vault').deposit('dirt', 3)
  const core = coreOf(game)
  void core.stop({ depart: true })
  mesh.crash('hub')
  const leave = reportHandlers(game, core.environment.scheduler).leave as () => Promise<unknown>
  await t.rejects(mesh.passUntil(leave()), /departure is not complete.*start it again/)
  const hub = await mesh.start('hub')
  const again = await mesh.start('game')
  await mesh.pass(20_000)
  t.equal(await mesh.passUntil(coreOf(again).stop({ depart: true })), undefined)
  await mesh.pass(5_000)
  t.equal(hub.storage('vault').takeable('dirt'), 3n)
})

t.test('help begins with the daily commands, and a mistyped option gets a suggestion', async (t) => {
  t.match((await silo(['--help'])).stdout, /\n\nEvery day:\n {2}status .*\nServers:.*\nOther commands:/s)
  t.throws(() => readOptions(LEDGER_OPTIONS, { maxByte: 1 }), /maxByte: .*did you mean maxBytes\?/)
})
