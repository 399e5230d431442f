import t from 'tap'
import { holdsWritesOf } from '../../src/chaos/harness/catch-up.js'
import type { ServerState } from '../../src/chaos/processes/server-state.js'

const other = { replica: 'other', vector: { other: 5, departed: 9 } } as unknown as ServerState
const holds = (vector: Record<string, number>) => holdsWritesOf({ vector } as ServerState, other)

t.ok(holds({ other: 6, departed: 9 }), 'a server that is ahead does not lag')
t.notOk(holds({ other: 4, departed: 9 }), 'it lags without the last write of a running server')
t.notOk(holds({ departed: 9 }), 'or without all of them')
t.notOk(holds({ other: 5, departed: 8 }), 'or without the last write of a server that has left')
t.ok(holds({ other: 5 }), 'it need not hold a replica that it may have dropped')
