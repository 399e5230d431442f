/** A game's own code may repeat a write whose answer was lost. Its last error then says nothing about the earlier attempts. */

import t, { type Test } from 'tap'
import { customSaves, type MeshNode, plainInventory, type SaveRecord } from '../../src/index.js'
import { linkedSaves, memoryTable } from '../../src/save-stores/memory-saves.js'
import type { SaveStores } from '../../src/save-stores/save-stores.js'
import { TestMesh } from '../../src/testing.js'
import { DIAMOND, SAVED_BY_HAND, STEVE } from './player.js'

type Table = ReturnType<typeof memoryTable>

/** One server's connection, which breaks between its next write and the answer once `isDoomed`. */
class Connection {
  isDoomed = false
  isBroken = false

  async send<Result>(statement: () => Result): Promise<Result> {
    if (this.isBroken) throw Object.assign(new Error('connect ECONNREFUSED'), { code: 'ECONNREFUSED' })
    return statement()
  }

  async writeWithRetry<Result>(write: () => Promise<Result>): Promise<Result> {
    const result = await write()
    this.isBroken ||= this.isDoomed
    return this.isDoomed ? write() : result
  }
}

const STORES: Record<string, (table: Table, connection: Connection) => SaveStores> = {
  'a wrapper': (table, connection) => ({
    of(id) {
      const store = linkedSaves(table, (statement) => connection.send(statement), {}).of(id)
      return {
        ...store,
        write: (save, context) => connection.writeWithRetry(() => store.write(save, context)),
      }
    },
  }),
  'a driver': ({ saves }, connection) =>
    customSaves(
      {
        read: ({ id }) => connection.send<SaveRecord | undefined>(() => saves.get(id)),
        swap: ({ expected, id, json, mark }) =>
          connection.writeWithRetry(() =>
            connection.send(
              () => (saves.get(id)?.mark ?? null) === expected && !!saves.set(id, { json, mark }),
            ),
          ),
        remove: async () => false,
        list: async function* () {},
      },
      'players',
    ),
}

/** Steve has banked 10 of his 64 diamonds. His logout is stored, but its server believes that the store has refused the connection. */
async function afterStoredLogout(t: Test, storesOf: (typeof STORES)[string]) {
  const mesh = new TestMesh()
  t.teardown(() => mesh.stop())
  const nodes = [await mesh.start('a'), await mesh.start('b')] as const
  const table = memoryTable()
  const logIn = (node: MeshNode, connection = new Connection()) =>
    mesh.passUntil(
      node.saves.open(STEVE, {
        ...SAVED_BY_HAND,
        ...storesOf(table, connection).of('steve'),
        ...plainInventory({ [DIAMOND]: 64 }),
      }),
    )
  const visit = async (node: MeshNode) => mesh.passUntil((await logIn(node)).close())
  await visit(nodes[0])
  const connection = new Connection()
  const session = await logIn(nodes[0], connection)
  session.storage('vault').insert(DIAMOND, 10)
  connection.isDoomed = true
  await t.rejects(mesh.passUntil(session.close()))
  const reconnect = () => {
    Object.assign(connection, { isBroken: false, isDoomed: false })
    return mesh.pass(10_000)
  }
  return { nodes, reconnect, table, visit }
}

for (const [name, storesOf] of Object.entries(STORES)) {
  t.test(`a logout that ${name} has repeated is not undone once the player has begun anew`, async (t) => {
    const { nodes, reconnect, table, visit } = await afterStoredLogout(t, storesOf)
    table.saves.delete('steve')
    await visit(nodes[1])
    await reconnect()
    t.equal(nodes[1].storage('vault').quantity(DIAMOND), 10n)
  })

  t.test(`a logout that ${name} has repeated does not bring a deleted save back`, async (t) => {
    const { nodes, reconnect, table, visit } = await afterStoredLogout(t, storesOf)
    await visit(nodes[1])
    table.saves.delete('steve')
    await reconnect()
    t.equal(table.saves.has('steve'), false)
  })
}
