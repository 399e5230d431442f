import t from 'tap'
import type { Scheduler } from '../../../src/base/ports/environment.js'
import { NameClaim } from '../../../src/mesh/membership/name-claim.js'

/** A server that finds a later incarnation of itself; `turn` lets the time pass for which it waits. */
function claim() {
  const waiting: (() => void)[] = []
  const mesh = { heartbeat: {}, isOutdated: true, isLinked: true, stoodBack: 0, became: 0 }
  const scheduler = {
    after: (_: number, task: () => void) => {
      waiting.push(task)
      return { cancel: () => undefined }
    },
  } as Scheduler
  const name = new NameClaim({
    scheduler,
    logger: { debug: () => undefined, info: () => undefined, warn: () => undefined, error: () => undefined },
    duplicateCheck: {
      listenMs: 1,
      later: () => (mesh.isOutdated ? 'b@2' : undefined),
      lastHeartbeat: () => mesh.heartbeat,
      canHear: () => mesh.isLinked,
      giveWay: () => {
        mesh.stoodBack += 1
      },
    },
    onFree: () => {
      mesh.became += 1
      mesh.isOutdated = false
    },
  })
  const turn = () => waiting.shift()?.()
  return { mesh, name, turn, waiting }
}

t.test('the later incarnation is gone: this server becomes a later one, once', async (t) => {
  const { mesh, name, turn, waiting } = claim()
  name.contest()
  name.contest()
  t.equal(waiting.length, 1)
  mesh.heartbeat = {}
  turn()
  turn()
  t.equal(mesh.became, 1, 'the heartbeat that came first was an old one')
  t.equal(waiting.length, 0)
})

t.test('the later incarnation lives: this server leaves the mesh to it until it is gone', async (t) => {
  const { mesh, name, turn } = claim()
  name.contest()
  for (const stoodBack of [1, 2]) {
    turn()
    mesh.heartbeat = {}
    turn()
    t.equal(mesh.stoodBack, stoodBack)
    turn()
  }
  mesh.isLinked = false
  turn()
  turn()
  t.equal(mesh.became, 0, 'without a link silence says nothing')
  mesh.isLinked = true
  turn()
  turn()
  t.equal(mesh.became, 1)
})
