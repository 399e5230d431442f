import t from 'tap'
import type { MeshNode } from '../../src/index.js'
import { carrierOnTwoServers } from './carrier.js'

const STRICT = { takeOverAfterMs: 2_000 }
const REFUSED = { code: 'SAVE_UNVERIFIABLE' }

async function setUp() {
  const world = await carrierOnTwoServers()
  const { login, mesh, row } = world
  /** Returns the copies that backups during and after a visit would hold. */
  const visit = async (node: MeshNode) => {
    const { session, vault } = await login(node, STRICT)
    const open = row.stored!
    await mesh.pass(100)
    vault.insert('diamond', 1)
    await mesh.passUntil(session.close())
    await mesh.pass(2_000)
    return { open, closed: row.stored! }
  }
  const accept = async () => {
    await mesh.passUntil(world.hub.saves.acceptances.acceptRestoredStore({ timeoutMs: 30_000 }))
    await mesh.pass(2_000)
  }
  return { ...world, accept, visit }
}

for (const [copy, where] of [
  ['closed', 'game'],
  ['open', 'game'],
  ['open', 'hub'],
] as const) {
  t.test(`a restored ${copy} save loads once on ${where}, also after a login that failed`, async (t) => {
    await using world = await setUp()
    const { accept, game, login, row, visit } = world
    const backup = (await visit(game))[copy]
    await visit(game)
    row.stored = backup
    await t.rejects(visit(world[where]), REFUSED)
    await accept()
    const write = () => Promise.reject(new Error('the store is away'))
    await t.rejects(login(world[where], { ...STRICT, write }), /the store is away/)
    await visit(world[where])
    row.stored = backup
    await t.rejects(visit(world[where]), REFUSED, 'it has become outdated again')
    await accept()
    await t.resolves(visit(world[where]))
  })

  t.test(`a ${copy} save from after the decision is refused on ${where} once it is outdated`, async (t) => {
    await using world = await setUp()
    const { accept, game, row, visit } = world
    await accept()
    const backup = (await visit(game))[copy]
    await visit(game)
    row.stored = backup
    await t.rejects(visit(world[where]), REFUSED)
  })
}

for (const crash of ['before', 'after'])
  t.test(`a crash ${crash} the decision, which sets the running time back, changes nothing`, async (t) => {
    await using world = await setUp()
    const { accept, hub, mesh, row, visit } = world
    const backup = (await visit(world.game)).closed
    await visit(world.game)
    await mesh.pass(20_000)
    if (crash === 'after') await accept()
    mesh.crash('game')
    await mesh.pass(1_000)
    const game = await mesh.start('game')
    await mesh.pass(5_000)
    if (crash === 'before') await accept()
    row.stored = backup
    const later = (await visit(game)).open
    await visit(game)
    row.stored = backup
    await t.rejects(visit(game), REFUSED)
    row.stored = later
    await t.rejects(visit(hub), REFUSED)
  })
