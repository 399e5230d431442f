import type { Command } from 'commander'
import type { Given } from '../../admin/routes.js'
import { pause } from '../../base/util/deadline.js'
import { describeSpan } from '../../base/util/span.js'
import type { CommandContext } from '../../terminal/context.js'
import { painter, printJson, printTable, type Tone } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { ExitCode } from '../exit-codes.js'
import { addClientOptions, addTimeout, ask, askAll, type CommonOptions, type TimedOptions } from './common.js'
import { requireConsent } from './consent.js'
import { printKey } from './key.js'
import { isStopped, risksOfRetiring } from './retirement-risks.js'

const TONES: Readonly<Record<string, Tone>> = { alive: 'good', suspect: 'doubtful', dead: 'bad', left: 'dim' }

const RECLAIMING = `Two processes have run under the name of this server, as after a copy of its data directory. What the other one
wrote stays out of reach, because it may still run. Use this only when it is gone for good.`

const RELEASING = `The server may then join again under that name, with a new key. Start it first, and run this on a server that refuses
it. If it has lost its data directory too, use \`members retire\`. This command serves that case only where the
mesh has no Raft majority without the lost server.`

const RETIRING = `The other servers reclaim what they know of them, with all rights and open withdrawals. Before that each server of
the mesh has to report what it has of them. \`silo-mesh status\` names who is missing: wait for it, or retire it as well. A
retired server that comes back has to be started again. It then begins as a new one. Make sure that it has ended, since
one that is only cut off goes on spending its items. The mesh loses a world's items
with its last host, which keeps them in a file if it returns. If a backend still has them, add that world to another server first. That reports a missing majority, so check there
that the items have arrived. The command needs --yes, or an answer in a terminal, if the server may still run, if a second disk may be missing, if a world would lose its last lasting host, or if
a server of 0.10.0 keeps unsaved moves from being corrected.

A clean stop, or a port that refuses connections, shows that the server has ended, and a disposable one needs no
consent. A keeper usually inherits the items, unless provisional withdrawals are open, which only a game can take
back. An heir that has just been restored, or has returned with only its keys, keeps them out of reach for
former_grace_ms.

The command exits with 0 once the items are back, and with 75 if that takes over 30 s. The retirement then goes on,
and repeating the command waits for it again. With --yes, it also retires a later server of that name.`

const REMOVING = `They lose their links, whether they run or not, and are retired. What they know lets them in no more: they can return
only with a new token. All invites end. Look at \`silo-mesh members\` afterwards for names that you do not know.
The command needs --yes, or an answer in a terminal, where \`members retire\` does, and for a running server that may write.`

/** How long the command waits for the items of a retired server, and how often it looks. */
const RECLAIM = { withinMs: 30_000, everyMs: 250 } as const

const YES = ['-y, --yes', 'go on even if that may double or lose items'] as const

interface RetireOptions extends TimedOptions {
  readonly yes?: boolean
}

export function addMembers(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  const command = program.command('members').description('List the servers of the mesh')
  addClientOptions(command).action((options: CommonOptions) => members(context, options))
  const releasing = program
    .command('release')
    .argument('<server>', 'a server that has lost its key')
    .description('Release the name of a server that lost its key')
  addClientOptions(releasing)
    .addHelpText('after', `\n${RELEASING}`)
    .action((server: string, options: CommonOptions) => release(context, server, options))
  // Options after a subcommand's name belong to that subcommand.
  const retiring = command
    .enablePositionalOptions()
    .command('retire')
    .argument('<server...>', 'servers that are gone for good')
    .description('Retire servers that are gone for good')
  addTimeout(addClientOptions(retiring))
    .option(...YES)
    .addHelpText('after', `\n${RETIRING}`)
    .action(async (servers: string[], options: RetireOptions) =>
      setExitCode(await retire(context, servers, options)),
    )
  const removing = command
    .command('remove')
    .argument('<server...>', 'servers that are not trusted any more')
    .description('Remove servers, and rotate the mesh secret')
  addTimeout(addClientOptions(removing))
    .option(...YES)
    .addHelpText('after', `\n${REMOVING}`)
    .action(async (servers: string[], { timeoutMs, yes, ...options }: RetireOptions) => {
      const input = { server_ids: servers, timeout_ms: timeoutMs }
      const risks = await risksOfRetiring(context, options, servers, 'remove')
      await requireConsent(context, risks, 'Remove all the same?', yes)
      const key = await ask(context, options, 'members_remove', input, timeoutMs)
      if (!options.json) context.stdout.write(`removed ${servers.join(', ')}, and all invites\n`)
      printKey(context, options, key)
    })
  const reclaiming = program.command('reclaim').description('Reclaim the items of a lost copy of this server')
  addClientOptions(reclaiming)
    .addHelpText('after', `\n${RECLAIMING}`)
    .action((options: CommonOptions) => reclaim(context, options))
}

