import { InvalidArgumentError } from '../../base/model/errors.js'
import { nextTurn } from '../../base/util/next-turn.js'
import type { Anchor } from '../../consensus/registry/anchor.js'
import type { Page, PageOptions } from '../../consensus/registry/pages.js'
import { adminAccess } from '../../node/access/admin.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Handlers } from '../handler.js'
import type { HandlerInput } from '../route.js'
import type { browseRoutes } from '../routes/browse.js'
import { toWire } from '../wire.js'
import { describeRun } from './structure.js'

type Routes = Pick<typeof browseRoutes, 'anchors_page' | 'container_transfers_page' | 'transfers_page'>
type Search = HandlerInput<Routes['anchors_page']>
/** An anchor, or a container with the id and the storage of its anchor. */
type Block = Pick<Anchor, 'id' | 'position' | 'storage' | 'world'>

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
        (anchor) => [anchor],
      )
      return toWire({ anchors: entries, next })
    },
    transfers_page: async (search) => {
      const { entries, next } = await pageWhere(
        (page) => transfers.list(page),
        search,
        ({ from, to }) => [anchors.peek(from), anchors.peek(to)],
      )
      const known = entries.map((transfer) => describeRun(node, transfer))
      const owners = new Set(known.flatMap(({ owner }) => owner ?? []))
      const { runs, unheard } = await askForRuns(
        entries.map(({ id }) => id),
        owners,
      )
      const described = known.map((transfer) => {
        const run = runs.find((each) => each.transferId === transfer.id && each.serverId === transfer.owner)
        const [fromAnchor, toAnchor] = [anchors.peek(transfer.from), anchors.peek(transfer.to)]
        const ends = { fromAnchor, toAnchor, fromStorage: fromAnchor?.storage, toStorage: toAnchor?.storage }
        return { ...transfer, ...toWire({ ...ends, state: run?.state, moved: run?.moved }) }
      })
      return { transfers: described, unheard: toWire(unheard), next }
    },
    container_transfers_page: async (search) => {
      const { entries, next } = await pageWhere(
        (page) => containerTransfers.list(page),
        search,
        ({ anchor: id, position, world }) => {
          const anchor = anchors.peek(id)
          return [anchor, { id, position, world, storage: anchor?.storage ?? '' }]
        },
      )
      const { runs, unheard } = await askForRuns(entries.map(({ id }) => id))
      const described = entries.map(({ anchor, direction, enabled, filter, id, items, position, world }) => ({
        ...{ id, world, position, direction, filter, items, enabled },
        anchor: anchors.peek(anchor),
        runs: runs.filter(({ transferId }) => transferId === id).map(({ transferId: _, ...run }) => run),
      }))
      return toWire({ transfers: described, unheard, next })
    },
  }
}

/** @throws InvalidArgumentError */
function matcherOf({ anchor, position, storage, world }: Search): (block: Block | undefined) => boolean {
  if ((anchor ?? position ?? storage ?? world) === undefined) return () => true
  const at = position === undefined ? undefined : readPosition(position)
  const contains = (name: string, text = '') => name.toLowerCase().includes(text.toLowerCase())
  return (block) =>
    block !== undefined &&
    (anchor ?? block.id) === block.id &&
    contains(block.storage, storage) &&
    contains(block.world, world) &&
    (at === undefined || at.every((number, axis) => number === block.position[AXES[axis]!]))
}

const AXES = ['x', 'y', 'z'] as const

/** A position that is still being typed has fewer than three numbers. */
function readPosition(text: string): number[] {
  const numbers = text.split(/[\s,/]+/).filter(Boolean)
  if (numbers.length > AXES.length || !numbers.every((number) => /^-?\d+$/.test(number)))
    throw new InvalidArgumentError('a position is x, y and z as whole numbers, like 10, 64, -3')
  return numbers.map(Number)
}
