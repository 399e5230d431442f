/**
 * Stores a *cut*, which replaces several saves in folders at once, by a two-phase commit that anybody can finish or
 * cancel, so that it needs no lock.
 *
 * 1. The writer creates a ticket, which lists the directories of the saves.
 * 2. In each of them it makes an attempt as `FileSlot` does, but does not rename it. The attempt's name leads to the
 *   ticket.
 * 3. Renaming the ticket commits the cut.
 * 4. The attempts are renamed over their saves, and then the ticket is removed.
 *
 * A writer that meets such an attempt removes the open ticket, so that step 3 fails if it is yet to come. It then
 * completes the attempt if the cut has committed, and deletes it otherwise. Readers only complete. Against a loss of
 * power, the attempts are synced before step 3, the commit before anybody acts on it, and the renames before the ticket
 * goes.
 */

import { basename, dirname, join, relative } from 'node:path'
import { withoutPassword } from '../../base/model/database-url/place.js'
import type { Environment } from '../../base/ports/environment.js'
import { allOver } from '../../base/util/all-over.js'
import { readTextFile, removeIfThere } from '../../base/util/text-file.js'
import { WeakValues } from '../../base/util/weak-values.js'
import type { JointStore, JointSwap } from '../../saves/groups/joint-store.js'
import { type AttemptOutcome, createDurably, FileSlot, retryWhileDisplaced } from '../file-slot.js'
import { isFound, MAX_STORE_NAME_BYTES, TICKET_NAME, TICKETS, Ticket } from './ticket.js'

const MAX_TICKET_BYTES = 1024 * 1024

/** The instance for each parent folder, for as long as a store uses it. */
const BY_PARENT = new WeakValues<FolderCuts>(1)

/** Stores commit together if their folders lie side by side, because only then can a copy of them find its tickets. */
export function folderCutsOf(environment: Environment, store: string): FolderCuts {
  const parent = dirname(store)
  if (!BY_PARENT.get(parent)) BY_PARENT.set(parent, new FolderCuts(environment, parent))
  return BY_PARENT.get(parent)!
}

export class FolderCuts implements JointStore<FileSlot> {
  readonly name: string
  /** The clean-up of old tickets in each store, which runs before this process's first cut there, and again after a failed one. */
  private readonly sweeps = new Map<string, Promise<void>>()

  constructor(
    private readonly environment: Environment,
    private readonly parent: string,
  ) {
    this.name = `a folder in ${withoutPassword(parent)}`
  }

  whyUnsupported({ directory }: FileSlot): string | undefined {
    if (Buffer.byteLength(basename(dirname(directory))) <= MAX_STORE_NAME_BYTES) return undefined
    return `the name of its folder has more than ${MAX_STORE_NAME_BYTES} bytes; shorten it`
  }

  async swapAll(swaps: readonly JointSwap<FileSlot>[], signal: AbortSignal): Promise<boolean> {
    const store = swaps.map(({ address }) => dirname(address.directory)).sort()[0]!
    try {
      if (!this.sweeps.has(store)) this.sweeps.set(store, this.sweep(store))
      await this.sweeps.get(store)
      return await retryWhileDisplaced(this.environment, signal, () => this.attempt(store, swaps))
    } catch (error) {
      this.sweeps.delete(store)
      throw error
    }
  }

  private async attempt(store: string, swaps: readonly JointSwap<FileSlot>[]): Promise<AttemptOutcome> {
    const { disk, random } = this.environment
    const ticket = new Ticket(disk, store, Buffer.from(random.bytes(12)).toString('hex'))
    const slots = swaps.map(({ address }) => address)
    const list = JSON.stringify(slots.map(({ directory }) => relative(this.parent, directory)))
    let isCommitted = false
    try {
      // The sweep of a server that has just started can cancel the ticket while it is being opened.
      if (!(await isFound(createDurably(disk, ticket.open, Buffer.from(list))))) return 'displaced'
      const matches = await allOver(swaps.map((swap) => swap.address.prepare(ticket, swap.expected, swap)))
      if (matches.includes(false)) return 'refused'
      isCommitted = await ticket.commit()
      return isCommitted ? 'swapped' : 'displaced'
    } finally {
      await this.finish(ticket, slots, isCommitted || (await ticket.decide()))
    }
  }

  private async finish(ticket: Ticket, slots: readonly FileSlot[], isCommitted: boolean): Promise<void> {
    await allOver(slots.map((slot) => slot.conclude(ticket, isCommitted)))
    if (isCommitted) await removeIfThere(this.environment.disk, ticket.committed)
  }

  /** Removes the tickets that crashes have left. A live cut that this cancels is repeated by its writer. */
  private async sweep(store: string): Promise<void> {
    const { environment, parent } = this
    const { disk } = environment
    // A store that has gone, as with its volume, must not come back as an empty one.
    await (await disk.openRead(store)).close()
    await disk.makeDirectory(join(store, TICKETS))
    // Another process may have made that folder, and not yet synced its name.
    await disk.syncDirectory(store)
    for (const name of await disk.list(join(store, TICKETS))) {
      const id = TICKET_NAME.exec(name)?.[1]
      const ticket = id && new Ticket(disk, store, id)
      if (!ticket || !(await ticket.decide())) continue
      const list = await readTextFile(disk, ticket.committed, MAX_TICKET_BYTES)
      if (list === undefined) continue
      const slots = (JSON.parse(list) as string[]).map(
        (path) => new FileSlot(environment, join(parent, path)),
      )
      // The ticket stays if this process cannot see one of its saves.
      await isFound(this.finish(ticket, slots, true))
    }
  }
}
