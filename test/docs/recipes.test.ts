import { writeFileSync } from 'node:fs'
import { join } from 'node:path'
import {
  folderSaves,
  type ItemCounts,
  MeshNode,
  memorySaves,
  PLAYER_OPTIONS,
  plainInventory,
  saveFile,
} from 'silo-mesh'
import { TestMesh } from 'silo-mesh/testing'
import t from 'tap'
import { limitedChest, moveIn } from '../../docs/examples/network-rules.js'

const COAL = 'minecraft:coal'

t.test('moving in keeps the old inventory of every server, once, also after a failed save', async (t) => {
  const directory = t.testdir()
  const start = (serverId: string, peers: string[]) =>
    MeshNode.start({
      clusterId: 'test',
      serverId,
      secret: Buffer.alloc(32, 7),
      dataDir: join(directory, serverId),
      listen: { host: '127.0.0.1', port: 0 },
      peers,
    })
  await using lobby = await start('lobby', [])
  await using survival = await start('survival', [lobby.address])
  await survival.ready
  const fileOf = (node: MeshNode) => join(directory, `${node.identity.serverId}.json`)
  writeFileSync(fileOf(lobby), JSON.stringify({ compass: 1, diamond: 2 }))
  writeFileSync(fileOf(survival), JSON.stringify({ diamond: 500 }))

  const moved = folderSaves(join(directory, 'moved'))
  const open = survival.saves.open.bind(survival.saves)
  survival.saves.open = (scope, options) => {
    let writes = 0
    const write: typeof options.write = (...given) => {
      if (++writes > 1) throw new Error('the disk is gone')
      return options.write(...given)
    }
    return open(scope, { ...options, write, callbackTimeoutMs: 200 })
  }
  await t.rejects(moveIn(survival, moved, 'steve', saveFile(fileOf(survival))))
  survival.saves.open = open

  for (const node of [lobby, survival, survival, lobby])
    await moveIn(node, moved, 'steve', saveFile(fileOf(node)))
  await moveIn(lobby, moved, 'alex', saveFile(join(directory, 'none.json')))
  const mailbox = await lobby.storage('mailbox:steve').readItems({ level: 'STRONG' })
  t.same(Object.fromEntries(mailbox.map(({ item, quantity }) => [item, quantity])), {
    'minecraft:compass': 1n,
    'minecraft:diamond': 502n,
  })
})

t.test('a chest whose space is an item stays within its limit in a split', async (t) => {
  await using mesh = new TestMesh()
  const nodes = [await mesh.start('a'), await mesh.start('b')] as const
  const players = memorySaves()
  const logIn = async (node: MeshNode, player: string) => {
    const items: ItemCounts = { [COAL]: 200 }
    const options = { ...players.of(player), ...PLAYER_OPTIONS, ...plainInventory(items) }
    return limitedChest(await mesh.passUntil(node.saves.open({ player }, options)), 'guild')
  }
  const [ann, bob] = [await logIn(nodes[0], 'ann'), await logIn(nodes[1], 'bob')]
  const outcomeOf = (trade: Promise<unknown>) =>
    mesh.passUntil(trade).then(
      () => 'moved',
      ({ reason }) => reason,
    )
  nodes[0].storage('free:guild').deposit('game:space', 100)
  await mesh.pass(2_000)
  t.equal(await outcomeOf(bob.put(COAL, 10)), 'moved')

  mesh.cut('a', 'b')
  const outcomes = new Set<string>()
  for (let round = 0; round < 10; round++)
    for (const player of [ann, bob]) outcomes.add(await outcomeOf(player.put(COAL, 10)))
  t.ok(outcomes.has('moved') && outcomes.has('rights-unreachable'), [...outcomes].join())
  mesh.heal()
  await mesh.pass(10_000)
  const stored = () => nodes.map((node) => node.storage('guild').quantity(COAL))
  t.ok(stored().every((quantity) => quantity <= 100n))

  while ((await outcomeOf(ann.put(COAL, 1))) === 'moved');
  t.equal(await outcomeOf(bob.take(COAL, 30)), 'moved')
  await mesh.pass(2_000)
  t.equal(await outcomeOf(ann.put(COAL, 30)), 'moved')
  await mesh.pass(2_000)
  t.equal(await outcomeOf(bob.put(COAL, 1)), 'storage-lacks')
  t.strictSame(stored(), [100n, 100n])
})
