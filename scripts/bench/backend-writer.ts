import { randomBytes } from 'node:crypto'
import { setTimeout as delay, setImmediate as nextTurn } from 'node:timers/promises'
import { fileURLToPath } from 'node:url'
import { Redis } from 'ioredis'
import { type BackendSession, type BackendSettings, MeshNode } from '../../src/index.js'
import { BACKEND_TYPES } from '../../src/node/config/backend-types.js'
import { serveParent } from './child.js'
import type { Work } from './contender.js'
import { itemKeys } from './items.js'

const STORAGES = 100
/** Deposits in one turn of the event loop: a few milliseconds of work. */
const TURN_DEPOSITS = 16_384
const PIPELINE = 1000
const LOOK_MS = 2

export interface WriterOptions {
  readonly serverId: string
  readonly secret: Uint8Array
  readonly dataDir: string
  readonly backend: BackendSettings & { readonly url: string }
}

export interface Task {
  readonly spanMs: number
  /** Each key is written once, and there are at most so many of them. Without it, all writers go through the same keys. */
  readonly fresh?: number
}

type Entry = readonly [storage: string, item: string]

const ENTRIES: readonly Entry[] = itemKeys().map((item, at) => [`storage-${at % STORAGES}`, item])
let next = 0
let freshKeys = 0

let node: MeshNode | undefined
let counter: BackendSession | undefined
let client: Redis | undefined

function entry(isFresh: boolean): Entry {
  if (isFresh) return [`storage-${++freshKeys % STORAGES}`, `minecraft:fresh_${process.pid}_${freshKeys}`]
  next = next + 1 === ENTRIES.length ? 0 : next + 1
  return ENTRIES[next]!
}

async function start({ backend, ...options }: WriterOptions): Promise<void> {
  node = await MeshNode.start({ clusterId: 'bench', backend, ...options })
  await node.ready
  // A client of its own, which sees what every other server could see.
  const opened = await BACKEND_TYPES[backend.type].make({ url: backend.url })
  const serverId = `counter-${randomBytes(4).toString('hex')}`
  counter = await opened.connect({ clusterId: 'bench', serverId, onNews: () => undefined })
}

/** Deposits for a while, and waits until the backend has all of them. */
async function deposit({ fresh, spanMs }: Task): Promise<Work> {
  const storages = new Map(
    Array.from({ length: STORAGES }, (_, at) => [`storage-${at}`, node!.storage(`storage-${at}`)]),
  )
  const startedMs = performance.now()
  const most = fresh ?? Number.POSITIVE_INFINITY
  let operations = 0
  while (performance.now() < startedMs + spanMs && operations < most) {
    const deposits = Math.min(TURN_DEPOSITS, most - operations)
    for (let count = 0; count < deposits; count++) {
      const [storage, item] = entry(fresh !== undefined)
      storages.get(storage)!.deposit(item, 1)
    }
    operations += deposits
    await nextTurn()
  }
  await node!.flush()
  const { partitions, replica } = node!.status()
  const number = partitions[0]!.versionVector[replica]!
  const isThere = async () =>
    (await counter!.cells.positions('')).some(
      (position) => position.replica === replica && position.to >= number,
    )
  while (!(await isThere())) await delay(LOOK_MS)
  return { operations, elapsedMs: performance.now() - startedMs }
}

async function connectRedis(port: number): Promise<void> {
  client = new Redis(port, '127.0.0.1')
  await client.ping()
}

/** The same by hand, as a plugin does it: one command after the other, or many at once. */
async function increment({ fresh, isPipelined, spanMs }: Task & { isPipelined: boolean }): Promise<Work> {
  const startedMs = performance.now()
  const most = fresh ?? Number.POSITIVE_INFINITY
  let operations = 0
  while (performance.now() < startedMs + spanMs && operations < most) {
    if (isPipelined) {
      const pipeline = client!.pipeline()
      for (let count = 0; count < PIPELINE; count++) pipeline.hincrby(...entry(fresh !== undefined), 1)
      await pipeline.exec()
      operations += PIPELINE
    } else {
      await client!.hincrby(...entry(fresh !== undefined), 1)
      operations += 1
    }
  }
  return { operations, elapsedMs: performance.now() - startedMs }
}

const handlers = { start, deposit, connectRedis, increment }
export type WriterChild = typeof handlers

if (process.argv[1] === fileURLToPath(import.meta.url)) {
  serveParent(handlers, async () => {
    client?.disconnect()
    await counter?.close()
    await node?.stop()
  })
}
