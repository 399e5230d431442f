import { log } from 'node:console'
import { existsSync, mkdtempSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { MeshNode, SaveOwnerUnavailableError } from 'silo-mesh'

const directory = mkdtempSync(join(tmpdir(), 'saves-'))
const start = (serverId: string, peers: string[]) =>
  MeshNode.start({
    clusterId: 'skyblock',
    serverId,
    secret: new Uint8Array(32).fill(1),
    dataDir: join(directory, serverId),
    listen: { host: '127.0.0.1', port: 0 },
    found: peers.length === 0,
    peers,
  })

async function logIn(node: MeshNode, name: string, timeoutMs = 10_000) {
  const file = join(directory, `${name}.json`) // A directory that all servers share.
  const player = { diamonds: 0 }
  const session = await node.saves.open<{ diamonds: number }>(
    { player: name },
    {
      read: () => (existsSync(file) ? JSON.parse(readFileSync(file, 'utf8')) : undefined),
      apply: (state) => Object.assign(player, state ?? { diamonds: 64 }),
      correct: (corrections) => {
        for (const { amount } of corrections) player.diamonds += Number(amount)
      },
      snapshot: () => ({ ...player }),
      write: (save) => {
        writeFileSync(`${file}.${node.identity.serverId}`, JSON.stringify(save), { flush: true })
        renameSync(`${file}.${node.identity.serverId}`, file)
      },
      timeoutMs,
    },
  )
  return { player, session }
}

const hub = await start('hub', [])
let mine = await start('mine', [hub.address])
await mine.ready

// A synchronous operation passes the session's scope and changes the player in the same turn.
let steve = await logIn(mine, 'steve')
mine.storage('vault').deposit('diamond', 24, { scope: steve.session.scope })
steve.player.diamonds -= 24

// An asynchronous one goes through run(), so that no save falls between its two halves.
await steve.session.run(async (scope) => {
  const { amount } = await mine.storage('vault').withdraw('diamond', 4, { mode: 'backed', scope })
  steve.player.diamonds += Number(amount)
})
await steve.session.save()

// The server goes down before it has saved this deposit.
mine.storage('vault').deposit('diamond', 30, { scope: steve.session.scope })
steve.player.diamonds -= 30
await mine.stop()

try {
  await logIn(hub, 'steve', 200)
} catch (error) {
  if (!(error instanceof SaveOwnerUnavailableError)) throw error
  log('please wait for', error.serverId)
}

mine = await start('mine', [hub.address])
steve = await logIn(hub, 'steve', 60_000)
log('steve has', steve.player.diamonds, 'and the vault', mine.storage('vault').quantity('diamond'))
await steve.session.close()

await Promise.all([mine.stop(), hub.stop()])
rmSync(directory, { recursive: true })
