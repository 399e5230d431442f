import t from 'tap'
import type { SaveUnverifiableError } from '../../src/index.js'
import { judge } from '../../src/node/health/verdict.js'
import { coreOf } from '../../src/node/internals.js'
import { Monitor } from '../../src/node/status/monitor.js'
import { carrierOnTwoServers } from './carrier.js'

for (const where of ['its owner, after a restart', 'the server that replaced it'])
  t.test(`an outdated closed save is noticed by ${where}`, async (t) => {
    await using world = await carrierOnTwoServers()
    const { game, hub, login, mesh, row } = world
    let node = where.startsWith('its owner') ? game : hub
    await mesh.passUntil((await login(game)).session.close())
    const old = row.stored!
    await t.rejects(
      login(node, { write: () => Promise.reject(new Error('a failed login replaces nothing')) }),
    )
    await mesh.passUntil((await login(node)).session.close())
    if (node === game) {
      await mesh.pass(2_000)
      mesh.crash('game')
      node = await mesh.start('game')
    }
    row.stored = old
    // Accepting all saves of its owner must not let an outdated one through.
    await mesh.passUntil(node.saves.acceptances.acceptAllOf('game', { timeoutMs: 30_000 }))
    const refusal: SaveUnverifiableError = await login(node).catch((error) => error)
    t.match(refusal, { code: 'SAVE_UNVERIFIABLE', message: /outdated copy/ })
    t.equal(row.stored, old)

    const outcomes: string[] = []
    await login(node, { accept: refusal.mark, onReconciled: ({ outcome }) => outcomes.push(outcome) })
    await mesh.pass(1)
    t.strictSame(outcomes, ['outdated'])
    const monitor = new Monitor(coreOf(node))
    const findings = judge(monitor.facts())
    monitor.stop()
    t.match(JSON.stringify(findings), /an outdated copy of the save of player:\w+ was loaded/)
  })
