import type { Command } from 'commander'
import type { CommandContext } from '../../terminal/context.js'
import { printJson } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import type { Manifest } from '../backup/manifest.js'
import type { Restored } from '../backup/restore.js'
import type { RestoreSeveralOptions } from '../backup/restore-several.js'
import type { RestoreStorageOptions } from '../backup/restore-storage.js'
import { findDataDir } from '../data-directory.js'
import { addClientOptions, addDataDir, addJson, addTimeout, appended, type CommonOptions } from './common.js'

const CREATING = `
The server may be running or stopped. The backup is a new directory with the journal, the ledger, the keys and the
config file, so keep it as secret as the server. It holds all shared storages and the worlds that this server hosts.`

const RESTORING = `
Without --whole-mesh the server rejoins its peers and gets from them what happened since. With it, every server is taken
to be lost: this one becomes the only member, with all items of the backup, and the others join again with new tokens.
Given one backup of each of several servers, it works out which of them recovers the Raft group, and keeps the others.
Restore each server where it will run: give every machine the same backups, and name its server with --server.`

export function addBackup(program: Command, context: CommandContext): void {
  const backup = program.command('backup').description('Create, verify and restore backups')
  const create = backup
    .command('create')
    .description('Create a backup, also of a running server')
    .argument('<directory>')
  addClientOptions(create)
    .addHelpText('after', CREATING)
    .action(async (target: string, options: CommonOptions) => {
      const { createBackup } = await import('../backup/create.js')
      const manifest = await createBackup(context, await findDataDir(options.dataDir, context), target)
      describe(context, options, `created ${target}`, manifest)
    })

  const verify = backup.command('verify').description('Check a backup by replaying it').argument('<backup>')
  addJson(verify).action(async (path: string, options: CommonOptions) => {
    const { verifyBackup } = await import('../backup/create.js')
    describe(context, options, `${path} can be restored`, await verifyBackup(context, path))
  })

  const restore = backup
    .command('restore')
    .description('Make a data directory from a backup')
    .argument('<backup...>')
    .option('--whole-mesh', 'all servers are lost: continue the mesh from these backups alone')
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
}

async function restoreServers(
  context: CommandContext,
  paths: readonly string[],
  options: RestoreSeveralOptions & CommonOptions,
): Promise<void> {
  if (paths.length === 1 && options.server === undefined) {
    const { restoreBackup } = await import('../backup/restore.js')
    const restored = await restoreBackup(context, paths[0]!, options)
    describeRestored(context, options, restored, options.wholeMesh ?? false)
    return
  }
  const { restoreSeveral } = await import('../backup/restore-several.js')
  for await (const restored of restoreSeveral(context, paths, options))
    describeRestored(context, options, restored, restored.hasGroup)
}

function describeRestored(
  context: CommandContext,
  options: CommonOptions,
  { dataDir, manifest, retired }: Restored,
  hasGroup: boolean,
): void {
  describe(context, options, `restored ${dataDir}`, manifest, { data_dir: dataDir, retired: [...retired] })
  if (!hasGroup)
    context.stderr.write(
      `After \`reclaim\`, items that players withdrew at ${plain(manifest.server_id)} since ${manifest.made_at} exist twice, unless another server knows of the withdrawal.\n`,
    )
  const then = hasGroup
    ? `silo-mesh invite --data-dir ${dataDir}       a token for each server that joins again, with an empty directory`
    : `silo-mesh reclaim --data-dir ${dataDir}    once it is linked, if the original directory is gone for good`
  context.stderr.write(
    `Next:\n  silo-mesh up --data-dir ${dataDir}           or start the game that embeds it\n  ${then}\n`,
  )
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
  if (elsewhere.length > 0)
    context.stderr.write(
      `not in this backup, because only other servers host them: the worlds ${plain(elsewhere.join(', '))}\n`,
    )
}
