import { NoQuorumError, NotFoundError, OutcomeUnknownError } from '../../base/model/errors.js'
import type { Environment } from '../../base/ports/environment.js'
import { Deadline, pause } from '../../base/util/deadline.js'
import type { Page } from '../../consensus/registry/pages.js'
import type { Transfer } from '../../consensus/registry/transfer.js'
import { adminAccess } from '../../node/access/admin.js'
import type { MeshNode } from '../../node/mesh-node.js'
import type { Handlers } from '../handler.js'
import type { structureRoutes } from '../routes/structure.js'
import { causesInSource, outageOf, unhostedWorldOf } from '../transfer-causes.js'
import { toWire } from '../wire.js'

const PAGE_SIZE = 500
const LOOK_MS = 20

export function structureHandlers(
  node: MeshNode,
  environment: Environment,
): Handlers<typeof structureRoutes> {
  const { anchors, renames, transfers } = node
  return {
    anchors: async (filter, send, signal) => {
      const list = (page: PageOf) => anchors.list({ ...filter, ...page })
      for await (const anchor of entriesOf(list)) {
        if (signal.aborted) return
        await send(toWire(anchor))
      }
    },
    anchor: async ({ id, linearizable, timeout_ms: timeoutMs }) => {
      const anchor = await anchors.get(id, { linearizable, timeoutMs })
      if (anchor === undefined) throw new NotFoundError(`no anchor ${id} as this server sees it`)
      return toWire(anchor)
    },
    anchor_create: async ({ own_world: ownWorld, timeout_ms: timeoutMs, ...content }) =>
      toWire(await anchors.create({ ...content, ownWorld }, { timeoutMs })),
    anchor_delete: async ({ id, cascade, timeout_ms: timeoutMs }) => {
      await anchors.delete(id, { cascade, timeoutMs })
      return { id, deleted: true }
    },
    transfers: async (filter, send, signal) => {
      const list = (page: PageOf) => transfers.list({ ...filter, ...page })
      const outage = outageOf(node)
      for await (const transfer of entriesOf(list)) {
        if (signal.aborted) return
        await send(describeRun(node, transfer, outage))
      }
    },
    transfer: async ({ id, timeout_ms: timeoutMs }) => {
      const transfer = await transfers.get(id, { timeoutMs })
      if (transfer === undefined) throw new NotFoundError(`no transfer ${id} as this server sees it`)
      return describeRun(node, transfer, outageOf(node))
    },
    transfer_create: async ({ timeout_ms: timeoutMs, leave_in_storage: leaveInStorage = null, ...content }) =>
      toWire(await transfers.create({ ...content, leaveInStorage }, { timeoutMs })),
    transfer_delete: async ({ id, timeout_ms: timeoutMs }) => {
      await transfers.delete(id, { timeoutMs })
      return { id, deleted: true }
    },
    renames: async (_, send, signal) => {
      for (const rename of renames.list()) {
        if (signal.aborted) return
        await send(toWire(rename))
      }
    },
    rename_create: async ({ from, to, merge, timeout_ms: timeoutMs }) => {
      // The answer reads the storages, and must not fail after the rename has been made.
      adminAccess(node).requireWorldsLoaded()
      const done = await renames.create(from, to, { merge, timeoutMs })
      const found = (await renames.isStored(done.to)) || (await renames.isStored(done.from))
      return { ...toWire(done), found }
    },
    rename_delete: async ({ from, timeout_ms: timeoutMs }) => {
      await renames.delete(from, { timeoutMs })
      return { from, deleted: true }
    },
    upper_case: async () => ({ merged: renames.mergesUpperCase }),
    upper_case_set: async ({ merged, timeout_ms: timeoutMs }) => {
      await (merged ? renames.mergeUpperCase({ timeoutMs }) : renames.separateUpperCase({ timeoutMs }))
      return { merged }
    },
    raft: async () => toWire(node.raft.view()),
    raft_ended: async (_, send) => {
      for (const group of await node.raft.endedGroups()) await send(toWire(group))
    },
    raft_confirm: async () => {
      const view = node.raft.view()
      if (view === undefined) throw new NotFoundError('this server takes no part in a Raft group')
      node.raft.confirm()
      return toWire({ ...view, confirmed: true, awaited: [] })
    },
    raft_transfer: async ({ server_id: server, timeout_ms: timeoutMs }) => {
      requireVoter(node, server)
      node.raft.transferLeadership(server)
      await leads(node, server, environment, timeoutMs)
      return toWire(node.raft.view()!)
    },
  }
}

interface PageOf {
  readonly limit: number
  readonly after?: string
}

async function* entriesOf<Entry>(list: (page: PageOf) => Promise<Page<Entry>>): AsyncGenerator<Entry> {
  let after: string | undefined
  do {
    const page: Page<Entry> = await list({ limit: PAGE_SIZE, ...(after !== undefined && { after }) })
    yield* page.entries
    after = page.next
  } while (after !== undefined)
}

/** `reported` is what the transfer's owner has said, if that is another server. */
export function describeRun(
  node: MeshNode,
  transfer: Transfer,
  outage: ReturnType<typeof outageOf>,
  reported?: { readonly state: string; readonly moved: bigint },
) {
  const { owner, progress } = node.transfers.status(transfer.id)
  const { state, moved } = reported ?? progress ?? {}
  const [source, target] = [node.anchors.peek(transfer.from), node.anchors.peek(transfer.to)]
  const world = unhostedWorldOf(node, [source, target])
  return {
    ...toWire({ ...transfer, owner, state, moved, waitingForRights: progress?.waiting }),
    ...toWire(causesInSource(node, transfer, source, { serverId: owner, state })),
    ...(world !== undefined && { unhosted_world: world }),
    ...(outage && { outage }),
  }
}

function requireVoter(node: MeshNode, server: string): void {
  const view = node.raft.view()
  if (view === undefined) throw new NoQuorumError('this server takes no part in the Raft group yet')
  const voters = view.peers.flatMap(({ serverId, voter }) => (voter ? [serverId] : []))
  if (!voters.includes(server))
    throw new NotFoundError(`${server} is not a voter in the Raft group; voters: ${voters.join(', ')}`)
}

/** Resolves when that server leads. @throws OutcomeUnknownError */
async function leads(
  node: MeshNode,
  server: string,
  environment: Environment,
  timeoutMs: number,
): Promise<void> {
  const expired = () =>
    new OutcomeUnknownError(`${server} has not become leader after ${timeoutMs} ms, but still may`)
  const deadline = new Deadline({ environment, timeoutMs, expired })
  try {
    while (node.raft.view()?.leader !== server) await deadline.wait(pause(environment.scheduler, LOOK_MS))
  } finally {
    deadline.dispose()
  }
}
