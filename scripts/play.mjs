/**
 * Runs one of the plays. That of integrations/minecraft has its own dependencies (about 560 MB), so this installs them
 * on first use, and again when its lock file changes. Its bots also play on Minestom, which needs Maven and a JDK 25.
 * The others need Luanti or a JDK 17.
 *
 * Exit code 0 when every item was found once, 1 when not, 2 when the play could not be run, and 64 for wrong usage.
 */
import { spawnSync } from 'node:child_process'
import { existsSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { parseArgs } from 'node:util'

const USAGE = `usage: npm run play -- [options]
  --game NAME       minecraft (default), minestom, luanti or java
  --json            end with one line of JSON; the story goes to standard error
  --clicks N        how many clicks the bots make, at least 20 (default 300)
  --no-checkpoints  save players in the obvious way, to see a crash double their items
  --stay            afterwards leave the servers up for a Minecraft client, until Ctrl-C`

const WITH_BOTS = ['minecraft', 'minestom']

const root = fileURLToPath(new URL('..', import.meta.url))
const integration = join(root, 'integrations', 'minecraft')
const options = readOptions()
const compiler = join(root, 'node_modules', 'typescript-native', 'bin', 'tsc')
if (!existsSync(compiler) || !existsSync(join(root, 'dist', 'src', 'index.js'))) fail(2, 'run `npm ci` first')

try {
  if (options.game === 'minestom')
    options.minestom = (await import('../dist/scripts/play/minestom-build.js')).buildMinestom()
  const file = WITH_BOTS.includes(options.game)
    ? buildMinecraft()
    : join(root, 'dist', 'scripts', 'sidecar-play.js')
  const { play } = await import(pathToFileURL(file).href)
  // mineflayer leaves timers running.
  process.exit((await play(options)) ? 0 : 1)
} catch (error) {
  fail(2, `the play could not be finished: ${error.message}`)
}

/** Returns the path of the compiled play. */
function buildMinecraft() {
  const lock = readFileSync(join(integration, 'package-lock.json'), 'utf8')
  const installedLock = join(integration, 'node_modules', '.installed-lock')
  if (!existsSync(installedLock) || readFileSync(installedLock, 'utf8') !== lock) {
    console.error('installing flying-squid and mineflayer into integrations/minecraft (about 560 MB, once)')
    run('npm', ['ci', '--loglevel=error'], process.platform === 'win32')
    // Linked here, because a `file:` dependency would copy this package's own dependencies into the other lock file.
    symlinkSync(root, join(integration, 'node_modules', 'silo-mesh'), 'junction')
    writeFileSync(installedLock, lock)
  }
  run(process.execPath, [compiler], false)
  return join(integration, 'dist', 'play', 'play.js')
}

function readOptions() {
  const flag = { type: 'boolean', default: false }
  try {
    const { values } = parseArgs({
      options: {
        game: { type: 'string', default: 'minecraft' },
        json: flag,
        'no-checkpoints': flag,
        stay: flag,
        help: flag,
        clicks: { type: 'string', default: '300' },
      },
    })
    if (values.help) {
      console.log(USAGE)
      process.exit(0)
    }
    const clicks = Number(values.clicks)
    if (!Number.isSafeInteger(clicks) || clicks < 20)
      throw new Error('--clicks must be a whole number of 20 or more')
    const { game } = values
    if (![...WITH_BOTS, 'luanti', 'java'].includes(game))
      throw new Error('--game must be minecraft, minestom, luanti or java')
    if (values.stay && !WITH_BOTS.includes(game))
      throw new Error('--stay works only with --game minecraft or minestom')
    return { game, clicks, checkpoints: !values['no-checkpoints'], stay: values.stay, json: values.json }
  } catch (error) {
    return fail(64, `${error.message}\n${USAGE}`)
  }
}

/** The command's output goes to standard error, so that the last line of standard output stays the verdict. */
function run(command, args, shell) {
  const { status } = spawnSync(command, args, { cwd: integration, stdio: ['ignore', 2, 2], shell })
  if (status !== 0) fail(2, `${command} ${args.join(' ')} failed in integrations/minecraft`)
}

function fail(code, message) {
  console.error(message)
  process.exit(code)
}
