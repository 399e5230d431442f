import type { Step, StepKind } from './history.js'
import type { Mesh } from './mesh.js'
import type { Server } from './server.js'

/** After so many turns without news, a driver has nothing left to do. */
const TURNS: Partial<Record<StepKind, number>> = { tick: 3, collect: 3, report: 1 }

/** Skips the periodic steps that would find nothing new, which are most of them. */
export class Repeats {
  /** The turns that each server's drivers have had since its last news. */
  private readonly turns = new Map<string | undefined, Map<StepKind, number>>()
  /** For each direction of a link, what the last 'tell' depended on. */
  private readonly told = new Map<string, string>()

  constructor(private readonly mesh: Mesh) {}

  isNeedless({ at = '', kind, to = '' }: Step): boolean {
    if (kind !== 'tell') return (this.turns.get(at)?.get(kind) ?? 0) === TURNS[kind]
    const from = this.mesh.running.get(at)
    const peer = from?.links.get(to)
    return !from || !peer || (peer.reads.size === 0 && this.told.get(at + to) === newsOf(from, peer))
  }

  taken({ at = '', kind, to = at }: Step): void {
    const { mesh, told, turns } = this
    if (kind === 'tell') told.set(at + to, newsOf(mesh.running.get(at)!, mesh.running.get(to)!))
    if (kind === 'link') for (const direction of [at + to, to + at]) told.delete(direction)
    if (kind in TURNS) {
      const counts = turns.get(at) ?? new Map<StepKind, number>()
      turns.set(at, counts.set(kind, (counts.get(kind) ?? 0) + 1))
    } else if (kind === 'send' || kind === 'tell' || kind === 'commit') turns.delete(to)
    else turns.clear()
  }
}

function newsOf({ journal, startup }: Server, peer: Server): string {
  return `${journal.records.length + journal.synced} ${startup.stage} ${peer.partition.replicas().length}`
}
