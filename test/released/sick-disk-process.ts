/** Plays with the release in a folder until its disk is full, stores two more saves without the journal, and dies. */
import { join } from 'node:path'
import type { Environment } from '../../src/index.js'
import { until } from '../until.js'
import { HUB } from './market.js'
import { type Build, importFrom } from './releases.js'
import { Servers } from './servers.js'

const [folder, directory] = process.argv.slice(2) as [string, string]
const { DiskFullError } = await importFrom<Build['library']>(folder, 'index.js')
const platform = await importFrom<{ createRealEnvironment(): Environment }>(
  folder,
  'platform/real-environment.js',
)
const environment = platform.createRealEnvironment()
let isFull = false
const openAppend = environment.disk.openAppend.bind(environment.disk)
environment.disk.openAppend = async (path) => {
  const file = await openAppend(path)
  const append = file.append.bind(file)
  const refuses = () => isFull && path.includes('journal-')
  file.append = (...write) => (refuses() ? Promise.reject(new DiskFullError('no space')) : append(...write))
  return file
}

const game = await new Servers({ teardown: () => undefined }, directory).startGame(
  { folder, defaults: '0.10' },
  'hub',
  {
    ...HUB,
    environment,
    saves: join(directory, 'saves'),
  },
)
const [stays, leaves] = [await game.logIn('ann'), await game.logIn('bób')]
for (const { session } of [stays, leaves]) {
  session.storage('vault').insert('game:coin', 10)
  await session.save()
}
isFull = true
game.node.state.set('motd', Uint8Array.of(1))
await until(() => game.node.status().journal, { is: 'full' })
stays.state['game:coin'] += 1
leaves.state['game:coin'] += 2
await Promise.all([stays.session.save(), leaves.session.close()])
process.stdout.write('stored', () => process.kill(process.pid, 'SIGKILL'))
