/** The process that the harness forks for each server of a chaos run. */
import { isOperation, type Operation } from '../core/history/records.js'
import { Clients } from './clients.js'
import { Operations } from './operations.js'
import { serveNode } from './serve-node.js'
import { setUp } from './structure-operations.js'
import type { Workload, WorkloadContext } from './workload.js'

serveNode(openClients, () => ({}))

function openClients({ environment, node, witness, params, before, lastNumber }: WorkloadContext): Workload {
  const { serverId: server, seed, isToRepeat, isClone = false } = params
  const operations = new Operations(environment, node, witness)
  const clients = new Clients(environment, operations, {
    server,
    isClone,
    isDisposable: params.added === 'disposable',
    seed,
    lastNumber,
    now: witness.now,
  })
  const repeat = (operation: Operation) => operations.perform(operation, { isRepeated: true })
  // A retry under the same id reveals whether the operation had taken effect before the crash.
  if (isToRepeat)
    for (const operation of before.filter(isOperation).filter(isUnfinished))
      operations.track(repeat(operation))
  return {
    get completed() {
      return operations.count
    },
    setUp: () => setUp(node),
    play: () => clients.play(),
    rest: () => clients.rest(),
    conclude: async () => {
      const own = (await witness.read()).filter(isOperation)
      await Promise.all(own.filter(isLeftToUndo).map(repeat))
    },
  }
}

/** A lock dies with its holder. Events and keys take no operation id, so a retry would be a second write. */
function isUnfinished(operation: Operation): boolean {
  const { type, outcome } = operation
  if (type === 'lock' || type === 'publish' || 'key' in operation) return false
  const isOpen = type === 'withdraw' && operation.withdrawal !== undefined && operation.settled === undefined
  return outcome === 'unknown' || isOpen
}

/** A fault may refuse an undo, as a full disk does. An application would try again, so the clients do too. */
function isLeftToUndo(operation: Operation): boolean {
  return operation.type === 'checkpoint' && operation.mark !== undefined && !operation.undone
}
