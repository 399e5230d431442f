/**
 * The node of the Java client's tests. It prints its URL, and runs until its standard input ends. The line `start <directory>`
 * starts a second server and is answered with that one's URL, and `stop` stops it. `saves` is answered with the facts from which
 * `doctor` judges the saves, and `loading` and `ready` set the standing that the client is told. `hold <ms>` begins the hold
 * of a backup and is answered once it is complete, and `release` is answered with its gaps.
 */
import { createInterface } from 'node:readline'
import { serveGameApi } from '../src/game-api.js'
import { MeshNode } from '../src/index.js'
import { adminAccess } from '../src/node/access/admin.js'
import { startLossyNode, TEST_MESH } from './play/lossy-node.js'

const { node, pretend, stop, tokenFile, url } = await startLossyNode(process.argv[2]!)
console.log(url)
let second: MeshNode | undefined
let holdId = ''
const { meshHold } = adminAccess(node)
for await (const line of createInterface(process.stdin)) {
  if (line === 'loading' || line === 'ready') pretend(line)
  if (['saves', 'loading', 'ready'].includes(line)) {
    console.log(JSON.stringify(node.saves.backlog()))
    continue
  }
  if (line.startsWith('hold ')) {
    holdId = await meshHold.begin(Number(line.slice('hold '.length)))
    console.log('held')
    continue
  }
  if (line === 'release') {
    console.log(JSON.stringify((await meshHold.release(holdId)).gaps))
    continue
  }
  await second?.stop()
  const dataDir = /^start (.+)/.exec(line)?.[1]
  second = dataDir
    ? await MeshNode.start({ ...TEST_MESH, serverId: 'b', dataDir, peers: [node.address] })
    : undefined
  console.log(second ? (await serveGameApi(second, { port: 0, tokenFile })).url : 'stopped')
}
await second?.stop()
await stop()
