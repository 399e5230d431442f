import type { SyncProvider } from '../../../src/base/model/sync-provider.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { type Feature, type Host, PATIENCE, type Stage } from './stage.js'

/** An auction house on the provider's counters, values and locks (X9). */
export class Auctions implements Pick<Feature, 'play' | 'settle'> {
  readonly #tickets = new Set<bigint>()
  readonly #visits = { begun: 0n, acknowledged: 0n }
  /** The lots whose sale has been acknowledged. They are sold in the order of their numbers. */
  #soldLots = 0

  constructor(private readonly stage: Stage) {}

  play(server: Host, { provider }: MeshNode): Promise<void> {
    // A recovery may issue a ticket again, and two groups may each grant the lock.
    if (this.stage.isRecovering || this.stage.random.chance(0.3)) return this.#countVisit(provider)
    return this.stage.random.chance(0.5) ? this.#drawTicket(server, provider) : this.#sell(server, provider)
  }

  async settle(): Promise<void> {
    const server = this.stage.random.pick(this.stage.servers)
    const counts = await this.stage.demand(server, 'a count in a calm', async ({ provider }) => {
      await provider.getState('lot-0', { level: 'QUORUM', ...PATIENCE })
      // The strong read also brings this server's copy of the strong part up to date.
      const strongly = await provider.incrementCounter('visits', 0, PATIENCE)
      return [strongly, await provider.incrementCounter('visits', 0, { level: 'EVENTUAL' })]
    })
    const { acknowledged, begun } = this.#visits
    const isRight = counts.every((counted) => counted >= acknowledged && counted <= begun)
    this.stage.require('X9', server, isRight, `${acknowledged} to ${begun} visits are counted as ${counts}`)
  }

  async #countVisit(provider: SyncProvider): Promise<void> {
    const { isRecovering, random } = this.stage
    const level = !isRecovering && random.chance(0.4) ? 'STRONG' : 'QUORUM'
    this.#visits.begun++
    await provider.incrementCounter('visits', 1, { level })
    this.#visits.acknowledged++
  }

  async #drawTicket(server: Host, provider: SyncProvider): Promise<void> {
    const ticket = await provider.incrementCounter('tickets', 1)
    this.stage.require('X9', server, !this.#tickets.has(ticket), `ticket ${ticket} is issued twice`)
    this.#tickets.add(ticket)
  }

  async #sell(server: Host, provider: SyncProvider): Promise<void> {
    const lot = this.#soldLots
    await provider.executeAtomic(
      'auction',
      async ({ mayLackWrites }) => {
        const isKnown = lot === 0 || (await provider.getState(`lot-${lot - 1}`)) !== undefined
        const isExcused = mayLackWrites || this.stage.mayGoBack(server)
        this.stage.require(
          'X9',
          server,
          isKnown || isExcused,
          `the lock's holder takes lot ${lot - 1} for unsold`,
        )
        await provider.setState(`lot-${lot}`, Buffer.from(server.name))
      },
      { timeoutMs: 3_000 },
    )
    this.#soldLots = Math.max(this.#soldLots, lot + 1)
  }
}
