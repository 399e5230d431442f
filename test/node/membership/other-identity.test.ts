import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs'
import { join } from 'node:path'
import { setTimeout as sleep } from 'node:timers/promises'
import t from 'tap'
import { until } from '../../until.js'
import { hasRetired } from '../has-retired.js'
import { LoopbackMesh, RAFT } from '../loopback-mesh.js'

t.test('a directory is refused under another server id, and stays usable under its own', async (t) => {
  const mesh = new LoopbackMesh(t)
  const first = await mesh.start('game-1')
  await first.storage('vault').deposit('diamond', 5).durable
  await first.stop()
  await t.rejects(mesh.start('game-2', { dataDir: join(mesh.directory, 'game-1') }), {
    code: 'CONFIG_INVALID',
    message: /holds the data of server game-1, not of game-2/,
  })
  t.equal((await mesh.start('game-1')).storage('vault').quantity('diamond'), 5n)
})

for (const [runsOnMs, isNewDirectory] of [
  [0, false],
  [1_000, false],
  [1_000, true],
] as const) {
  t.test(
    `a retired server that runs from a backup ${isNewDirectory ? 'in a new directory' : 'in place'} for ${runsOnMs} ms lists its writes after one restart`,
    async (t) => {
      const mesh = new LoopbackMesh(t)
      const a = await mesh.start('a', { found: true, raft: RAFT })
      const [directory, backup] = ['c', 'backup'].map((name) => join(mesh.directory, name)) as [
        string,
        string,
      ]
      const start = () => mesh.start('c', { peers: [a.address], raft: RAFT, rejoinGraceMs: 800 })
      for (const writes of [1, 5]) {
        const c = await start()
        await c.ready
        for (let count = 0; count < writes; count++)
          await c.storage('vault').deposit('dirt', 1).reached('STRONG', { timeoutMs: 60_000 })
        await c.stop()
        if (writes === 1) cpSync(directory, backup, { recursive: true })
      }
      await until(async () => !(await a.members.retire(['c']).then(() => false, Boolean)))
      await until(() => hasRetired(a, 'c'))
      for (const name of readdirSync(directory)) rmSync(join(directory, name), { recursive: true })
      if (isNewDirectory) rmSync(directory, { recursive: true })
      cpSync(backup, directory, { recursive: true })

      const restored = await start()
      const deposit = restored.storage('vault').deposit('emerald', 64)
      await t.rejects(restored.ready, { code: 'SERVER_RETIRED' })
      await deposit.durable
      if (runsOnMs > 0) await sleep(runsOnMs)
      await restored.stop()

      await (await start()).ready
      const list = () => readdirSync(directory).find((name) => /^unsent-.*ndjson$/.test(name))
      await until(() => list() !== undefined)
      t.match(readFileSync(join(directory, list()!), 'utf8'), '"item":"minecraft:emerald","change":"64"')
    },
  )
}