async function retire(
  context: CommandContext,
  servers: string[],
  { timeoutMs, yes, ...options }: RetireOptions,
): Promise<number> {
  // A replacement may have joined under a name whose retirement is still open, and a repeated command does not mean that one.
  const { retiring: open } = await ask(context, options, 'status', {})
  const due = servers.filter((server) => yes || !open.some(({ server_id }) => server_id === server))
  if (due.length > 0) {
    const risks = await risksOfRetiring(context, options, due, 'retire')
    await requireConsent(context, risks, 'Retire all the same?', yes)
    await ask(context, options, 'members_retire', { server_ids: due, timeout_ms: timeoutMs }, timeoutMs)
  }
  context.stderr.write(
    `If the process of ${plain(servers.join(', '))} is only frozen or cut off, end it now, because whatever it still hands out exists twice.\n`,
  )
  const retiring = await awaitReclaim(context, options, servers)
  if (options.json) printJson(context.stdout, { retiring })
  else printRetirements(context, servers, retiring)
  return retiring.some(({ server_id }) => servers.includes(server_id)) ? ExitCode.tryAgain : ExitCode.ok
}

type Retiring = Given<'members_retire'>['retiring']

/** Returns the retirements that are still open when those of the servers are over, or the time is up. */
async function awaitReclaim(
  context: CommandContext,
  options: CommonOptions,
  servers: string[],
): Promise<Retiring> {
  const { clock, keepProcessAlive, scheduler } = context.environment
  const untilMs = clock.monotonicMs() + RECLAIM.withinMs
  const letProcessEnd = keepProcessAlive()
  try {
    for (let looks = 0; ; looks++) {
      const { retiring } = await ask(context, options, 'status', {})
      const isOpen = retiring.some(({ server_id }) => servers.includes(server_id))
      if (!isOpen || clock.monotonicMs() >= untilMs) return retiring
      if (looks === 1) context.stderr.write('Waiting for the other servers to reclaim the items.\n')
      await pause(scheduler, RECLAIM.everyMs)
    }
  } finally {
    letProcessEnd()
  }
}

function printRetirements(context: CommandContext, servers: string[], retiring: Retiring): void {
  for (const { phase, server_id, waits_for } of retiring) {
    const others = waits_for.join(', ')
    const what = phase === 'taken' ? `is reclaimed by ${others}` : `waits for ${others}`
    context.stdout.write(
      `${server_id} is retired, and ${others === '' ? 'is about to be reclaimed' : what}\n`,
    )
  }
  if (retiring.some(({ phase, waits_for }) => phase === 'fenced' && waits_for.length > 0))
    context.stderr.write(
      'The items and saves of a retired server stay out of reach until those that it waits for have reported. Start any of them that is off, or retire it too if it is gone for good.\n',
    )
  // A retirement that is over is no longer listed.
  for (const server of servers)
    if (!retiring.some(({ server_id }) => server_id === server))
      context.stdout.write(`${plain(server)} is retired\n`)
}

async function reclaim(context: CommandContext, options: CommonOptions): Promise<void> {
  const done = await ask(context, options, 'members_take_over', {})
  if (done.taken_over.length > 0)
    context.stderr.write(
      'Items that players withdrew at the original now exist twice if no remaining server or restored backup knows of the withdrawal.\n',
    )
  if (options.json) printJson(context.stdout, done)
  else if (done.taken_over.length === 0) context.stdout.write('there was nothing to reclaim\n')
  else context.stdout.write(`${done.server_id} reclaims what ${done.taken_over.join(', ')} wrote\n`)
}

async function release(context: CommandContext, server: string, options: CommonOptions): Promise<void> {
  const done = await ask(context, options, 'members_release', { server_id: server })
  if (options.json) printJson(context.stdout, done)
  else context.stdout.write(`${server} may join with a new key\n`)
}

async function members(context: CommandContext, options: CommonOptions): Promise<void> {
  const { stdout, variables } = context
  const all = await askAll(context, options, 'members', {})
  if (options.json) {
    printJson(stdout, { members: all })
    return
  }
  const paint = painter(stdout, variables)
  const rows = all.map(({ server_id, status, self, linked, address, worlds, version, role, ...member }) => [
    server_id,
    self
      ? paint('this server', 'strong')
      : paint(isStopped({ status, reason: member.reason }) ? 'stopped' : status, TONES[status] ?? 'dim'),
    self ? '' : linked ? 'yes' : 'no',
    address === '' ? '(only dials)' : address,
    worlds.join(', '),
    version,
    [role, member.keeper && 'keeper', member.loading && 'loading'].filter(Boolean).join(', '),
    describeSpan(member.for_ms),
    self ? '' : String(member.flaps),
  ])
  printTable(
    stdout,
    ['server', 'status', 'linked', 'address', 'worlds', 'version', 'role', 'for', 'flaps'],
    rows,
  )
  for (const { reason, self, server_id, silent_ms, status } of all) {
    if (self || status === 'alive') continue
    const last = silent_ms === null ? '' : ` (last heartbeat ${describeSpan(silent_ms)} ago)`
    stdout.write(`${server_id}: ${reason}${last}\n`)
  }
}
