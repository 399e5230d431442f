import { ControlClient } from '../../admin/client.js'
import { MAX_ROWS_A_REQUEST } from '../../admin/routes/inventory.js'
import { type Routes, routes } from '../../admin/routes.js'
import { type Manifest, readIntactBackup } from '../../backup/manifest.js'
import { withBackupNode } from '../../backup/offline-node.js'
import { NotFoundError } from '../../base/model/errors.js'
import { RefusedError } from '../../base/model/program-errors.js'
import { isoDateMs } from '../../base/util/time-text.js'
import { findDataDir } from '../../data-directory/data-directory.js'
import { RESTORE_BY } from '../../durable/ledger/entry.js'
import { adminAccess } from '../../node/access/admin.js'
import { listStorages } from '../../node/status/storage-scan.js'
import { confirm } from '../../terminal/confirm.js'
import type { CommandContext } from '../../terminal/context.js'
import { printJson, printTable } from '../../terminal/output.js'
import { plain } from '../../terminal/visible.js'
import type { TimedOptions } from '../commands/common.js'
import { ItemDisplay } from '../item-display.js'
import { type Difference, stillDue, watchPauses } from './restore-guards.js'

export interface RestoreStorageOptions extends TimedOptions {
  readonly world?: string
  readonly dryRun?: boolean
  readonly yes?: boolean
}

interface Held {
  readonly key: string
  /** The item's full text, which a deposit needs because the key of a large item is only a hash. */
  readonly text: string
  readonly quantity: bigint
}

/**
 * Puts one storage back to what a backup holds, by ordinary deposits and backed withdrawals. It is not atomic, but each
 * run computes the difference anew, so repeating an interrupted one finishes it.
 */
export async function restoreStorage(
  context: CommandContext,
  backup: string,
  storage: string,
  options: RestoreStorageOptions,
): Promise<void> {
  const { environment, stderr, stdout } = context
  const { dryRun = false, json, timeoutMs, world } = options
  const client = new ControlClient(routes, await findDataDir(options.dataDir, context))
  const manifest = await readIntactBackup(environment.disk, backup)
  const { cluster_id } = await client.call('status', {})
  if (cluster_id !== manifest.cluster_id)
    throw new RefusedError(
      `${backup} is a backup of the mesh ${manifest.cluster_id}, and this server belongs to ${cluster_id}`,
    )
  const place = { storage, world }
  const held = await readBackup(context, backup, manifest, place)
  const differences = await compare(client, place, held ?? [], timeoutMs)
  if (!held && differences.length === 0)
    throw new NotFoundError(
      `the backup has no storage ${storage}, and the mesh has no items in one: check its name and --world`,
    )
  if (!held) stderr.write(`The backup has no storage ${plain(storage)}, so it goes back to being empty.\n`)
  const report = (applied: boolean, text: string, changes = differences) =>
    json
      ? printJson(stdout, { storage, world: world ?? null, applied, changes: changes.map(toJson) })
      : void stdout.write(`${text}\n`)
  if (differences.length === 0) return report(false, `${plain(storage)} already holds what the backup holds`)
  const display = await ItemDisplay.of(
    client,
    differences.map(({ key }) => key),
  )
  printTable(
    json ? stderr : stdout,
    ['item', 'now', 'in the backup', 'change'],
    differences.map(({ inBackup, key, now }) => [
      display.item(key),
      display.amount(key, now),
      display.amount(key, inBackup),
      display.change(key, inBackup - now),
    ]),
  )
  if (dryRun) return report(false, 'nothing has changed')
  stderr.write(
    `This creates and destroys items. Whatever players have taken since ${manifest.made_at} stays with them.\n`,
  )
  await confirm(context, `Put ${plain(storage)} back?`, options.yes)
  const requireNoPause = watchPauses(environment.clock)
  const left = stillDue(differences, await compare(client, place, held ?? [], timeoutMs))
  const notice = { ...place, backup_ms: isoDateMs(manifest.made_at)!, changes: left.length }
  await client.call('restore_notice', { ...notice, timeout_ms: timeoutMs }, 2 * timeoutMs)
  const by = RESTORE_BY + manifest.made_at
  // Withdrawals can fail, so they come first: a failed run has then created nothing.
  for (const { inBackup, key, now } of left.filter((each) => each.now > each.inBackup)) {
    requireNoPause()
    const change = { ...place, item: key, amount: `${now - inBackup}`, by, timeout_ms: timeoutMs }
    await client.call('withdraw', { ...change, mode: 'backed' }, 2 * timeoutMs)
  }
  for (const { inBackup, now, text } of left.filter((each) => each.now < each.inBackup)) {
    requireNoPause()
    await client.call('deposit', { ...place, item: text, amount: `${inBackup - now}`, by })
  }
  report(
    true,
    `${plain(storage)} is back at ${manifest.made_at}; the ledger lists the changes under ${by}`,
    left,
  )
}

function toJson({ inBackup, key, now }: Difference) {
  return { item: key, now: `${now}`, in_backup: `${inBackup}` }
}

type Place = { readonly storage: string; readonly world: string | undefined }

/**
 * Returns undefined for a storage that did not exist yet.
 * @throws NotFoundError for a world that the backup lacks, since it cannot tell what the storages there held
 */
function readBackup(
  { environment }: CommandContext,
  backup: string,
  manifest: Manifest,
  place: Place,
): Promise<Held[] | undefined> {
  if (place.world !== undefined && !manifest.worlds.includes(place.world))
    throw new NotFoundError(
      `the backup has no world ${place.world}: check --world, or use the backup of a server that hosts it`,
    )
  return withBackupNode(environment, backup, manifest, async (node) => {
    const storage = node.storage(place.storage, place.world === undefined ? {} : { world: place.world })
    // Only the storage's own world has to be loaded, and reading the items checks that.
    const items = [...storage.items()]
    const stored = [...listStorages(adminAccess(node).storages)]
    if (!stored.some(({ name, world }) => name === storage.id && world === storage.world)) return undefined
    return items.map(({ item, quantity }) => ({
      key: item,
      text: node.item(item).text,
      quantity,
    }))
  })
}

/** Items that were renamed since the backup are compared under their present names. */
async function compare(
  client: ControlClient<Routes>,
  place: Place,
  held: readonly Held[],
  timeoutMs: number,
): Promise<Difference[]> {
  const byKey = new Map<string, Difference>()
  for (let from = 0; from < held.length; from += MAX_ROWS_A_REQUEST) {
    const some = held.slice(from, from + MAX_ROWS_A_REQUEST)
    const { keys } = await client.call('present_keys', { ...place, items: some.map(({ key }) => key) })
    for (const [index, { quantity, text }] of some.entries()) {
      const key = keys[index]!
      byKey.set(key, { key, text, now: 0n, inBackup: quantity + (byKey.get(key)?.inBackup ?? 0n) })
    }
  }
  // A stale view would miss a restore that another server has made, and repeat it.
  for await (const { item: key, quantity } of client.stream('storage', {
    ...place,
    level: 'QUORUM',
    timeout_ms: timeoutMs,
  }))
    byKey.set(key, { key, text: key, inBackup: 0n, ...byKey.get(key), now: BigInt(quantity) })
  return [...byKey.values()]
    .filter(({ inBackup, now }) => inBackup !== now)
    .sort((left, right) => (left.key < right.key ? -1 : 1))
}
