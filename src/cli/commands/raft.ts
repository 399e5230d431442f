import type { Command } from 'commander'
import { toWire } from '../../admin/wire.js'
import { shellWord } from '../../base/util/shell-word.js'
import { isoTime } from '../../base/util/time-text.js'
import { findDataDir, isEmbedded } from '../../data-directory/data-directory.js'
import type { CommandContext } from '../../terminal/context.js'
import { painter, printJson, printTable } from '../../terminal/output.js'
import { UsageError } from '../errors.js'
import { loadSettings } from '../settings.js'
import {
  addClientOptions,
  addDataDir,
  addJson,
  addTimeout,
  ask,
  askAll,
  type CommonOptions,
  type TimedOptions,
} from './common.js'

interface RecoverOptions extends CommonOptions {
  readonly acceptDataLoss?: boolean
}

const LOSS = `The other voters of the Raft group are given up. Whatever only they had is lost: anchors, transfers and locks
that were created, changed or deleted without reaching this server. Item quantities are not touched. Do this on
one server only, the one with the highest applied index, and only when a majority of the voters is gone for good;
otherwise two groups go on side by side, and one of them loses when they meet. If no server is in a group any
more, as when all run on copies, this continues the log that the server last had: choose the one with the newest data.
A server that has not rejoined since its restore is refused. Use \`backup restore --whole-mesh\` if no other is left.`

const VOUCHING = `After a start of its machine a voter asks the others whether its data directory is the newest that it ever
was. With a majority of them away it cannot know, and strong operations wait. Use this only when that directory was not
put back from a backup or a snapshot: otherwise anchors, transfers and locks may be lost.`

export function addRaft(program: Command, context: CommandContext): void {
  const raft = program.command('raft').description('Manage the group for anchors, transfers and locks')
  const peers = raft.command('peers').description('Show the voters and learners of the group')
  addClientOptions(peers).action((options: CommonOptions) => showPeers(context, options))
  const ended = raft.command('ended').description('List the groups that this server left')
  addClientOptions(ended).action((options: CommonOptions) => showEnded(context, options))
  const transfer = raft
    .command('transfer')
    .description('Hand leadership to another voter')
    .argument('<server>')
  addTimeout(addClientOptions(transfer)).action((server: string, options: TimedOptions) =>
    handOver(context, server, options),
  )
  const confirm = raft.command('confirm').description('Confirm that a data directory is no older copy')
  addClientOptions(confirm)
    .addHelpText('after', `\n${VOUCHING}`)
    .action((options: CommonOptions) => confirmMember(context, options))
  const recover = raft
    .command('recover')
    .description('Make a stopped server the only voter of the group')
    .option(
      '--accept-data-loss',
      'required: you accept losing the strong writes that only the other voters had',
    )
  addJson(addDataDir(recover, 'default: this directory, or the only one in ./data'))
    .addHelpText('after', `\n${LOSS}`)
    .action((options: RecoverOptions) => recoverGroup(context, options))
}

async function showPeers(context: CommandContext, options: CommonOptions): Promise<void> {
  const { stdout, stderr, variables } = context
  const view = await ask(context, options, 'raft', {})
  if (options.json) {
    printJson(stdout, view)
    return
  }
  if (view === null || view.group_id === '') {
    stderr.write('this server is in no Raft group yet: the founder takes it in once they are linked\n')
    return
  }
  const paint = painter(stdout, variables)
  if (!view.confirmed && view.awaited.length > 0) {
    stdout.write(
      `${paint(`this member is not confirmed: it waits for ${view.awaited.join(', ')}. See silo-mesh raft confirm --help`, 'bad')}\n`,
    )
  }
  if (view.stopped !== null) stdout.write(`${paint(`this member has stopped: ${view.stopped}`, 'bad')}\n`)
  const leader =
    view.leader === null ? paint('none: no majority answers', 'bad') : paint(view.leader, 'strong')
  stdout.write(
    `leader ${leader}, term ${view.term}, epoch ${view.epoch}; this server is ${view.role}, applied ${view.applied_index} of ${view.commit_index}\n`,
  )
  const rows = view.peers.map(({ server_id, voter, match_index, active }) => [
    server_id,
    server_id === view.leader ? 'leader' : voter ? 'voter' : 'learner',
    active === null ? '' : active ? paint('yes', 'good') : paint('no', 'bad'),
    match_index === null ? '' : String(match_index),
  ])
  printTable(stdout, ['server', 'part', 'answers', 'holds up to'], rows)
  if (view.role !== 'leader')
    stderr.write('only the leader knows the state of each member: run this command there\n')
}

async function showEnded(context: CommandContext, options: CommonOptions): Promise<void> {
  const { stdout } = context
  const groups = await askAll(context, options, 'raft_ended', {})
  if (options.json) {
    printJson(stdout, { groups })
    return
  }
  const rows = groups.map(({ group_id, ended_at_ms, entries, file }) => [
    group_id,
    isoTime(ended_at_ms),
    String(entries),
    file ?? '(in memory)',
  ])
  printTable(stdout, ['group', 'ended', 'entries', 'file'], rows)
}

async function confirmMember(context: CommandContext, options: CommonOptions): Promise<void> {
  const view = await ask(context, options, 'raft_confirm', {})
  if (options.json) printJson(context.stdout, view)
  else context.stdout.write('this server takes part in the Raft group as a confirmed member\n')
}

async function handOver(context: CommandContext, server: string, options: TimedOptions): Promise<void> {
  const { timeoutMs } = options
  const view = await ask(
    context,
    options,
    'raft_transfer',
    { server_id: server, timeout_ms: timeoutMs },
    timeoutMs,
  )
  if (options.json) printJson(context.stdout, view)
  else context.stdout.write(`${view.leader} leads the Raft group, term ${view.term}\n`)
}

async function recoverGroup(context: CommandContext, options: RecoverOptions): Promise<void> {
  const dataDir = await findDataDir(options.dataDir, context)
  const config = (await isEmbedded(context.environment.disk, dataDir))
    ? undefined
    : (await loadSettings(context, dataDir)).config
  if (!options.acceptDataLoss)
    throw new UsageError(`${LOSS}\nNothing has been done. To go on: add --accept-data-loss`)
  context.stderr.write(`${LOSS}\n`)
  const { recoverAlone } = await import('../recover-alone.js')
  const { others, serverId, view } = await recoverAlone(context, dataDir, config)
  if (options.json) printJson(context.stdout, toWire(view))
  else {
    context.stdout.write(
      `Recovered: ${serverId} is the only voter, epoch ${view.epoch}, applied ${view.appliedIndex}.` +
        ` Given up as voters: ${others.join(', ') || 'none'}.\n` +
        (config
          ? `Next:\n  silo-mesh up --data-dir ${shellWord(dataDir)}        run it`
          : 'Next:\n  start the game') +
        '; servers that join or return become voters again\n' +
        `  silo-mesh anchor list --data-dir ${shellWord(dataDir)}      list the anchors, and create again those that are missing\n`,
    )
  }
}
