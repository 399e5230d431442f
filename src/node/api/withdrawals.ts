import { InvalidArgumentError } from '../../base/model/errors.js'
import type { WithdrawalCase } from '../../items/withdrawals/withdrawal.js'
import type { NodeCore } from '../node-core.js'

/**
 * `node.withdrawals`: this server's provisional withdrawals that were compensated or await an operator's decision.
 */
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
   * Confirms that the application has handled a compensation by taking the items back from the player. The node then
   * stops reporting it. Returns false if there is no such compensation.
   * @throws as `Storage.deposit` when the node refuses writes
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
   * Resolves a parked conflict. 'compensate' reverses the withdrawal, while 'keep' lets it stand and writes off the
   * shortfall. Returns false if no such withdrawal is parked here.
   * @throws InvalidArgumentError, and as `Storage.deposit` when the node refuses writes
   */
  resolve(id: string, decision: 'compensate' | 'keep'): boolean {
    if (decision !== 'compensate' && decision !== 'keep')
      throw new InvalidArgumentError("decision: 'compensate' or 'keep'")
    this.#core.requireWritable()
    return this.#core.settlements.decide(id, decision)
  }
}
