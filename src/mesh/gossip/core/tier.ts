import { expectTuple, expectUint } from '../../../base/codec/expect.js'
import type { WireValue } from '../../../base/codec/wire-value.js'

/**
 * A server's place in the overlay (mesh/overlay). 'flat': the mesh is small, and the server links with all others.
 * 'core': it relays for others. 'edge': it links with two hubs, and relays nothing between them.
 */
export type Tier = (typeof TIERS)[number]
const TIERS = ['flat', 'core', 'edge'] as const

/**
 * What one end of a link asks of the other. A server that is asked to 'relay' joins the core. One that is asked to
 * 'feed' also sends the asker all new deltas, and its verdicts on the other servers.
 */
export type Ask = (typeof ASKS)[number]
const ASKS = ['nothing', 'relay', 'feed'] as const

/** What a server says of its place in the heartbeats on one link. */
export interface Stance {
  readonly tier: Tier
  readonly ask: Ask
  /** The server's journal takes no deltas, so it cannot pass any on. */
  readonly isStalled?: boolean
}

export const FLAT: Stance = { tier: 'flat', ask: 'nothing' }

/** This server's place, as the overlay has last chosen it. */
export interface Place {
  readonly tier: Tier
  /** The linked servers that it asks to relay. */
  readonly relays: ReadonlySet<string>
  /** The one of those that feeds it, if it is an edge. */
  readonly feeder: string | undefined
}

export const NO_TIERS: Place = { tier: 'flat', relays: new Set(), feeder: undefined }

export function stanceTowards({ feeder, relays, tier }: Place, server: string): Stance {
  return { tier, ask: server === feeder ? 'feed' : relays.has(server) ? 'relay' : 'nothing' }
}

export function stanceToValue({ ask, isStalled, tier }: Stance): WireValue {
  return [TIERS.indexOf(tier), ASKS.indexOf(ask), ...(isStalled ? [true] : [])]
}

/** @throws FrameError */
export function stanceFromValue(value: WireValue | undefined): Stance {
  const [tier, ask, isStalled] = expectTuple(value, 2, 'heartbeat.stance')
  return {
    tier: TIERS[expectUint(tier, 'heartbeat.tier', TIERS.length - 1)]!,
    ask: ASKS[expectUint(ask, 'heartbeat.ask', ASKS.length - 1)]!,
    isStalled: isStalled === true,
  }
}
