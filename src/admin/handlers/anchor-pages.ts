import { InvalidArgumentError } from '../../base/model/errors.js'
import { nextTurn } from '../../base/util/next-turn.js'
import type { Anchor } from '../../consensus/registry/anchor.js'
import type { ContainerTransfer } from '../../consensus/registry/container-transfer.js'
import type { Page, PageOptions } from '../../consensus/registry/pages.js'
import { adminAccess } from '../../node/access/admin.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Runs } from '../../node/status/transfer-runs.js'
import type { Handlers } from '../handler.js'
import type { HandlerInput } from '../route.js'
import type { browseRoutes } from '../routes/browse.js'
import { causesInSource, outageOf, unhostedWorldOf } from '../transfer-causes.js'
import { toWire } from '../wire.js'
import { describeRun } from './structure.js'

type Routes = Pick<typeof browseRoutes, 'anchors_page' | 'container_transfers_page' | 'transfers_page'>
type Search = HandlerInput<Routes['anchors_page']>
/** An anchor, or a container with the id and the storage of its anchor. */
interface Block extends Pick<Anchor, 'id' | 'position' | 'storage' | 'world'> {
  /** Undefined for a shared storage. */
  readonly storageWorld: string | undefined
}

/** A search reads so many entries in one turn. */
const READ_AT_ONCE = 500

export function anchorPageHandlers(node: MeshNode): Handlers<Routes> {
  const { anchors, containerTransfers, transfers } = node
  const { askForRuns, environment } = adminAccess(node)

  async function pageWhere<Entry>(
    list: (page: PageOptions) => Promise<Page<Entry>>,
    search: Search,
    blocksOf: (entry: Entry) => readonly (Block | undefined)[],
  ): Promise<{ entries: Entry[]; next: string | null }> {
    const matches = matcherOf(search)
    const isFound = (entry: Entry) => blocksOf(entry).some(matches)
    const entries: Entry[] = []
    let next: string | undefined
    for (let { after } = search; ; await nextTurn(environment.scheduler)) {
      const read = await list({ after, limit: READ_AT_ONCE })
      for (const [place, entry] of read.entries.entries()) {
        if (!isFound(entry)) continue
        if (entries.length === search.limit) return { entries, next: next ?? null }
        // Cursors are opaque, so the one behind the page's last entry has to be asked for.
        if (entries.push(entry) === search.limit) next = (await list({ after, limit: place + 1 })).next
      }
      if (read.next === undefined) return { entries, next: null }
      after = read.next
    }
  }

  return {
    anchors_page: async (search) => {
      const { entries, next } = await pageWhere(
        (page) => anchors.list(page),
        search,
        (anchor) => [blockOf(anchor)],
      )
      return toWire({ anchors: entries, next })
    },
    transfers_page: async (search) => {
      const { entries, next } = await pageWhere(
        (page) => transfers.list(page),
        search,
        ({ from, to }) => [anchors.peek(from), anchors.peek(to)].map(blockOf),
      )
      const ownerOf = (id: string) => transfers.status(id).owner
      const owners = new Set(entries.flatMap(({ id }) => ownerOf(id) ?? []))
      const { runs, unheard } = await askForRuns(
        entries.map(({ id }) => id),
        owners,
      )
      const outage = outageOf(node)
      const described = entries.map((transfer) => {
        const run = runs.find(
          (each) => each.transferId === transfer.id && each.serverId === ownerOf(transfer.id),
        )
        const [fromAnchor, toAnchor] = [anchors.peek(transfer.from), anchors.peek(transfer.to)]
        const ends = { fromAnchor, toAnchor, fromStorage: fromAnchor?.storage, toStorage: toAnchor?.storage }
        return { ...describeRun(node, transfer, outage, run), ...toWire(ends) }
      })
      return { transfers: described, unheard: toWire(unheard), next }
    },
    container_transfers_page: async (search) => {
      const { entries, next } = await pageWhere(
        (page) => containerTransfers.list(page),
        search,
        ({ anchor: id, position, world }) => {
          const anchor = blockOf(anchors.peek(id))
          return [
            anchor,
            { id, position, world, storage: anchor?.storage ?? '', storageWorld: anchor?.storageWorld },
          ]
        },
      )
      const { runs, unheard } = await askForRuns(entries.map(({ id }) => id))
      const described = entries.map((transfer) => describeContainer(node, transfer, runs))
      return toWire({ transfers: described, unheard, next })
    },
  }
}

function describeContainer(node: MeshNode, transfer: ContainerTransfer, runs: Runs['runs']) {
  const { direction, enabled, filter, id, items, keepInContainer, leaveInStorage, position, rate, world } =
    transfer
  const anchor = node.anchors.peek(transfer.anchor)
  const source = direction === 'output' ? anchor : undefined
  return {
    ...{
      id,
      world,
      position,
      direction,
      filter,
      items,
      enabled,
      rate,
      keepInContainer,
      leaveInStorage,
      anchor,
    },
    unhostedWorld: unhostedWorldOf(node, [anchor]),
    runs: runs
      .filter(({ transferId }) => transferId === id)
      .map(({ transferId: _, ...run }) => ({ ...run, ...causesInSource(node, transfer, source, run) })),
  }
}

function blockOf(anchor: Anchor | undefined): Block | undefined {
  return anchor && { ...anchor, storageWorld: anchor.ownWorld ? anchor.world : undefined }
}

/** @throws InvalidArgumentError */
function matcherOf(search: Search): (block: Block | undefined) => boolean {
  const { anchor, exact_storage: isExact, position, storage, storage_world: storageWorld, world } = search
  if ((anchor ?? position ?? storage ?? world) === undefined) return () => true
  const at = position === undefined ? undefined : readPosition(position)
  const contains = (name: string, text = '') => name.toLowerCase().includes(text.toLowerCase())
  const hasStorage = (block: Block) =>
    isExact && storage !== undefined
      ? block.storage === storage && block.storageWorld === storageWorld
      : contains(block.storage, storage)
  return (block) =>
    block !== undefined &&
    (anchor ?? block.id) === block.id &&
    hasStorage(block) &&
    contains(block.world, world) &&
    (at === undefined || at.every((number, axis) => number === block.position[AXES[axis]!]))
}

const AXES = ['x', 'y', 'z'] as const

/**
 * Reads a position as games show it, with brackets and decimals, and returns the block that it lies in. One that is still being
 * typed has fewer than three numbers.
 */
function readPosition(text: string): number[] {
  const numbers = text.split(/[\s,;/()[\]{}]+/).filter((part) => part !== '' && part !== '-')
  if (numbers.length > AXES.length || !numbers.every((number) => /^-?\d+(\.\d*)?$/.test(number)))
    throw new InvalidArgumentError('a position is x, y and z as numbers, like 10, 64, -3')
  return numbers.map((number) => Math.floor(Number(number)))
}
