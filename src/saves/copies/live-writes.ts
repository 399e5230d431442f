import { type LiveWrite, newProbe, newSeal } from '../../base/model/store-token.js'
import { bySeniority, NO_SENIORITY } from '../core/store-seniority.js'
import type { TokenService, TokenServiceParts } from './token-service.js'

/** No further server is asked after this time, so that an operator's command ends. */
const SEARCH_MS = 5_000

/**
 * Has a running server write a random *token* into a store of saves, which distinguishes that store from its earlier
 * copies. A *probe* is a temporary token, and a *seal* a permanent one. An operator's commands use this, since their
 * own server may have no store.
 */
export class LiveWrites {
  constructor(
    private readonly parts: TokenServiceParts,
    private readonly tokenService: TokenService,
  ) {}

  /**
   * Has the longest-running server of each store write a probe, which a backup must then contain. Stores that no server
   * can write to are left out.
   */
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
      const found = await this.tokenService.ask(write.server, { ...write, step: 'find' })
      await this.tokenService.ask(write.server, { ...write, step: 'remove' })
      return found?.result === 'seen' ? [write] : []
    })
    return (await Promise.all(confirming)).flat()
  }

  /**
   * Writes a seal into the store that an operator has chosen, through this server if it has that store. Returns
   * undefined if no server can.
   */
  async seal(identity: string): Promise<string | undefined> {
    const { environment, serverId } = this.parts
    const servers = new Set([serverId, ...(await this.admittingServers())])
    return (await this.write(servers, identity, newSeal(environment.random)))?.token
  }

  private async admittingServers(): Promise<string[]> {
    const answers = await this.tokenService.greet([this.parts.serverId, ...this.tokenService.peers])
    return answers
      .filter(({ result, sinceMs }) => result !== 'absent' && sinceMs !== NO_SENIORITY)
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
      const answer = await this.tokenService.ask(server, { step: 'write', identity, token })
      if (answer?.result === 'seen') return { identity, token, server }
      if (clock.monotonicMs() >= untilMs) break
    }
    return undefined
  }
}
