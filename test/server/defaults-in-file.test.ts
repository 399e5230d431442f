/** Keepers and the nodes of jars have no option `defaults`, so their operators set each of its node options by itself. */

import t from 'tap'
import { FILE_OPTIONS, nodeOptions, parseConfig } from '../../src/data-directory/config-file.js'
import { snakeCase } from '../../src/node/config/option-table.js'
import { idleVariables, readVariables, variableOf } from '../../src/node/config/variables.js'
import { BETTER_DEFAULTS, type DefaultsVersion } from '../../src/server/defaults.js'
import { splitOptions } from '../../src/server/settings.js'
import type { ItemCounts } from '../../src/server.js'

/**
 * These act only on sessions in the node's own process, which a node with a config.json never has. The file refuses them, so
 * that no operator relies on a protection that is not there.
 */
const OF_OWN_SESSIONS = ['preloadHalf', 'withholdUnsaved']

function nodeOptionsUnder(defaults: DefaultsVersion | undefined): Record<string, unknown> {
  return splitOptions({ defaults, player: { create: () => ({}), inventory: (bag: ItemCounts) => bag } }).rest
}

function changedByDefaults(): Map<string, unknown> {
  const without = nodeOptionsUnder(undefined)
  const under = Object.values(BETTER_DEFAULTS).flatMap(({ since }) => Object.entries(nodeOptionsUnder(since)))
  return new Map(under.filter(([name, value]) => JSON.stringify(value) !== JSON.stringify(without[name])))
}

function optionsOfFile(keys: object): Record<string, unknown> {
  const text = JSON.stringify({ cluster_id: 'mesh', server_id: 'keeper', secret_file: 'mesh.key', ...keys })
  return { ...nodeOptions('data', parseConfig('data', text)) }
}

t.test('config.json and the variables of a jar set each node option that defaults turn on', async (t) => {
  const changed = changedByDefaults()
  for (const name of OF_OWN_SESSIONS) {
    t.throws(() => optionsOfFile({ [snakeCase(name)]: true }), /unknown key/, name)
    t.ok(changed.delete(name), name)
  }
  t.ok(changed.has('namesakeStaysOut'))
  for (const [name, value] of changed) {
    t.strictSame(optionsOfFile({ [snakeCase(name)]: value })[name], value, name)
    const variables = { [variableOf(name)]: JSON.stringify(value) }
    t.strictSame(optionsOfFile(readVariables(FILE_OPTIONS, variables))[name], value, name)
    t.strictSame(idleVariables(FILE_OPTIONS, variables, { isSupervised: true }), [], name)
  }
})

t.test('a wrong value in a variable that earlier releases did not read is only a warning', async (t) => {
  const variables = { SILO_MESH_NAMESAKE_STAYS_OUT: 'yes' }
  t.strictSame(readVariables(FILE_OPTIONS, variables), {})
  t.match(idleVariables(FILE_OPTIONS, variables), [
    /NAMESAKE_STAYS_OUT has no effect.*neither true nor false/,
  ])
})
