import { inspect } from 'node:util'
import { pino } from 'pino'
import t from 'tap'
import { InsufficientRightsError } from '../../src/base/model/errors.js'
import { MeshNode } from '../../src/node/mesh-node.js'
import { nonEmpty } from '../non-empty.js'

const SECRET = new Uint8Array(32).map((_, index) => 200 - index * 3)

/** How the bytes of the secret look in any text that holds them. */
const TRACES = [
  Buffer.from(SECRET).toString('hex').slice(0, 16),
  Buffer.from(SECRET).toString('base64').slice(0, 12),
  [...SECRET].slice(0, 6).join(','),
  [...SECRET].slice(0, 6).join(', '),
  [...SECRET]
    .slice(0, 6)
    .map((byte) => byte.toString(16).padStart(2, '0'))
    .join(' '),
  `"0":${SECRET[0]},"1":${SECRET[1]}`,
]

/** Every public object that a game server may log. */
async function publicObjects(node: MeshNode): Promise<Record<string, unknown>> {
  const vault = node.storage('vault')
  const receipt = vault.deposit('minecraft:diamond', 2n ** 70n, { by: 'player:steve' })
  await receipt.durable
  const withdrawal = await vault.withdraw('minecraft:diamond', 1)
  const published = node.events.publish({ type: 'custom:test', entityType: 'x', entityId: 'y' })
  const { anchors, audit, events, ledger, locks, members, raft, state, transfers, withdrawals } = node
  return {
    node,
    vault,
    receipt,
    withdrawal,
    published,
    anchors,
    audit,
    events,
    ledger,
    locks,
    members,
    raft,
    state,
    transfers,
    withdrawals,
    changes: vault.changes(),
    stream: events.subscribe(),
    watch: anchors.watch(),
    entries: audit.items(),
    status: node.status(),
    identity: node.identity,
    items: [...vault.items()],
    audited: (await audit.items().next()).value,
    line: (await ledger.entries().next()).value,
    error: new InsufficientRightsError({ item: 'x', requested: 1n, visible: 2n, ownRights: 3n, holders: [] }),
  }
}

t.test('no public object shows the secret or fails to print', async (t) => {
  const node = await MeshNode.start({
    clusterId: 'sky',
    serverId: 'a',
    secret: SECRET,
    durability: 'memory',
    ledger: {},
  })
  t.teardown(() => node.stop())
  const lines: string[] = []
  const logger = pino({}, { write: (line) => lines.push(line) })
  for (const [name, object] of nonEmpty(Object.entries(await publicObjects(node)))) {
    logger.info({ [name]: object }, 'looked at')
    const texts = [
      inspect(object),
      inspect(object, { depth: Infinity, showHidden: true, maxArrayLength: null }),
      JSON.stringify(object) ?? '',
      lines.at(-1)!,
    ]
    for (const text of texts) {
      t.notOk(
        TRACES.some((trace) => text.includes(trace)),
        `${name} does not show the secret`,
      )
      t.notMatch(text, /secretKey|NodeCore|DurableState/, `${name} shows no internals`)
    }
  }
  t.match(lines[2], '"amount":"1180591620717411303424"', 'a quantity is a decimal string')
  t.match(inspect(node), /^MeshNode \{ serverId: 'a', clusterId: 'sky', address: '' \}$/)
})

t.test('the check itself can see', async (t) => {
  const leak = { config: { secret: SECRET } }
  const texts = [inspect(leak, { depth: Infinity, maxArrayLength: null }), JSON.stringify(leak)]
  for (const text of texts) t.ok(TRACES.some((trace) => text.includes(trace)))
})
