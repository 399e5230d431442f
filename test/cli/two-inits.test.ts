import { copyFile, mkdir, readFile, writeFile } from 'node:fs/promises'
import t from 'tap'
import { freePort } from '../../src/platform/free-port.js'
import { until } from '../until.js'
import { json, silo, temporaryDirectory } from './harness.js'
import { RunningHere } from './running-here.js'

t.test(
  'init ran on two machines with one key file: one group goes on, the other is kept in a file',
  async (t) => {
    const root = await temporaryDirectory(t)
    const homes = [`${root}/one`, `${root}/two`] as const
    await mkdir(homes[1])
    for (const [number, home] of homes.entries()) {
      if (number === 1) await copyFile(`${homes[0]}/mesh.key`, `${home}/mesh.key`)
      const words = [
        'init',
        '--cluster',
        'sky',
        '--server',
        `s${number}`,
        '--listen',
        '127.0.0.1:0',
        '--data-dir',
        home,
      ]
      t.equal((await silo(words)).exitCode, 0)
    }
    const [first, second] = homes.map(
      (home) => new RunningHere(t, ['join', '--json', '--data-dir', home]),
    ) as [RunningHere, RunningHere]
    const { address } = (await first.next()) as { address: string }
    await second.next()
    const created = ['anchor', 'create', 'vault', '--world', 'w', '--at', '1,1,1', '--timeout-ms', '20000']
    for (const home of homes) await json([...created, '--data-dir', home])
    const groups = async () => {
      const views = await Promise.all(homes.map((home) => json(['raft', 'peers', '--data-dir', home])))
      return views.map((view: { group_id?: string } | null) => view?.group_id ?? '')
    }
    const before = await groups()
    t.not(before[0], before[1], 'two groups, and no link between them yet')

    t.equal(await second.interrupt(), 0)
    const config = JSON.parse(await readFile(`${homes[1]}/config.json`, 'utf8'))
    await writeFile(`${homes[1]}/config.json`, JSON.stringify({ ...config, peers: [address] }))
    const again = new RunningHere(t, ['join', '--json', '--data-dir', homes[1]])
    await again.next()
    const winner = [...before].sort()[0]!
    await until(async () => !(await groups()).some((group) => group !== winner))
    const loser = before[0] === winner ? homes[1] : homes[0]
    t.match(await json(['raft', 'ended', '--data-dir', loser]), { groups: [{ other_group_id: winner }] })
    t.match(await silo(['raft', 'ended', '--data-dir', loser]), { exitCode: 0, stdout: /ended-group-/ })
    for (const home of homes)
      t.match(await silo([...created, '--data-dir', home]), { exitCode: 77, stderr: /taken/ })
  },
)

t.test(
  'init ran on three machines with one key file and one list of peers: they found one group',
  async (t) => {
    const root = await temporaryDirectory(t)
    const homes = ['one', 'two', 'three'].map((name) => `${root}/${name}`)
    const addresses = await Promise.all(homes.map(async () => `127.0.0.1:${await freePort()}`))
    const peers = addresses.map((address) => `ws://${address}`)
    for (const [number, home] of homes.entries()) {
      await mkdir(home)
      await writeFile(`${home}/mesh.key`, 'ab'.repeat(32), { mode: 0o600 })
      await json([
        'init',
        '--cluster',
        'sky',
        '--server',
        `s${number}`,
        '--listen',
        addresses[number]!,
        '-d',
        home,
      ])
      const config = JSON.parse(await readFile(`${home}/config.json`, 'utf8'))
      await writeFile(`${home}/config.json`, JSON.stringify({ ...config, peers }))
      await new RunningHere(t, ['up', '--json', '--data-dir', home]).next()
    }
    const created = ['anchor', 'create', 'vault', '--world', 'w', '--at', '1,1,1', '--timeout-ms', '60000']
    await json([...created, '--data-dir', homes[2]!])
    for (const home of homes) {
      t.match(await silo([...created, '--data-dir', home]), { exitCode: 77, stderr: /taken/ })
      t.match(await json(['raft', 'ended', '--data-dir', home]), { groups: [] })
    }
  },
)
