import { type LiveWrite, newProbe, newSeal } from '../../base/model/store-token.js'
import { bySeniority, NO_SENIORITY } from '../core/store-seniority.js'
import type { StoreWitness, WitnessParts } from './store-witness.js'

/** No further server is asked after this time, so that an operator's command ends. */
const SEARCH_MS = 5_000

/** Writes tokens for an operator's commands, whose server need not have any store itself. */
export class LiveWrites {
  constructor(
    private readonly parts: WitnessParts,
    private readonly witness: StoreWitness,
  ) {}

  /** Has the most senior server with each store write a probe, which a backup must then hold. It leaves out a store that none can write to. */
  async probe(identities: readonly string[]): Promise<LiveWrite[]> {
    if (identities.length === 0) return []
    const { clock, random } = this.parts.environment
    const servers = await this.admittingServers()
    const writes = identities.map((identity) =>
      this.write(servers, identity, newProbe(clock.wallMs(), random)),
    )
    return (await Promise.all(writes)).filter((write) => write !== undefined)
  }

  /** Removes the probes, and returns those that were still there. A failover may have lost the others. */
  async confirm(writes: readonly LiveWrite[]): Promise<LiveWrite[]> {
    const confirming = writes.map(async (write) => {
      const found = await this.witness.ask(write.server, { ...write, step: 'find' })
      await this.witness.ask(write.server, { ...write, step: 'remove' })
      return found?.sight === 'seen' ? [write] : []
    })
    return (await Promise.all(confirming)).flat()
  }

  /** Marks the copy that an operator means, which is that of this server if it has one. Returns undefined if no server can. */
  async seal(identity: string): Promise<string | undefined> {
    const { environment, serverId } = this.parts
    const servers = new Set([serverId, ...(await this.admittingServers())])
    return (await this.write(servers, identity, newSeal(environment.random)))?.token
  }

  private async admittingServers(): Promise<string[]> {
    const answers = await this.witness.greet([this.parts.serverId, ...this.witness.peers])
    return answers
      .filter(({ sight, sinceMs }) => sight !== 'absent' && sinceMs !== NO_SENIORITY)
      .sort(bySeniority)
      .map(({ server }) => server)
  }

  private async write(
    servers: Iterable<string>,
    identity: string,
    token: string,
  ): Promise<LiveWrite | undefined> {
    const { clock } = this.parts.environment
    const untilMs = clock.monotonicMs() + SEARCH_MS
    for (const server of servers) {
      const answer = await this.witness.ask(server, { step: 'write', identity, token })
      if (answer?.sight === 'seen') return { identity, token, server }
      if (clock.monotonicMs() >= untilMs) break
    }
    return undefined
  }
}
