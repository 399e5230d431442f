import t from 'tap'
import { decodeTuple } from '../../../src/base/codec/safe-cbor.js'
import type { WireTuple } from '../../../src/base/codec/wire-value.js'
import { StrongClient } from '../../../src/consensus/group/strong-client.js'
import { createRealEnvironment } from '../../../src/platform/real-environment.js'

const SESSION = 26

/** A client with a session, and with a request for a lease under way. */
function asking() {
  const client = new StrongClient(createRealEnvironment(), 'a')
  const proposed: WireTuple[] = []
  client.attach({
    appliedIndex: 0,
    propose(data) {
      proposed.push(decodeTuple(data))
      return { status: 'forwarded', requestId: String(proposed.length) }
    },
    requestRead: () => t.fail('no read is expected') as never,
  })
  t.teardown(() => client.stop())
  const outcome = client.run({ kind: 'grant-lease', ttlMs: 10_000 })
  const opening = proposed[0]!
  client.applied(opening, { status: 'session', session: SESSION })
  return { client, outcome, name: (opening[3] as WireTuple)[1] as string, request: proposed[1]! }
}

t.test('a session outlasts a snapshot that has it', async (t) => {
  const { client, name, outcome, request } = asking()
  client.restored((id) => (id === SESSION ? name : undefined))
  client.applied(request, { status: 'lease', lease: 7, ttlMs: 10_000 })
  t.match(await outcome, { lease: 7 })
})

t.test('a session is given up if a snapshot has its id under the name of another server', async (t) => {
  const { client, outcome, request } = asking()
  client.restored(() => 'b#0123456789abcdef')
  client.applied(request, { status: 'lease', lease: 7, ttlMs: 10_000 })
  await t.rejects(outcome, { code: 'OUTCOME_UNKNOWN' })
})
