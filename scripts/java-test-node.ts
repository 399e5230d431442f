/**
 * The node of the Java client's tests. It prints its URL, and runs until its standard input ends. The line `start <directory>`
 * starts a second server and is answered with that one's URL, and `stop` stops it. `saves` is answered with the facts from which
 * `doctor` judges the saves, and `loading` and `ready` set the standing that the client is told. `hold <ms>` begins the hold
 * of a backup and is answered once it is complete, and `release` is answered with its gaps. `reconcile` makes the pass that
 * precedes a backup, and is answered with the saves that still need the node. `forget` restarts the game API, and `leave` makes the
 * second server depart. `machines` is answered with the operations that have named a machine. `version <number>` sets the
 * version that clients are told, and `version` alone brings the real one back. After `unguard <player>`, no server withholds that
 * player's insertions, as with a client of 0.10.0, so that a crash can leave a debt. After `problem <text>`, loads stay pending with that
 * problem, as on a node without its mesh, until `problem` alone.
 */
import { createInterface } from 'node:readline'
import { serveGameApi } from '../src/game-api.js'
import { MeshNode } from '../src/index.js'
import { adminAccess } from '../src/node/access/admin.js'
import { startLossyNode, TEST_MESH } from './play/lossy-node.js'

const { changeToken, greetAs, node, operations, pretend, stop, tokenFile, url } = await startLossyNode(
  process.argv[2]!,
)
console.log(url)
const unguarded = new Set<string>()
let problem: string | undefined

function heedUnguarded({ saves: { remote } }: MeshNode): void {
  const open = remote.open.bind(remote)
  remote.open = (scope, save, options) =>
    open(scope, save, {
      ...options,
      ...('player' in scope && unguarded.has(scope.player) && { withholdUnsaved: false }),
    })
}

function heedProblem({ saves: { remote } }: MeshNode): void {
  const open = remote.open.bind(remote)
  remote.open = (...load) => (problem ? undefined : open(...load))
  remote.problemOf = () => problem
}

heedUnguarded(node)
heedProblem(node)
let second: MeshNode | undefined
let holdId = ''
const { meshHold } = adminAccess(node)
for await (const line of createInterface(process.stdin)) {
  if (line === 'loading' || line === 'ready') pretend(line)
  if (['saves', 'loading', 'ready'].includes(line)) {
    console.log(JSON.stringify(node.saves.status.backlog()))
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
  if (line === 'reconcile') {
    for await (const _left of meshHold.reconcile());
    const scopes = node.saves.unreconciled().map(({ scope }) => scope)
    console.log(JSON.stringify({ scopes, neglected: node.saves.remote.stranded.neglected }))
    continue
  }
  if (line === 'machines') {
    console.log(
      operations()
        .flatMap(({ machine, op }) => (machine ? [`${op} ${machine}`] : []))
        .join(),
    )
    continue
  }
  if (line.startsWith('version')) {
    greetAs(line.split(' ')[1])
    console.log('set')
    continue
  }
  if (line.startsWith('unguard ')) {
    unguarded.add(line.slice('unguard '.length))
    console.log('unguarded')
    continue
  }
  if (line.startsWith('problem')) {
    problem = /^problem (.+)/.exec(line)?.[1]
    console.log('set')
    continue
  }
  if (line === 'forget') {
    await changeToken()
    console.log('forgotten')
    continue
  }
  if (line === 'leave') {
    const { notLeft } = await second!.stop({ depart: true, saveTimeoutMs: 120_000 })
    console.log(notLeft ?? `left with ${second!.saves.unreconciled().length} saves`)
    continue
  }
  await second?.stop()
  const dataDir = /^start (.+)/.exec(line)?.[1]
  // A voter with a disk would take the only vote from the first server, and could then not leave.
  second = dataDir
    ? await MeshNode.start({ ...TEST_MESH, serverId: 'b', role: 'member', dataDir, peers: [node.address] })
    : undefined
  if (second) heedUnguarded(second)
  console.log(second ? (await serveGameApi(second, { port: 0, tokenFile })).url : 'stopped')
}
await second?.stop()
await stop()
