/** Plays one case in virtual time. As a program it serves a parent, so that each case has a heap of its own. */
import { fileURLToPath } from 'node:url'
import { type MeshNode, memorySaves } from '../../../src/index.js'
import { TestMesh } from '../../../src/testing/test-mesh.js'
import { serveParent } from '../child.js'
import { plainItem, range } from '../core-game.js'
import { DEFLATE, deflate } from '../factory/deflate.js'
import { FleetGame } from './fleet-game.js'
import {
  type Case,
  hasHubs,
  KEEPERS,
  liveHeapBytes,
  type Outcome,
  optionsOf,
  ROLES,
  roleOf,
  serverIdsOf,
} from './setup.js'
import { FRAME_MS, ThreadMeter, WRITE_MS } from './thread-model.js'

/** Within this time the edges have moved to the hubs that they prefer. */
const OVERLAY_SETTLES_MS = 12_000
/** TCP, WebSocket and encryption add about this much to a frame. */
const FRAME_OVERHEAD_BYTES = 90
const TIMED_OF_A_ROLE = 3
const PROBES = 12
const PROBE_EVERY_MS = 70
const LOOK_EVERY_MS = 10

export async function playInVirtualTime(setup: Case): Promise<Outcome> {
  const emptyHeap = liveHeapBytes()
  const mesh = new TestMesh()
  let meter: ThreadMeter | undefined
  const compress = async (data: Uint8Array) => meter?.offThread(() => deflate(data)) ?? deflate(data)
  mesh.ports = { compressor: { ...DEFLATE, compress } }
  const all = <Value>(work: readonly Promise<Value>[]) =>
    mesh.passUntil(Promise.all(work), { timeoutMs: 600_000 })
  const ids = serverIdsOf(setup)
  const nodes = await startNodes(mesh, setup)
  const saves = memorySaves()
  const games = nodes.map((node, number) => {
    const time = { nowMs: () => mesh.nowMs, sleep: (ms: number) => mesh.sleep(ids[number]!, ms) }
    return new FleetGame(node, saves, setup, time)
  })
  await all(games.map((game) => game.stock()))
  await all(games.map((game) => game.begin()))

  const playing = games.map((game) => game.play())
  await mesh.pass(setup.warmUpSeconds * 1_000)
  const roles = nodes.map(roleOf)
  const timed = ROLES.flatMap((role) =>
    range(nodes.length)
      .filter((number) => roles[number] === role)
      .slice(-TIMED_OF_A_ROLE),
  )
  const traffic = ids.map(() => ({ frames: 0, bytesIn: 0, bytesOut: 0 }))
  mesh.onFrame = (from, to, _sentUs, { length }) => {
    for (const end of [from, to]) traffic[end]!.frames += 1
    traffic[from]!.bytesOut += length + FRAME_OVERHEAD_BYTES
    traffic[to]!.bytesIn += length + FRAME_OVERHEAD_BYTES
  }
  const appended = () => ids.map((id) => ({ ...mesh.diskOf(id).appended }))
  const earlier = appended()
  const probes = range(PROBES).map((probe) => timeVisibility(mesh, nodes, probe))
  meter = new ThreadMeter(mesh.kernel, timed)
  await mesh.pass(setup.seconds * 1_000)
  meter[Symbol.dispose]()
  mesh.onFrame = undefined
  const later = appended()
  const heapBytes = (liveHeapBytes() - emptyHeap) / setup.servers

  const [played, visibleMs] = [await all(playing), (await all(probes)).flat()]
  await all(games.map((game) => game.end()))
  if (new Set(games.map((game) => game.stored())).size !== 1)
    throw new Error('the servers disagree at the end')
  // An orderly stop of all servers would take as long as the rest.
  for (const id of ids) mesh.crash(id)
  await mesh.stop()

  const usage = roles.map((role, number) => {
    const { bytesIn, bytesOut, frames } = traffic[number]!
    const writes = later[number]!.writes - earlier[number]!.writes
    const cpuMs = meter.cpuMs.get(number)
    const threadMs = cpuMs === undefined ? undefined : cpuMs + FRAME_MS * frames + WRITE_MS * writes
    return {
      role,
      frames: frames / setup.seconds,
      bytesIn: bytesIn / setup.seconds,
      bytesOut: bytesOut / setup.seconds,
      diskBytes: (later[number]!.bytes - earlier[number]!.bytes) / setup.seconds,
      diskWrites: writes / setup.seconds,
      thread: threadMs && threadMs / (1_000 * setup.seconds),
      heapBytes,
      residentBytes: undefined,
    }
  })
  const seenMs = played.flatMap((each) => each.seenMs)
  const pace = seenMs.length / (games[0]!.dueMovesASecond * setup.servers * setup.seconds)
  return { usage, pace, seenMs, savedMs: played.flatMap((each) => each.savedMs), visibleMs }
}

async function startNodes(mesh: TestMesh, setup: Case): Promise<MeshNode[]> {
  const nodes: MeshNode[] = []
  for (const [number, id] of serverIdsOf(setup).entries()) {
    const peers = nodes.slice(0, KEEPERS).map(({ address }) => address)
    nodes.push(await mesh.start(id, { ...optionsOf(setup, number), peers }))
    if (number < KEEPERS) await mesh.passUntil(nodes[number]!.ready)
  }
  await mesh.passUntil(Promise.all(nodes.map(({ ready }) => ready)))
  await mesh.pass(hasHubs(setup) ? OVERLAY_SETTLES_MS : 1_000)
  return nodes
}

/** Makes one deposit that nobody awaits, and resolves with the time until each other server shows it. */
async function timeVisibility(mesh: TestMesh, nodes: readonly MeshNode[], probe: number): Promise<number[]> {
  await mesh.after(probe * PROBE_EVERY_MS)
  const [item, beganMs] = [plainItem(probe), mesh.nowMs]
  const writer = nodes[(probe * 7) % nodes.length]!
  writer.storage('probe').deposit(item, 1, { by: 'machine:probe' })
  const lacking = new Set(nodes.filter((node) => node !== writer))
  const timesMs: number[] = []
  while (lacking.size > 0) {
    await mesh.after(LOOK_EVERY_MS)
    for (const node of lacking)
      if (node.storage('probe').quantity(item) > 0n && lacking.delete(node))
        timesMs.push(mesh.nowMs - beganMs)
  }
  return timesMs
}

const handlers = { play: playInVirtualTime }
export type VirtualCaseChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url)) serveParent(handlers)
