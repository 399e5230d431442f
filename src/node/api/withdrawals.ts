import { InvalidArgumentError } from '../../base/model/errors.js'
import type { WithdrawalCase } from '../../items/withdrawals/withdrawal.js'
import type { NodeCore } from '../node-core.js'

/** `node.withdrawals`: provisional withdrawals of this server that did not end well. */
export class WithdrawalGroup {
  readonly #core: NodeCore

  /** @internal */
  constructor(core: NodeCore) {
    this.#core = core
  }

  /** Compensated withdrawals of this server that the application has not acknowledged, oldest first. */
  compensations(): WithdrawalCase[] {
    return this.#core.settlements.compensations()
  }

  /**
   * Says that the application has dealt with a compensation: it took the items back from the player. The node then stops
   * reporting it. Returns false when there is none of that id.
   * @throws as `Storage.deposit` when the node takes no writes
   */
  acknowledge(id: string): boolean {
    this.#core.requireWritable()
    return this.#core.settlements.acknowledge(id)
  }

  /** Withdrawals of this server that lost a conflict and wait for a person to decide. */
  conflicts(): WithdrawalCase[] {
    return this.#core.settlements.conflicts()
  }

  /**
   * Decides a parked conflict. 'compensate' takes the withdrawal back. 'keep' lets it stand and writes off what is
   * missing. Returns false when no such case is parked here.
   * @throws InvalidArgumentError, and as `Storage.deposit` when the node takes no writes
   */
  resolve(id: string, decision: 'compensate' | 'keep'): boolean {
    if (decision !== 'compensate' && decision !== 'keep')
      throw new InvalidArgumentError("decision: 'compensate' or 'keep'")
    this.#core.requireWritable()
    return this.#core.settlements.decide(id, decision)
  }
}
