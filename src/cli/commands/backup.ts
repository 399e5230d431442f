import { type Command, Option } from 'commander'
import { DEFAULT_HOLD_MS, MAX_HOLD_MS, MIN_HOLD_MS } from '../../admin/routes/backup.js'
import type { Manifest } from '../../backup/manifest.js'
import type { Restored } from '../../backup/restore.js'
import type { RestoreSeveralOptions } from '../../backup/restore-several.js'
import type { SaveFlags } from '../../backup/saves/choose-dump.js'
import { findDataDir } from '../../data-directory/data-directory.js'
import { REHEARSAL_KEY_NAME } from '../../node/lifecycle/rehearsal.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import { nextSteps } from '../backup/next-steps.js'
import { exitCodeOf, printLeftOut, printVerdict } from '../backup/print-verdict.js'
import type { RestoreStorageOptions } from '../backup/restore-storage.js'
import { UsageError } from '../errors.js'
import {
  addClientOptions,
  addDataDir,
  addJson,
  addTimeout,
  appended,
  type CommonOptions,
  wholeNumber,
} from './common.js'

const CREATING = `
The backup is a new directory with the journal, the ledger, the keys and the config file, so keep it as secret as the
server. It holds all shared storages and the worlds that this server hosts.

A server with a config.json may be running or stopped, but must run for a backup with saves. One that a game embeds must
be running, with serveAdmin. If that is stopped, copy its directory instead.

It also holds the game's saves from the same moment. All servers hold their moves until both copies are fixed. Without
a flag, it copies the database or folder that startServer uses. For any other server, or if the mesh has several such
places, give a --saves for each. A database is dumped whole by its own programs, which with --saves take the password
from ~/.pgpass or PGPASSWORD, and from ~/.my.cnf or MYSQL_PWD. The exit code is 1 if the backup was made, but is not
consistent, or lacks the saves that the mesh has.

  silo-mesh backup create /backups/monday --saves postgres://game@db.internal/game

A --saves-command runs in Bash, without ~/.bashrc, and writes into the directory $SILO_MESH_SAVES. If it prints the line
"snapshot fixed", the hold ends, and the backup waits for all programs that have the shell's output open. Otherwise the
hold ends when the shell exits, and the files must be complete by then. If programs are left running, a file that changes
within five seconds makes the backup inconsistent. Verifying finds later changes, unless the directory was empty.

- The backup fails if the shell exits with an error, or if a program of a pipe fails other than by SIGPIPE, even in the
  background. Write "{ program || true; } | next" to allow that.
- If a program fails outside a pipe, or early in a group, loop or function inside one, the command runs on, and a line
  "not checked" names the program. With "set -e" the backup fails instead, and "program || true" allows the failure.
- Nothing notices a failing condition, such as the "a" of "a && b; c" or the last program of a pipe after "if". A program
  in the background needs "wait $!", and a script or an eval needs its own "set -e -o pipefail".
- On Windows, and where Bash is missing, the system's shell runs the command unwatched. A line "not checked" says so, and
  also names a program that has exited with 1 and no message, as grep does without a match.`

const RESTORING = `
Without --whole-mesh the server rejoins its peers and gets from them what happened since. With it, every server is taken
to be lost: this one becomes the only member, with all items of the backup, and the others join again with new tokens.
Given one backup of each of several servers, it works out which of them recovers the Raft group, and keeps the others.
Restore each server where it will run: give every machine the same backups, and name its server with --server.

A single server gets its items back if you confirm that its former data directory will never run again. A script does that
with --yes. Otherwise it starts as a copy, whose items stay out of reach until you run "silo-mesh reclaim".

With --saves, the command also restores the saves of a backup, and compares them with what the backup has recorded. It
never overwrites any. Give one --saves for each that the backup was made with, in the same order, and connect as the
role that the games use, which will own the tables. The restored mesh refuses all other saves from before the restore,
until you run "silo-mesh saves accept --before-restore".

  silo-mesh backup restore /backups/monday --whole-mesh --saves postgres://game@db.internal/game_restored

Without --saves, as after a --saves-command or with --keep, the command prints how to load each place by hand. Such a
copy keeps the identity of the former store, so make sure that no server uses that one before you accept the saves. To
choose the recovering server yourself, restore its backup alone with --whole-mesh, add --keep for each server that
comes back, and restore those without --whole-mesh.

Grants to other roles are not restored, and neither are PostgreSQL's tablespaces, security labels, publications and
subscriptions, nor its event triggers without a superuser. A rehearsal shows whether an administrator has to create an
extension or a role, run the restore, or set log_bin_trust_function_creators.

If the command is killed, empty all places and the data directory yourself. Never remove only its file
restore-unfinished.`

