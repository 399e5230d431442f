import type { Command } from 'commander'
import { ReportedError } from '../../admin/problem.js'
import type { Given } from '../../admin/routes.js'
import { OverloadedError } from '../../base/model/errors.js'
import { describeSpan } from '../../base/util/span.js'
import { REASONS } from '../../mesh/gossip/core/membership.js'
import { confirm } from '../../terminal/confirm.js'
import type { CommandContext } from '../../terminal/context.js'
import { painter, printJson, printTable, type Tone } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { addClientOptions, addTimeout, ask, askAll, type CommonOptions, type TimedOptions } from './common.js'
import { printKey } from './key.js'

const TONES: Readonly<Record<string, Tone>> = { alive: 'good', suspect: 'doubtful', dead: 'bad', left: 'dim' }

const TAKING_OVER = `Two processes have run under the name of this server, as after a copy of its data directory. What the other one
wrote stays locked, because it may still run. Use this only when it is gone for good.`

const RETIRING = `The other servers take over what they know of them, with all rights and open withdrawals. Before that each server of
the mesh has to report what it has of them. \`silo-mesh status\` names who is missing: wait for it, or retire it as well. A
retired server that comes back has to be started again. It then begins as a new one. If it has crashed, or has stopped without
the last saves of its players, start it instead if you can: only it can undo their unsaved moves. The mesh loses a world's items
with its last host, which keeps them in a file if it returns. If a backend still has them, add that world to another server first. That reports a missing majority, so check there
that the items have arrived.`

const REMOVING = `They lose their links, whether they run or not, and are retired. What they know lets them in no more: they can return
only with a new token. All invites end. Look at \`silo-mesh members\` afterwards for names that you do not know.`

const YES = ['-y, --yes', "in a terminal, do not ask before a world's last lasting host goes"] as const

interface RetireOptions extends TimedOptions {
  readonly yes?: boolean
}

const mayExistTwice = (where: string): string =>
  `Items that players withdrew at ${where} now exist twice if no remaining server or restored backup knows of the withdrawal. Moves there that the players' saves lack can no longer be undone.\n`

export function addMembers(program: Command, context: CommandContext): void {
  const command = program.command('members').description('List the servers of the mesh')
  addClientOptions(command).action((options: CommonOptions) => members(context, options))
  const releasing = program
    .command('release')
    .argument('<server>', 'a server that is gone and has lost its disk')
    .description('Release the name of a server that lost its key')
  addClientOptions(releasing)
    .addHelpText('after', '\nThe server may then join again under that name, with a new key.')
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
    .action((servers: string[], options: RetireOptions) => retire(context, servers, options))
  const removing = command
    .command('remove')
    .argument('<server...>', 'servers that are not trusted any more')
    .description('Remove servers, and rotate the mesh secret')
  addTimeout(addClientOptions(removing))
    .option(...YES)
    .addHelpText('after', `\n${REMOVING}`)
    .action(async (servers: string[], { timeoutMs, yes, ...options }: RetireOptions) => {
      const input = { server_ids: servers, timeout_ms: timeoutMs }
      await confirmLostWorlds(context, options, servers, yes)
      const key = await ask(context, options, 'members_remove', input, timeoutMs)
      if (!options.json) context.stdout.write(`removed ${servers.join(', ')}, and all invites\n`)
      printKey(context, options, key)
    })
  const takingOver = program.command('reclaim').description('Reclaim the items of a lost copy of this server')
  addClientOptions(takingOver)
    .addHelpText('after', `\n${TAKING_OVER}`)
    .action((options: CommonOptions) => takeOver(context, options))
}

async function retire(
  context: CommandContext,
  servers: string[],
  { timeoutMs, yes, ...options }: RetireOptions,
): Promise<void> {
  const input = { server_ids: servers, timeout_ms: timeoutMs }
  await confirmLostWorlds(context, options, servers, yes)
  const done = await ask(context, options, 'members_retire', input, timeoutMs)
  context.stderr.write(mayExistTwice(plain(servers.join(', '))))
  if (options.json) {
    printJson(context.stdout, done)
    return
  }
  for (const { phase, server_id, waits_for } of done.retiring) {
    const others = waits_for.join(', ')
    const what = phase === 'taken' ? `is taken over by ${others}` : `waits for ${others}`
    context.stdout.write(
      `${server_id} is retired, and ${others === '' ? 'is about to be taken over' : what}\n`,
    )
  }
  // A retirement that is over is no longer listed.
  for (const server of servers)
    if (!done.retiring.some(({ server_id }) => server_id === server))
      context.stdout.write(`${plain(server)} is retired\n`)
}

