/** Makes a deal with the build in a folder, and dies within its cut: before the commit, or with one save replaced after it. */
import fs from 'node:fs'
import { join } from 'node:path'
import { HUB, meet } from './market.js'
import { Servers } from './servers.js'

const [folder, directory, moment] = process.argv.slice(2) as [string, string, string]
const servers = new Servers({ teardown: () => undefined }, directory)
const parties = await meet(
  await servers.startGame({ folder, defaults: '0.8' }, 'hub', { ...HUB, saves: join(directory, 'saves') }),
)

const { rename } = fs.promises
fs.promises.rename = (from, to) => {
  if (String(from).endsWith(moment === 'before' ? '.open' : '.cut1')) {
    if (moment === 'after') fs.renameSync(from, to)
    process.kill(process.pid, 'SIGKILL')
  }
  return rename(from, to)
}
await parties.deal()
await servers.stop()
