// A plugin of typedoc: groups the API reference by subject, which is the folder of src that declares a name.
import { relative } from 'node:path'
import { Comment, CommentTag, Converter, ReflectionKind } from 'typedoc'

/** What a game needs, wherever it is declared. */
const FOR_GAMES = new Set([
  'startServer',
  'ServerOptions',
  'GameOptions',
  'SaveDescription',
  'SessionTuning',
  'GameServer',
  'LoadOptions',
  'SaveSession',
  'SessionStorage',
  'TradeStep',
  'slotContainer',
  'SlotMapping',
  'Container',
  'testGame',
  'GameTest',
])

const FOR_MODS =
  /Sync[A-Z]|^(ConsistencyLevel|Conflict(Context|Resolver)|PersistenceProvider|ServerIdentity|VectorClock)$/

const FOR_ASSEMBLY = new Set([
  'MeshNode',
  'MeshNodeOptions',
  'StopReport',
  'Saves',
  'SessionOptions',
  'SaveStores',
  'ManagedSaveStores',
  'folderSaves',
  'postgresSaves',
  'mariadbSaves',
  'memorySaves',
  'PLAYER_OPTIONS',
  'plainInventory',
  'Containers',
])

/** The first that fits decides. */
const CATEGORIES = [
  [/^src\/testing\//, undefined],
  [/^src\/base\/model\/[\w-]*errors/, 'Errors'],
  [/^src\/base\/ports\//, 'Ports'],
  [/^src\/(items|state)\/|^src\/base\/model\/(items|consistency)/, 'Items'],
  [
    /^src\/consensus\/registry\/|^src\/base\/model\/(lock|world-position)|^src\/node\/api\/(locks|transfers)/,
    'Anchors, transfers, locks',
  ],
  [/^src\/(audit|durable\/ledger)\//, 'Audit and ledger'],
  [/^src\//, 'Node'],
]

function categoryOf(name, path) {
  if (FOR_GAMES.has(name)) return 'Game server'
  if (FOR_MODS.test(name)) return 'SyncProvider and registries'
  if (FOR_ASSEMBLY.has(name)) return 'Assembly by hand'
  return CATEGORIES.find(([where]) => where.test(path))?.[1]
}

export function load(app) {
  app.converter.on(Converter.EVENT_CREATE_DECLARATION, (context, reflection) => {
    if (!reflection.parent?.kindOf(ReflectionKind.SomeModule)) return
    const file = context.getSymbolFromReflection(reflection)?.declarations?.[0]?.getSourceFile().fileName
    if (file === undefined) return
    const path = relative(process.cwd(), file).replaceAll('\\', '/')
    const category = categoryOf(reflection.name, path)
    if (category === undefined) return
    reflection.comment ??= new Comment()
    reflection.comment.blockTags.push(new CommentTag('@category', [{ kind: 'text', text: category }]))
  })
}
