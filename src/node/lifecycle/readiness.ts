import { LinkRefusedError } from '../../base/model/errors.js'
import { Milestone } from '../../durable/commit/write-group.js'
import type { NodeEmitter } from '../node-events.js'

/**
 * Reached when the node has caught up with its first peer. If a peer refuses this server's name, the current waiters
 * are rejected; the failure is not permanent, because a later attempt may succeed.
 */
export class Readiness extends Milestone<undefined> {
  /** Why a peer refused this server's name. It is cleared when a link opens. */
  nameRefused: string | undefined

  constructor(emitter: NodeEmitter) {
    super()
    emitter.on('linkUp', () => {
      this.nameRefused = undefined
    })
    emitter.on('linkRefused', ({ peer, reason, detail, by }) => {
      if (reason !== 'name-in-use' || by !== 'remote') return
      this.nameRefused = `${peer}: ${detail}`
      this.fail(new LinkRefusedError(reason, this.nameRefused), false)
    })
  }
}
