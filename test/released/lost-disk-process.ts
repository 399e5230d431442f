/** Plays on three servers of the release in a folder, and dies with a move that no save has. */
import { join } from 'node:path'
import { HUB, MARKET } from './market.js'
import { PATIENT, Servers } from './servers.js'

const [folder, directory] = process.argv.slice(2) as [string, string]
const servers = new Servers({ teardown: () => undefined }, directory)
const saves = join(directory, 'saves')
const player = { ...MARKET.player, session: { ...PATIENT, autosaveMs: 600_000 } }
const hub = await servers.startGame({ folder }, 'hub', { ...HUB, saves })
await servers.startGame({ folder }, 'mine', { player, saves, peers: [hub.node.address] })
const lost = await servers.startGame({ folder }, 'lost', { player, saves, peers: [hub.node.address] })
// A retirement needs the Raft group, which a lock shows to be founded.
await lost.node.locks.executeAtomic('door', () => undefined, PATIENT)
const { session } = await lost.logIn('ann')
session.storage('vault').insert('game:coin', 10)
await session.save()
session.storage('vault').insert('game:coin', 30)
await lost.node.flush('STRONG', PATIENT)
process.stdout.write('moved', () => process.kill(process.pid, 'SIGKILL'))