/** This precedes the retirement, after which nobody lists such a world. A script only gets the warning. @throws RefusedError */
async function confirmLostWorlds(
  context: CommandContext,
  options: CommonOptions,
  servers: string[],
  yes: boolean | undefined,
): Promise<void> {
  const risk = await riskToWorlds(context, options, servers)
  if (risk === undefined) return
  context.stderr.write(`warning: ${risk}\n`)
  if (context.stderr.isTTY && context.stdin.isTTY) await confirm(context, 'Retire all the same?', yes)
}

/** A server that cannot list the worlds may still be able to retire others, so that is a risk and no error. */
async function riskToWorlds(
  context: CommandContext,
  options: CommonOptions,
  servers: string[],
): Promise<string | undefined> {
  const worlds = await askAll(context, { ...options, json: false }, 'worlds', {}).catch((error: unknown) => {
    if (!(error instanceof OverloadedError || error instanceof ReportedError)) throw error
    return error.message
  })
  if (typeof worlds === 'string')
    return `a world may lose its last host, which was not checked because ${worlds}`
  const isRetired = (host: string) => servers.includes(host)
  const lost = worlds.filter(
    ({ hosts, lasting_hosts }) => hosts.some(isRetired) && lasting_hosts.every(isRetired),
  )
  const outdated = riskOfOutdatedHosts(
    worlds.filter((world) => !lost.includes(world)),
    isRetired,
  )
  if (lost.length === 0) return outdated
  const names = plain(lost.map(({ world }) => world).join(', '))
  const loss = lost.every(({ hosts }) => hosts.every(isRetired))
    ? `no other server hosts ${names}, so this retirement would lose the items there`
    : `no other lasting server hosts ${names}, so the items there would be lost with this retirement or with the remaining hosts. Run \`silo-mesh world add <world>\` on a lasting server while one of those runs`
  return `${loss}. Keep the data directories of the former hosts. One that starts again writes those items into a file for \`silo-mesh storage import <file>\`.${outdated ? ` Besides, ${outdated}` : ''}`
}

function riskOfOutdatedHosts(
  worlds: readonly Given<'worlds'>[],
  isRetired: (host: string) => boolean,
): string | undefined {
  const risks = worlds.flatMap(({ doubtful_hosts: doubtful = [], lasting_hosts: lasting, world }) => {
    const remaining = lasting.filter((host) => !isRetired(host))
    const isAtRisk = remaining.length < lasting.length && remaining.every((host) => doubtful.includes(host))
    return isAtRisk ? `${plain(world)} (${remaining.join(', ')})` : []
  })
  if (risks.length === 0) return undefined
  return `the remaining hosts of these worlds are away, or have not received them: ${risks.join('; ')}. Whatever they lack is lost with this retirement, so start the server once more if you can, and keep its data directory.`
}

async function takeOver(context: CommandContext, options: CommonOptions): Promise<void> {
  const done = await ask(context, options, 'members_take_over', {})
  if (done.taken_over.length > 0) context.stderr.write(mayExistTwice('the original'))
  if (options.json) printJson(context.stdout, done)
  else if (done.taken_over.length === 0) context.stdout.write('there was nothing to take over\n')
  else context.stdout.write(`${done.server_id} takes over what ${done.taken_over.join(', ')} wrote\n`)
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
    self ? paint('this server', 'strong') : paint(wordFor(status, member.reason), TONES[status] ?? 'dim'),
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

/** The status 'left' also covers a server that has only stopped, and is still a member. */
function wordFor(status: string, reason: string): string {
  return status === 'left' && reason.startsWith(REASONS.left) ? 'stopped' : status
}
