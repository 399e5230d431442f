/** One server of `bench busy --servers N --time real`. */
import { subscribe } from 'node:diagnostics_channel'
import type { Socket } from 'node:net'
import { setTimeout as sleep } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { MeshNode, type MeshNodeOptions, memorySaves } from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import { serveParent } from '../child.js'
import { threadCpuMs } from '../thread-time.js'
import { FleetGame } from './fleet-game.js'
import { type Case, liveHeapBytes, optionsOf, roleOf, serverIdsOf, type Usage } from './setup.js'

/** IP and TCP add this much to a packet. */
const PACKET_HEADER_BYTES = 52

/** The bytes are read from the sockets, because the links' counters lack the protocol of a backend. A run opens only a few. */
const sockets: Socket[] = []
for (const side of ['client', 'server'])
  subscribe(`net.${side}.socket`, (opened) => sockets.push((opened as { socket: Socket }).socket))

let node: MeshNode
let game: FleetGame

function readCounters() {
  const read = { timeMs: performance.now(), threadMs: threadCpuMs(), frames: 0, bytesIn: 0, bytesOut: 0 }
  for (const { counters } of coreOf(node).links.links.values()) {
    read.frames += counters.framesIn + counters.framesOut
    read.bytesIn += PACKET_HEADER_BYTES * counters.framesIn
    read.bytesOut += PACKET_HEADER_BYTES * counters.framesOut
  }
  for (const socket of sockets) {
    read.bytesIn += socket.bytesRead
    read.bytesOut += socket.bytesWritten
  }
  return read
}

const handlers = {
  async start(given: { setup: Case; number: number; place: Partial<MeshNodeOptions> }) {
    const { number, place, setup } = given
    const serverId = serverIdsOf(setup)[number]!
    node = await MeshNode.start({ clusterId: 'bench', serverId, ...optionsOf(setup, number), ...place })
    await node.ready
    game = new FleetGame(node, memorySaves(), setup, { nowMs: () => performance.now(), sleep })
    return node.address
  },
  stock: () => game.stock(),
  begin: () => game.begin(),
  async play() {
    let before = readCounters()
    const { savedMs, seenMs } = await game.play(() => {
      before = readCounters()
    })
    const after = readCounters()
    const seconds = (after.timeMs - before.timeMs) / 1_000
    const usage: Usage = {
      role: roleOf(node),
      frames: (after.frames - before.frames) / seconds,
      bytesIn: (after.bytesIn - before.bytesIn) / seconds,
      bytesOut: (after.bytesOut - before.bytesOut) / seconds,
      diskBytes: undefined,
      diskWrites: undefined,
      thread: (after.threadMs - before.threadMs) / (1_000 * seconds),
      residentBytes: process.memoryUsage.rss(),
      heapBytes: liveHeapBytes(),
    }
    return { usage, seenMs, savedMs, pace: seenMs.length / (game.dueMovesASecond * seconds) }
  },
  end: () => game.end(),
  stored: () => game.stored(),
}
export type RealServerChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url)) serveParent(handlers)
