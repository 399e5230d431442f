import type { BackendSession } from '../../src/base/ports/backend.js'
import type { Connection, Request, SimulatedStore } from './simulated-store.js'

export interface SessionParts {
  readonly store: SimulatedStore
  readonly connection: Connection
  readonly identity: string
  readonly close: () => void
}

/** The calls of a session as requests to a simulated store. */
export function sessionOver({ close, connection, identity, store }: SessionParts): BackendSession {
  const ask = <Value>(writes: Request<Value>['writes'], work: Request<Value>['work']) =>
    store.ask(connection, { writes, work })
  return {
    identity,
    losesOnCrash: 'latest',
    cells: {
      positions: (partition) => ask('nothing', ({ cells }) => cells.positions(partition)),
      read: (query) => ask('nothing', ({ cells }) => cells.read(query)),
      offer: (pieces) => ask('more', ({ cells }) => cells.offer(pieces)),
      forget: (partition, replica) => ask('less', ({ cells }) => cells.forget(partition, replica)),
    },
    keys: {
      read: (query) => ask('nothing', ({ log }) => log.read(query)),
      append: (commands) => ask('more', ({ log }) => log.append(commands)),
      truncate: (before) => ask('less', ({ log }) => log.truncate(before)),
    },
    messages: {
      send: (messages) => ask('messages', (contents) => contents.send(messages)),
      receive: () => ask('less', (contents) => contents.receive(connection.serverId)),
    },
    close: async () => close(),
  }
}
