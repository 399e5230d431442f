import { cpSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { LoopbackMesh as RealMesh } from '../node/loopback-mesh.js'
import { Login, SaveFile } from './player.js'

t.test(
  'a server that was restored from a backup corrects a save by the moves that the backup lacks too',
  async (t) => {
    const mesh = new RealMesh(t)
    const hub = await mesh.start('hub')
    const options = { peers: [hub.address] }
    const data = join(mesh.directory, 'game')
    const file = new SaveFile()
    let game = await mesh.start('game', options)
    await game.ready
    const steve = await new Login(game, file).open()
    await steve.deposit(1).reached('STRONG')
    cpSync(data, `${data}.backup`, {
      recursive: true,
      filter: (path) => !/\.(lock|sock)$|\/lock$/.test(path),
    })
    await steve.deposit(10).reached('STRONG')
    // The stop must leave the stored save as it is, as a crash would.
    steve.isFailing = true
    await game.stop()
    rmSync(data, { recursive: true })
    cpSync(`${data}.backup`, data, { recursive: true })
    game = await mesh.start('game', options)
    await game.ready
    await game.members.takeOver()
    const patient = { timeoutMs: 120_000 }
    await new Login(hub, file).open(patient)
    t.equal(file.diamonds, 64 - 11)
  },
)
