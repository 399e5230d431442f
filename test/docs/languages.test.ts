import { readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { OPERATIONS } from '../../src/game-api/operations.js'
import { ROUTES } from '../../src/game-api/routes.js'
import { SyncAwareAnchorRegistry } from '../../src/game-files/registries/sync-aware-registry.js'
import { TestMesh } from '../../src/testing/test-mesh.js'
import { ROOT } from '../project.js'
import { commandsByName } from './command-line.js'
import { holdTables, table } from './tables.js'

/** The names that do a job in one language, or the reason why there are none. */
type Cell = readonly string[] | string
type Row = readonly [job: string, library: Cell, api: Cell, java: Cell, command: Cell]

const NO_INVENTORY = 'no inventory'
const FOR_PLUGINS = 'for plugins'
const THROUGH_CALL = ['SiloMeshClient.call']
const verbs = (kind: string) => ['create', 'update', 'delete', 'get', 'list'].map((verb) => `${kind}.${verb}`)

const ROWS: readonly Row[] = [
  ['open a save', ['node.saves.open'], ['saves.open'], ['InventorySession.open'], NO_INVENTORY],
  [
    'save and close',
    ['session.save', 'session.close'],
    ['saves.confirm'],
    ['SiloMeshClient.autosave', 'Inventory.save', 'InventorySession.close'],
    NO_INVENTORY,
  ],
  [
    'take a save over',
    ['node.saves.open'],
    ['saves.recall', 'saves.attend', 'saves.reconcile', 'saves.replicate', 'saves.outlived'],
    ['SessionBuilder.takeOverAfter', 'SessionBuilder.takeOverSilentAfter'],
    NO_INVENTORY,
  ],
  [
    'reconcile saves after a crash',
    ['node.saves.unreconciled'],
    ['saves.stranded', 'saves.release'],
    ['SiloMeshClient.lendStore'],
    ['saves'],
  ],
  ['see debts', ['session.debts'], 'the game keeps the account', ['InventorySession.debts'], NO_INVENTORY],
  ['insert', ['vault.insert'], ['insert'], ['SessionStorage.insert'], ['storage insert']],
  ['take', ['vault.take'], ['take'], ['SessionStorage.take'], ['storage take']],
  ['trade', ['vault.trade'], ['trade'], ['SessionStorage.trade'], NO_INVENTORY],
  [
    'read a storage',
    ['vault.quantity', 'vault.totals', 'vault.list'],
    ['quantity', 'totals', 'list'],
    ['Storage.quantity', 'Storage.totals', 'Storage.list'],
    ['storage show'],
  ],
  [
    'see whether the server is loading',
    ['node.status'],
    ['standing'],
    ['SiloMeshClient.standing'],
    ['status'],
  ],
  ['watch a storage', ['vault.watch'], ['/v1/events'], ['Storage.view'], ['watch']],
  ['ask who moved items', ['node.ledger.search'], ['ledger.search'], ['Storage.history'], ['ledger']],
  [
    'run a container',
    ['node.containers.attach'],
    ['containerTransfers.preview', 'containerTransfers.offer', 'containerTransfers.fetch'],
    ['InventorySession.transfer'],
    NO_INVENTORY,
  ],
  [
    'move one side',
    ['storage.deposit', 'storage.tryWithdraw', 'storage.batch'],
    ['deposit', 'tryWithdraw', 'batch'],
    ['Storage.deposit', 'Storage.tryWithdraw', 'Storage.batch'],
    ['storage deposit', 'storage withdraw'],
  ],
  [
    'withdraw provisionally, in mode `optimistic`',
    ['storage.withdraw', 'node.withdrawals'],
    ['withdraw', 'withdrawals.compensations', 'withdrawals.acknowledge'],
    THROUGH_CALL,
    ['compensation list'],
  ],
  ['set marks by hand', ['node.checkpoints'], 'its sessions set them', 'its sessions set them', NO_INVENTORY],
  [
    'fetch rights early',
    ['vault.requestRights'],
    ['requestRights'],
    ['Storage.requestRights'],
    'a command waits for them',
  ],
  ['find an item’s key', ['node.item'], ['describe'], THROUGH_CALL, 'commands take any notation'],
  ['wait for a level', ['node.flush'], ['flush'], ['SiloMeshClient.reached'], 'writes have `--level`'],
  ['anchors', ['node.anchors'], verbs('anchors'), ['SiloMeshClient.anchors'], ['anchor create']],
  ['transfers', ['node.transfers'], verbs('transfers'), ['SiloMeshClient.transfers'], ['transfer create']],
  [
    'container transfers',
    ['node.containerTransfers'],
    verbs('containerTransfers'),
    ['SiloMeshClient.containerTransfers'],
    'only a game can run one',
  ],
  [
    'capacities',
    ['node.storages'],
    verbs('storages'),
    ['Storage.setCapacity', 'Storage.capacity'],
    FOR_PLUGINS,
  ],
  [
    'mirror a game’s table',
    ['SyncAwareAnchorRegistry'],
    ['registries.open', 'registries.changes', 'registries.close'],
    ['SyncAwareRegistry.register'],
    FOR_PLUGINS,
  ],
  ['publish events', ['node.provider.publish'], ['events.publish'], ['SyncProvider.publish'], FOR_PLUGINS],
  [
    'locks',
    ['node.provider.executeAtomic'],
    ['locks.acquire', 'locks.renew', 'locks.release'],
    ['SyncProvider.executeAtomic'],
    FOR_PLUGINS,
  ],
  [
    'counters',
    ['node.provider.incrementCounter'],
    ['counters.add', 'strongCounters.add', 'eventualCounters.add'],
    ['SyncProvider.incrementCounter'],
    FOR_PLUGINS,
  ],
  [
    'shared values',
    ['node.provider.getState', 'node.provider.setState'],
    ['state.get', 'state.set'],
    ['SyncProvider.getState', 'SyncProvider.setState'],
    FOR_PLUGINS,
  ],
  ['hand rights to the keepers', ['node.handOver'], 'for operators', 'for operators', ['hand-over']],
  [
    'start and stop a node',
    ['MeshNode.start', 'node.stop'],
    'a node serves it',
    ['EmbeddedNode.start', 'EmbeddedNode.close'],
    ['up', 'stop'],
  ],
]

const read = (path: string) => readFileSync(join(ROOT, path), 'utf8')
const namesIn = (column: 1 | 2 | 3 | 4) =>
  ROWS.flatMap((row) => (typeof row[column] === 'string' ? [] : row[column]))

t.test(
  'every name in the table of languages exists, and every operation of the game API is in it',
  async (t) => {
    await using mesh = new TestMesh()
    const node = await mesh.start('a')
    const ignore = () => undefined
    const inventory = { contents: () => [], insert: () => 0, extract: () => 0 }
    const callbacks = {
      read: ignore,
      write: ignore,
      comparesAndSwaps: true,
      apply: ignore,
      snapshot: () => 0,
      inventory,
    }
    const session = await mesh.passUntil(node.saves.open({ player: 'ann' }, callbacks))
    const roots = {
      MeshNode: node.constructor,
      SyncAwareAnchorRegistry,
      node,
      session,
      vault: session.storage('a'),
      storage: node.storage('a'),
    }
    const memberAt = (path: string) =>
      path.split('.').reduce<unknown>((owner, name) => Object(owner)[name], roots)
    t.same(
      namesIn(1).filter((path) => memberAt(path) === undefined),
      [],
      'library',
    )

    const paths = Object.values(ROUTES).map(({ path }) => path)
    t.same(
      namesIn(2)
        .filter((name) => !paths.includes(name))
        .sort(),
      [...OPERATIONS.keys()].sort(),
      'game API',
    )

    const isDeclared = (name: string) => {
      const [type, method] = name.split('.')
      const source = read(`integrations/java/src/main/java/silomesh/${type}.java`)
      return new RegExp(
        `^ {4}${source.includes('public interface') ? '' : 'public '}\\S.* ${method}\\(`,
        'm',
      ).test(source)
    }
    t.same(
      namesIn(3).filter((name) => !isDeclared(name)),
      [],
      'Java',
    )

    const commands = commandsByName()
    t.same(
      namesIn(4).filter((name) => !commands.has(name)),
      [],
      'command line',
    )
  },
)

t.test('the manual has that table', async (t) => {
  const shown = (cell: Cell) => {
    if (typeof cell === 'string') return `none: ${cell}`
    const [first = '', ...others] = cell
    const owner = first.slice(0, first.lastIndexOf('.') + 1)
    const short = others.map((name) =>
      owner && name.startsWith(owner) ? name.slice(owner.length - 1) : name,
    )
    return [first, ...short].map((name) => `\`${name}\``).join(', ')
  }
  holdTables(t, 'docs/reference/languages.md', {
    languages: table(
      ['job', 'library', 'game API', 'Java', 'command line'],
      ROWS.map(([job, ...cells]) => [job, ...cells.map(shown)]),
    ),
  })
})
