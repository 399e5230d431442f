import { LinkRefusedError } from '../../base/model/errors.js'
import { Milestone } from '../../durable/commit/write-group.js'
import type { NodeEmitter } from '../node-events.js'

/**
 * Whether the node has what its first peer had. A peer that refuses the name of this server rejects those who wait; a
 * later attempt may succeed, so the next wait begins again.
 */
export class Readiness extends Milestone<undefined> {
  /** Why peers refuse the name of this server; undefined since a link was opened. */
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