export function addBackup(
  program: Command,
  context: CommandContext,
  setExitCode: (code: number) => void,
): void {
  const backup = program.command('backup').description('Create, verify and restore backups')
  const create = backup
    .command('create')
    .description('Create a backup, also of a running server')
    .argument('<directory>')
    .option(
      '--saves <place>',
      "where the saves are: a postgres://, mariadb:// or mysql:// URL, or a folder (repeatable); default: the server's own",
      appended,
    )
    .option('--saves-command <command>', 'a shell command that copies the saves instead')
    .addOption(
      new Option('--storages-only', 'copy no saves, and hold no moves').conflicts([
        'saves',
        'savesCommand',
        'holdMs',
      ]),
    )
    .option(
      '--hold-ms <ms>',
      `when a hold ends by itself; default: ${DEFAULT_HOLD_MS}`,
      wholeNumber(MIN_HOLD_MS, MAX_HOLD_MS),
    )
  addClientOptions(create)
    .addHelpText('after', CREATING)
    .action(async (target: string, options: CommonOptions & SaveFlags) => {
      const { createBackup } = await import('../../backup/create.js')
      const manifest = await createBackup(
        context,
        await findDataDir(options.dataDir, context),
        target,
        options,
      )
      describe(context, options, `created ${target}`, manifest)
      setExitCode(exitCodeOf(manifest))
    })

  const verify = backup.command('verify').description('Check a backup by replaying it').argument('<backup>')
  addJson(verify).action(async (path: string, options: CommonOptions) => {
    const { verifyBackup } = await import('../../backup/create.js')
    const manifest = await verifyBackup(context, path)
    describe(context, options, `${path} can be restored`, manifest)
    setExitCode(exitCodeOf(manifest))
  })

  const restore = backup
    .command('restore')
    .description('Make a data directory from a backup')
    .argument('<backup...>')
    .option('--whole-mesh', 'all servers are lost: continue the mesh from these backups alone')
    .option(
      '--rehearsal',
      'restore the whole mesh beside the live one, with a new secret and no connection to the live one',
    )
    .option('--saves <place>', "an empty database or folder for the backup's saves (repeatable)", appended)
    .option('--server <name>', 'with several backups: restore only this server here; default: all')
    .option(
      '--keep <server>',
      'with --whole-mesh: a server that comes back from its own backup (repeatable)',
      appended,
    )
    .option('-y, --yes', 'do not ask')
  addJson(addDataDir(restore, 'it must be empty; default: ./data/<server>'))
    .addHelpText('after', RESTORING)
    .action((paths: string[], options: RestoreSeveralOptions & CommonOptions) =>
      restoreServers(context, paths, options),
    )

  const storage = backup
    .command('restore-storage')
    .description('Put one storage back to what a backup holds')
    .argument('<backup>')
    .argument('<storage>')
    .option('--world <id>', 'the storage of that name in a world; default: the shared one')
    .option('--dry-run', 'only show the difference')
    .option('-y, --yes', 'do not ask')
  addClientOptions(addTimeout(storage)).action(
    async (path: string, id: string, options: RestoreStorageOptions) => {
      const { restoreStorage } = await import('../backup/restore-storage.js')
      await restoreStorage(context, path, id, options)
    },
  )
  // This comes last, because a subcommand inherits the hint that its parent has when it is added.
  backup.showHelpAfterError(
    '(to make a backup, run `silo-mesh backup create <directory> -d <data directory>`; add --help for the other commands)',
  )
}

async function restoreServers(
  context: CommandContext,
  paths: readonly string[],
  options: RestoreSeveralOptions & CommonOptions,
): Promise<void> {
  if (paths.length === 1 && options.server === undefined) {
    const { restoreBackup } = await import('../../backup/restore.js')
    const restored = await restoreBackup(context, paths[0]!, options)
    const isWhole = options.wholeMesh ?? options.rehearsal ?? false
    describeRestored(context, options, restored, isWhole, isWhole && !options.keep ? paths[0] : undefined)
    return
  }
  if (options.rehearsal) throw new UsageError('--rehearsal takes one backup, and no --server')
  const { restoreSeveral } = await import('../../backup/restore-several.js')
  for await (const restored of restoreSeveral(context, paths, options))
    describeRestored(context, options, restored, restored.hasGroup)
}

function describeRestored(
  context: CommandContext,
  options: RestoreSeveralOptions & CommonOptions,
  restored: Restored,
  hasGroup: boolean,
  /** The backup whose saves go with this restore. */
  backup?: string,
): void {
  const { dataDir, manifest, retired } = restored
  describe(context, options, `restored ${dataDir}`, manifest, { data_dir: dataDir, retired: [...retired] })
  if (!hasGroup)
    context.stderr.write(
      `${restored.needsReclaim ? 'After `reclaim`, items' : 'Items'} that players withdrew at ${plain(manifest.server_id)} since ${manifest.made_at} exist twice, unless another server knows of the withdrawal.\n`,
    )
  // The backup of a rehearsal has its secret, and so gives another one.
  const rehearsal = options.rehearsal || manifest.files.some(({ name }) => name === REHEARSAL_KEY_NAME)
  if (rehearsal) context.stderr.write('This is a rehearsal, which is cut off from the live mesh.\n')
  const steps = nextSteps(restored, { ...options, rehearsal }, hasGroup, backup)
  context.stderr.write(`Next:\n${steps.map((step) => `  ${step}\n`).join('')}`)
}

function describe(
  context: CommandContext,
  { json }: CommonOptions,
  outcome: string,
  manifest: Manifest,
  more = {},
): void {
  const {
    cluster_id,
    in_transit = '0',
    items,
    made_at,
    server_id,
    storages,
    worlds_elsewhere: elsewhere,
  } = manifest
  const transit = in_transit === '0' ? '' : `, and ${in_transit} in transit between worlds`
  const summary = `${outcome}: ${server_id} of ${cluster_id} at ${made_at}, ${items} items in ${storages} storages${transit}`
  if (json) printJson(context.stdout, { ...manifest, ...more })
  else context.stdout.write(`${plain(summary)}\n`)
  if (manifest.saves_left_out !== undefined) printLeftOut(context, manifest.saves_left_out)
  if (manifest.saves) printVerdict(context, manifest.saves, json === true)
  else if (elsewhere.length > 0)
    context.stderr.write(
      `not in this backup, because only other servers host them: the worlds ${plain(elsewhere.join(', '))}\n`,
    )
}
