import type { OptionNames } from '../../base/model/options.js'
import { loadModule } from '../../platform/load-module.js'
import { ChaosInputError } from '../input-error.js'
import type { Scenario } from '../script.js'
import { SCENARIOS } from './all.js'

const NAME = /^[a-z0-9][a-z0-9-]{0,63}$/
const KEYS: OptionNames<Scenario> = {
  name: true,
  title: true,
  needs: true,
  hasTiers: true,
  callbackTimeoutMs: true,
  oldVaults: true,
  copiesPacks: true,
  takesBackups: true,
  assemblesByHand: true,
  run: true,
}

/**
 * Returns the built-in scenario of that name, or the default export of the module at that path. @throws
 * ChaosInputError
 */
export async function findScenario(nameOrPath: string): Promise<Scenario> {
  const known = SCENARIOS.find(({ name }) => name === nameOrPath)
  if (known) return known
  if (!/[/\\]|\.[cm]?[jt]s$/.test(nameOrPath)) {
    const names = SCENARIOS.map(({ name }) => name).join(', ')
    throw new ChaosInputError(
      `there is no scenario ${nameOrPath}; there are ${names}, or the path of a module`,
    )
  }
  const scenario = (await load(nameOrPath)).default as Partial<Scenario> | undefined
  const isWhole = typeof scenario?.title === 'string' && typeof scenario.run === 'function'
  if (!isWhole || !NAME.test(String(scenario.name)))
    throw new ChaosInputError(
      `${nameOrPath}: its default export must have a name of lower-case letters, digits and hyphens, a title, and run(chaos)`,
    )
  return scenario as Scenario
}

/** An author who adds a game or its actions to a scenario would take a pass for a verdict on that game. */
export function describeUnknownKeys(scenario: Scenario): string | undefined {
  const unknown = Object.keys(scenario).filter((key) => !Object.hasOwn(KEYS, key))
  if (unknown.length === 0) return undefined
  return (
    `the scenario ${scenario.name} has unknown keys, which are ignored: ${unknown.map((key) => JSON.stringify(key)).join(', ')}. ` +
    `The known ones are ${Object.keys(KEYS).join(', ')}. ` +
    'A chaos run plays only the built-in game; test your own with testGame from silo-mesh/testing (docs/guide/testing.md)'
  )
}

async function load(path: string): Promise<Readonly<Record<string, unknown>>> {
  try {
    return await loadModule(path)
  } catch (error) {
    const isTypeScript = (error as NodeJS.ErrnoException).code === 'ERR_UNKNOWN_FILE_EXTENSION'
    const reason = isTypeScript
      ? 'this version of Node loads no TypeScript; Node 22.18 and later do, or give a .js module'
      : (error as Error).message
    throw new ChaosInputError(`${path} cannot be loaded: ${reason}`, { cause: error })
  }
}
