import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import t from 'tap'
import { FILE_OPTIONS } from '../../src/data-directory/config-file.js'
import { readOptionVariables } from '../../src/node/config/options-from-variables.js'
import { readVariables } from '../../src/node/config/variables.js'
import { connectionsOf } from '../../src/server/settings.js'
import { processContext } from '../../src/terminal/context.js'
import { loggerFromVariables } from '../../src/terminal/logs.js'
import { nonEmpty } from '../non-empty.js'
import { ROOT } from '../project.js'

/** These set no option of a node, and the file beside each tests its effect. */
const TESTED_ELSEWHERE: Readonly<Record<string, string>> = {
  TOKEN: 'test/cli/processes.test.ts',
  SECRET: 'test/node/config/options-from-variables.test.ts',
  SAVES: 'test/server/database/urls.test.ts',
  HTTP: 'test/node/config/options-from-variables.test.ts',
  BACKEND_PASSWORD: 'test/cli/backend.test.ts',
}
/** A keeper has the first three from `silo-mesh init`, its flags and its directory. The others concern a game's sessions and hoppers. */
const ONLY_FOR_GAMES = ['DATA_DIR', 'KEY_FILE', 'BATCH_CONTAINERS', 'BEATS', 'PRELOAD_ON_TAKE']
const TESTED_BELOW = ['LOG_FORMAT', 'LOG_LEVEL', 'SAVES_CONNECTIONS']
const SAMPLES = ['true', 'keeper', '127.0.0.1:7001', 'ws://127.0.0.1:7001']

const files = ['docs/guide', 'docs/operations', 'docs/reference', 'deploy'].flatMap((folder) =>
  readdirSync(join(ROOT, folder)).map((name) => join(folder, name)),
)
const advised = new Set(
  ['README.md', ...files].flatMap(
    (file) => readFileSync(join(ROOT, file), 'utf8').match(/(?<=SILO_MESH_)[A-Z_]*[A-Z]/g) ?? [],
  ),
)

function takesEffect(name: string, read: (variables: Record<string, string>) => object): boolean {
  return SAMPLES.some((sample) => {
    try {
      return Object.keys(read({ [`SILO_MESH_${name}`]: sample })).length > 0
    } catch {
      return false
    }
  })
}

t.test('every variable that the manual advises has an effect, on games and on keepers', async (t) => {
  const environment = { warn: () => {} } as never
  const ofGame = (variables: Record<string, string>) => {
    const { environment: _, ...read } = readOptionVariables({ environment }, variables)
    return read
  }
  for (const name of nonEmpty(advised)) {
    if (TESTED_BELOW.includes(name)) continue
    const test = TESTED_ELSEWHERE[name]
    if (test) t.match(readFileSync(join(ROOT, test), 'utf8'), `SILO_MESH_${name}`, `${test} sets ${name}`)
    else
      t.strictSame(
        [takesEffect(name, ofGame), takesEffect(name, (variables) => readVariables(FILE_OPTIONS, variables))],
        [true, !ONLY_FOR_GAMES.includes(name)],
        name,
      )
  }
})

t.test('so do the variables of the log and of the pool', async (t) => {
  const lines: string[] = []
  const variables = { SILO_MESH_LOG_FORMAT: 'text', SILO_MESH_LOG_LEVEL: 'debug' }
  const logger = await loggerFromVariables({
    ...processContext(),
    variables,
    stderr: { write: (line) => lines.push(line) },
  })
  logger.debug({}, 'a detail')
  t.match(lines, [/^[^{]*a detail/])
  t.equal(connectionsOf(undefined, { SILO_MESH_SAVES_CONNECTIONS: '3' }), 3)
})
