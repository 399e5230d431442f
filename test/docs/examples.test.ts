import { spawn } from 'node:child_process'
import { readdirSync, readFileSync } from 'node:fs'
import { syncBuiltinESMExports } from 'node:module'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { format } from 'node:util'
import t from 'tap'
import { ROOT } from '../project.js'
import { FOLDER_PAGES } from './pages.js'

const EXAMPLES = join(ROOT, 'docs/examples')
const TIMEOUT_MS = 600_000

/**
 * Brings the examples into the build and the type check of the whole project.
 * @public
 */
export type TypeChecked = [
  typeof import('../../docs/examples/backend.js'),
  typeof import('../../docs/examples/backups.js'),
  typeof import('../../docs/examples/batches.js'),
  typeof import('../../docs/examples/by-hand.js'),
  typeof import('../../docs/examples/carry-over.js'),
  typeof import('../../docs/examples/checkpoints.js'),
  typeof import('../../docs/examples/chest.js'),
  typeof import('../../docs/examples/conflicts.js'),
  typeof import('../../docs/examples/crash.js'),
  typeof import('../../docs/examples/deals.js'),
  typeof import('../../docs/examples/disposable-server.js'),
  typeof import('../../docs/examples/embed.js'),
  typeof import('../../docs/examples/events.js'),
  typeof import('../../docs/examples/existing-game-server.js'),
  typeof import('../../docs/examples/factory.js'),
  typeof import('../../docs/examples/friends.js'),
  typeof import('../../docs/examples/game-api.js'),
  typeof import('../../docs/examples/game-update.js'),
  typeof import('../../docs/examples/game.js'),
  typeof import('../../docs/examples/items.js'),
  typeof import('../../docs/examples/joining.js'),
  typeof import('../../docs/examples/money.js'),
  typeof import('../../docs/examples/network-rules.js'),
  typeof import('../../docs/examples/operable.js'),
  typeof import('../../docs/examples/own-container.js'),
  typeof import('../../docs/examples/persistence.js'),
  typeof import('../../docs/examples/provider-redis.js'),
  typeof import('../../docs/examples/provider.js'),
  typeof import('../../docs/examples/quickstart.js'),
  typeof import('../../docs/examples/recipes.js'),
  typeof import('../../docs/examples/registries.js'),
  typeof import('../../docs/examples/saves.js'),
  typeof import('../../docs/examples/scenario.js'),
  typeof import('../../docs/examples/shared-state.js'),
  typeof import('../../docs/examples/storage-block.js'),
  typeof import('../../docs/examples/storage-mod.js'),
  typeof import('../../docs/examples/storage-network.js'),
  typeof import('../../docs/examples/strong.js'),
  typeof import('../../docs/examples/support.js'),
  typeof import('../../docs/examples/test-game.js'),
  typeof import('../../docs/examples/testing.js'),
  typeof import('../../docs/examples/trading.js'),
  typeof import('../../docs/examples/two-worlds.js'),
  typeof import('../../docs/examples/withdrawals.js'),
  typeof import('../../docs/examples/worlds.js'),
]

