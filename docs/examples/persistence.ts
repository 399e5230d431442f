import { log } from 'node:console'
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import {
  MemoryBackend,
  MeshNode,
  type StateCodec,
  type StateResolver,
  SyncAwarePersistence,
  stateFile,
} from 'silo-mesh'

/** What this game saves: the titles of its storages. */
type Titles = Readonly<Record<string, string>>

/** The game's own format: a line for each title. */
const codec: StateCodec<Titles> = {
  encode: (titles) =>
    new TextEncoder().encode(
      Object.entries(titles)
        .map(([storage, title]) => `${storage}=${title}\n`)
        .join(''),
    ),
  decode: (bytes) =>
    Object.fromEntries(
      new TextDecoder()
        .decode(bytes)
        .split('\n')
        .filter((line) => line !== '')
        .map((line) => line.split('=') as [string, string]),
    ),
}

/**
 * Keeps the titles of both servers, in a canonical order. Each server resolves for itself, so the result must not depend on
 * which state is the local one: of two titles for one storage, the later in the alphabet wins.
 */
const resolver: StateResolver<Titles> = {
  resolve: (local, remote) =>
    Object.fromEntries([...Object.entries(local), ...Object.entries(remote)].sort()),
}

const directory = mkdtempSync(join(tmpdir(), 'titles-'))
const backend = new MemoryBackend()
const options = { clusterId: 'skyblock', secret: new Uint8Array(32).fill(1), backend }

async function open(serverId: string) {
  const node = await MeshNode.start({ ...options, serverId })
  const local = stateFile({
    directory: join(directory, serverId),
    key: 'titles',
    clusterId: 'skyblock',
    codec,
  })
  const titles = new SyncAwarePersistence({
    provider: node.provider,
    serverId,
    key: 'titles',
    local,
    codec,
    resolver,
  })
  return { node, titles }
}

const lobby = await open('lobby-1')
const mine = await open('mine-1')
await Promise.all([lobby.node.ready, mine.node.ready])

const first = await lobby.titles.load()
log('at first:', first.source)
await lobby.titles.save({ vault: 'The vault' })
await lobby.node.flush('QUORUM')

// Another server has no file yet: it gets what the cluster has, and saves it.
const copied = await mine.titles.load()
log('mine-1 has', copied.state, 'from the', copied.source)
await mine.titles.save({ ...copied.state, ores: 'Ores' })
await mine.node.flush('QUORUM')

// The first server loses its file, and recovers the state from the cluster.
rmSync(join(directory, 'lobby-1'), { recursive: true })
const healed = await lobby.titles.load()
log('lobby-1 has', healed.state, 'from the', healed.source)

await Promise.all([lobby.node.stop(), mine.node.stop()])
rmSync(directory, { recursive: true })
