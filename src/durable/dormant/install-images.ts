/**
 * Installs the images that a new server has copied from a peer (invariant Z3). One snapshot makes them durable together, so a
 * crash leaves either all of them or none. They are then merged into the running partitions, as the next start would merge them.
 */

import { serverOfReplica } from '../../base/model/identity.js'
import type { Environment } from '../../base/ports/environment.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { inSlices } from '../../base/util/slices.js'
import type { Partition } from '../../state/partition/partition.js'
import type { Dormancy } from './dormancy.js'
import type { Image } from './image.js'

export interface InstallPorts {
  readonly environment: Environment
  readonly dormancy: Dormancy
  /** Writes a snapshot of the present state and the images, and returns whether it counts. */
  snapshot(images: readonly Image[]): Promise<boolean>
  isStopped(): boolean
}

/** Whether the partition holds nothing of any server but `self`, and no storage of it has ever slept. */
export function takesImage({ sleepers, states }: Partition, self: string): boolean {
  const isNew = states.all.every(({ known, replica }) => known === 0 || serverOfReplica(replica) === self)
  return isNew && sleepers.isEnabled && sleepers.cells.isEmpty && sleepers.cells.stack === undefined
}

/** No packing or snapshot may be under way. Returns whether the images were installed. @throws DiskError */
export async function installImages(images: readonly Image[], ports: InstallPorts): Promise<boolean> {
  const { dormancy } = ports
  const isWelcome = ({ partition, writes }: Image) =>
    takesImage(partition, serverOfReplica(partition.ownReplica.replica)) &&
    dormancy.hosted.includes(partition) &&
    [...writes].every(([replica, { to }]) => partition.folds.gone.takes(partition.name, replica, to))
  for (const image of images) image.leaveOutKnown()
  if (!images.every(isWelcome)) return false
  for (const { partition } of images) partition.isInstalling = true
  try {
    const records = images.map(({ record }) => record)
    dormancy.shelf.expect(records)
    await dormancy.shelf.copies.accept(records)
    if (!(await ports.snapshot(images))) return false
    for (const image of images) await merge(image, ports)
    return !ports.isStopped()
  } finally {
    // A partition whose merge was cut short stays unfit for a snapshot. The one just written has all of it, and a stop
    // would otherwise replace it with one that lacks the images which were still to be merged.
    for (const { isMerged, partition } of images)
      partition.isInstalling =
        !isMerged && (ports.isStopped() || partition.sleepers.cells.stack !== undefined)
  }
}

async function merge(image: Image, { dormancy, environment, isStopped }: InstallPorts): Promise<void> {
  const { largeKeys, partition, texts, writes } = image
  const { definitions, sleepers } = partition
  const goesOn = () => !isStopped() && dormancy.hosted.includes(partition)
  if (!goesOn()) return
  await dormancy.shelf.attach(partition, image.record, (attach) => {
    if (!goesOn()) return
    // These references keep the texts until the cells that name them have been merged (invariant D6).
    for (const [hash, text] of texts) definitions.take(hash, text)
    for (const key of largeKeys) definitions.added(key)
    attach()
    for (const { state } of sleepers.cells.liveWriters()) state.horizon = writes.get(state.replica)?.to ?? 0
    sleepers.packsArrived()
  })
  if (!sleepers.cells.stack) return
  for (const slices = image.merge(); goesOn() && !slices.next().done; ) await nextTurn(environment.scheduler)
  for (const key of largeKeys) definitions.removed(key)
  if (goesOn()) await inSlices(environment, sleepers.announceAll(), () => undefined)
}