/** What each example must say, in this order, whatever else it says. */
const EXPECTED: Readonly<Record<string, readonly RegExp[]>> = {
  // test/docs/recipe-games.ts plays the functions of these seven.
  'accounts.ts': [],
  'deals.ts': [],
  'existing-game.ts': [],
  'hopper.ts': [],
  'market.ts': [],
  'storage-block.ts': [],
  'storages.ts': [],
  // test/docs/factory.test.ts plays this one.
  'factory.ts': [],
  // test/cli/nat.test.ts plays this one.
  'friends.ts': [],
  'backend.ts': [/^mine-1 takes 30n backed$/m],
  'backups.ts': [/^the taxes pause for backups$/m],
  'batches.ts': [
    /^left: \[ \{ item: 'minecraft:iron_ingot', quantity: 5n, attainable: 5n \} \]$/m,
    /^made: 1n$/m,
    /^refused: INSUFFICIENT_RIGHTS 5n$/m,
  ],
  'by-hand.ts': [/^stored 64n$/m, /^the chunk has \{ 'hopper:0,65,0': \{\} \}$/m, /^kicked: /m],
  'checkpoints.ts': [
    /^before: 34 in the chest, 30n in the vault$/m,
    /^doubled: 64 and 30n$/m,
    /^hopper:12,64,-3 10n undone$/m,
    /^after: 64 and 0n$/m,
  ],
  'chest.ts': [
    /^inserted 64n free 36n$/m,
    /^taken 64n storage-lacks$/m,
    /^draw .*Excalibur.* 1n 1n$/m,
    /^found 1$/m,
    /^drained 2 kinds; left 0$/m,
  ],
  'conflicts.ts': [/^mine: compensated$/m, /^arena: confirmed$/m, /^left: 2n$/m],
  'crash.ts': [
    /^before the crash: \{ 'minecraft:diamond': 10 \} and in the vault 54n$/m,
    /^while lobby is away: \{ 'minecraft:diamond': 40 \} and in the vault 54n$/m,
    /^lobby has undone the unsaved move: \{ 'minecraft:diamond': 40 \} and in the vault 24n$/m,
  ],
  'disposable-server.ts': [
    /^match-1 is ready$/m,
    /^keep the data directory: .*no other server is linked/m,
    /^unsaved: 0$/m,
  ],
  'embed.ts': [
    /^lobby-1 sees 100n$/m,
    /^mine-1 sees 100n$/m,
    /^lobby-1 takes 30n backed$/m,
    /^mine-1 takes 50n backed$/m,
    /^refused: INSUFFICIENT_QUANTITY 20n$/m,
    /^lobby-1 notices minecraft:diamond_sword\{damage:5\} 1n$/m,
  ],
  'events.ts': [/^STORAGE_DEPOSIT on mine 5n minecraft:diamond now 5n$/m, /^sold for 42$/m],
  'existing-game-server.ts': [
    /^refused: SAVE_IN_USE$/m,
    /^bag of ann: \[ \{ id: 10, count: 30 \} \] bank of bob: \[ \{ id: 10, count: 20 \} \]$/m,
    /^guild: \[ \{ id: 10, count: 39 \} \]$/m,
  ],
  'game-api.ts': [/^repeat \{"results":\[\{"amount":"64"\}\]\}$/m, /^stored 64n$/m],
  'game-update.ts': [/^\{ xp: 0, pouch: \{\}, bag: \{ gold: 5 \} \}$/m],
  // test/docs/production.test.ts runs these two.
  'carry-over.ts': [],
  'game.ts': [],
  'items.ts': [
    /^2n$/m,
    /^minecraft:diamond_sword\[damage=5\]$/m,
    /^second page: minecraft:bow\{custom_data:\{speed:0.5f\}\}$/m,
    /^nuggets: 36n$/m,
    /^12.34$/m,
  ],
  'joining.ts': [/^mine-1 sees 100n$/m, /^refused: used-up$/m],
  'money.ts': [/^balance: 12.30$/m, /^lost: 0n$/m],
  // test/docs/recipes.test.ts calls its functions.
  'network-rules.ts': [],
  'operable.ts': [/^alive: ok$/m],
  'own-container.ts': [/^ann has 2000n$/m],
  'persistence.ts': [
    /^at first: none$/m,
    /^mine-1 has \{ vault: 'The vault' \} from the cluster$/m,
    /^lobby-1 has \{ vault: 'The vault', ores: 'Ores' \} from the cluster$/m,
  ],
  // test/node/config/backend-settings.test.ts runs it on a Redis.
  'provider-redis.ts': [],
  'provider.ts': [/^sold: sword$/m, /^sold: shield$/m, /^sales: 3n$/m, /^diamonds: 100n$/m],
  'quickstart.ts': [/^alex has taken 8n$/m],
  'recipes.ts': [
    /^stored 64n taken 4n$/m,
    /^moved 40$/m,
    /^draw minecraft:emerald 40n$/m,
    /^moved 40: the storage has no more$/m,
    /^bought \{ 'minecraft:emerald': 35, 'minecraft:diamond': 1 \}$/m,
    /^refused: storage-lacks$/m,
    /^the hopper has fed 8n$/m,
    /^transfers left: 0$/m,
    /^kicked: .*player:steve/m,
    /^the mailbox of alex has 96n$/m,
    /^after the wipe: undefined 0n$/m,
    /^bank:imported has 0n$/m,
    /^museum has 1n$/m,
    /^used:museum has 1n$/m,
    /^free:guild has 10n$/m,
  ],
  'registries.ts': [
    /^lobby-1 draws a block at 1,64,1$/m,
    /^mine-1 draws a block at 1,64,1$/m,
    /^mine-1 removes a block$/m,
  ],
  'saves.ts': [/^steve has 44 and the vault 20n$/m],
  // A scenario prints nothing when it is loaded. test/package plays it with the installed command.
  'scenario.ts': [],
  'shared-state.ts': [/^second hears STORAGE_SYNC_FULL vault$/m, /^motd: welcome$/m],
  // test/save-stores/sql/save-store.test.ts runs it on the databases.
  'sql-store.ts': [],
  'own-store.ts': [],
  'storage-mod.ts': [],
  'storage-network.ts': [
    /^found: minecraft:iron_sword\{damage:5\} 2n$/m,
    /^page: cobblestone, stick, iron_ingot$/m,
    /^page: iron_sword\{damage:5\}$/m,
    /^made: 2 left: 1n$/m,
  ],
  'strong.ts': [
    /^refused: CONFLICT$/m,
    /^lobby-1 sees bank$/m,
    /^transfer \[ 'minecraft:\*_ore' \] 64$/m,
    /^sold: true$/m,
    /^transfers left: 0$/m,
  ],
  'support.ts': [
    /^storage bank:steve 70n$/m,
    /^player steve 30n$/m,
    /^restored minecraft:sword 1n$/m,
    /^level then: 3$/m,
  ],
  'test-game.ts': [/^exact in 10 seeds$/m],
  'testing.ts': [/^# pass 4$/m, /^# fail 0$/m],
  'trading.ts': [
    /^in the bank: 67.50$/m,
    /^ann has 7000 and bob 5000$/m,
    /^lots for sale: 0$/m,
    /^ann is playing on city$/m,
    /^took 1$/m,
  ],
  'two-worlds.ts': [
    /^left in the mine: 0n$/m,
    /^chest: 54 mine: 10n$/m,
    /^undone: 1 by hopper$/m,
    /^chest: 64 mine: 0n$/m,
  ],
  'withdrawals.ts': [
    /^south took 4n backed$/m,
    /^north took 6n backed$/m,
    /^south was refused, holders: /m,
    /^south took 6n provisional$/m,
    /^take 6 minecraft:emerald back from the player on south$/m,
    /^settled: compensated$/m,
    /^left: 0n$/m,
  ],
  'worlds.ts': [
    /^north sees 8n$/m,
    /^south hosts \[\] north hosts \[ 'nether' \]$/m,
    /^north sees 10n$/m,
    /^refused: CONFLICT$/m,
    /^at the block: vault$/m,
    /^in the chunk: 1$/m,
    /^nearest: 64$/m,
  ],
}

/** Runs an example as it was compiled with the tests. The package's own name leads to dist/bundle. */
function runAlone(file: string, cwd: string): Promise<string> {
  return new Promise((resolve, reject) => {
    const child = spawn(process.execPath, [file], {
      cwd,
      env: { ...process.env, NO_COLOR: '1', SILO_MESH_LOG_LEVEL: 'warn' },
      timeout: TIMEOUT_MS,
    })
    let output = ''
    const add = (text: Uint8Array) => {
      output += String(text)
    }
    child.stdout.on('data', add)
    child.stderr.on('data', add)
    child.once('error', reject)
    child.once('close', (code) => (code === 0 ? resolve(output) : reject(new Error(`${code}: ${output}`))))
  })
}

/** Runs an example in this process, where all of the package is loaded once. */
async function runHere(file: string): Promise<string> {
  const { log } = console
  let output = ''
  console.log = (...values) => {
    output += `${format(...values)}\n`
  }
  syncBuiltinESMExports()
  try {
    await import(pathToFileURL(file).href)
    return output
  } finally {
    console.log = log
    syncBuiltinESMExports()
  }
}

/** The first one that users see, another that writes to ./data, and one that is a test of its own. */
const ALONE = ['quickstart.ts', 'existing-game-server.ts', 'testing.ts']
/** These need a database or processes of their own. */
const RUN_ELSEWHERE = ['carry-over.ts', 'game.ts', 'provider-redis.ts', 'storage-mod.ts']

t.test('the examples do what they say', async (t) => {
  const names = readdirSync(EXAMPLES).sort()
  t.same(names, Object.keys(EXPECTED).sort(), 'every example has its expectations')
  const directory = t.testdir(Object.fromEntries(ALONE.map((name) => [name, {}])))
  for (const name of names.filter((each) => !RUN_ELSEWHERE.includes(each))) {
    const file = join(ROOT, 'dist/docs/examples', name.replace(/ts$/, 'js'))
    const output = await (ALONE.includes(name) ? runAlone(file, join(directory, name)) : runHere(file))
    t.pass(`${name} ends well`)
    let from = 0
    for (const pattern of EXPECTED[name]!) {
      const found = pattern.exec(output.slice(from))
      if (!t.ok(found, `${name}: ${pattern} in ${JSON.stringify(output)}`)) break
      from += found!.index + found![0].length
    }
  }
})

t.test("the README's example says the same when it is run again", async (t) => {
  const directory = t.testdir()
  const file = join(ROOT, 'dist/docs/examples/quickstart.js')
  t.equal(await runAlone(file, directory), await runAlone(file, directory))
})

t.test('the code in the README and the manual is an excerpt of an example that runs', async (t) => {
  const pages = readdirSync(join(ROOT, 'docs'), { recursive: true, encoding: 'utf8' })
    .filter((name) => name.endsWith('.md'))
    .map((name) => join('docs', name))
  const examples = readdirSync(EXAMPLES).map((name) => readFileSync(join(EXAMPLES, name), 'utf8'))
  // The plugin runs in the play, and its excerpts come from inside functions.
  const unindented = (code: string) => code.replace(/^ +/gm, '')
  const plugin = ['plugin', 'play'].flatMap((folder) => {
    const path = join(ROOT, 'integrations/minecraft', folder)
    return readdirSync(path).map((name) => readFileSync(join(path, name), 'utf8'))
  })
  const sources = [...examples, ...plugin].map(unindented)
  for (const document of ['README.md', ...FOLDER_PAGES, ...pages]) {
    const text = readFileSync(join(ROOT, document), 'utf8')
    const blocks = [...text.matchAll(/^```[jt]s\n(.*?)^```$/gms)].map(([, code]) => code!)
    if (document === 'README.md') t.ok(examples.includes(blocks[0]!), 'the README shows a whole program')
    for (const block of blocks)
      t.ok(
        sources.some((source) => source.includes(unindented(block))),
        `${document}: a file of docs/examples holds: ${block.slice(0, 80)}`,
      )
  }
})
