import { serverOfReplica } from '../../src/base/model/identity.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { NAMES, OCCASIONAL, type Step, type StepKind, VOTERS } from './history.js'
import type { Mesh } from './mesh.js'
import { background } from './play.js'

/** Most faults strike this server, so that they meet. */
const VICTIM = 'a'
/** A retirement that nothing holds up needs fewer rounds. */
const MAX_ROUNDS = 10

/** Describes background steps that are held up. A field that is left out matches any step. */
interface Stall extends Partial<Pick<Step, 'at' | 'kind' | 'to'>> {
  readonly writer?: string
}

/** Continues a history with a few events. Each has its own mix of them, and stalls some steps for long, which a uniform choice would hardly ever do. */
export class RandomSteps {
  private readonly stalls: Stall[] = []

  private readonly events: (() => Iterable<Step>)[] = [
    () => this.partlySent({ kind: 'deposit', at: this.victim(), amount: this.amount() }),
    () => this.partlySent({ kind: 'withdraw', at: this.rich(), amount: this.amount() }),
    () => this.partlySent({ kind: 'overdraw', at: this.victim(), amount: 1 }),
    () => this.partlySent({ kind: 'grant', at: this.rich(), to: this.victim(), amount: this.amount() }),
    () => this.inTurn(this.victim(), this.random.pick(['number', 'close'] as const)),
    () => this.inTurn(this.victim(), 'age'),
    () => this.inTurn(this.victim(), 'wait', 'tick'),
    () => this.links(this.victim()),
    () => this.links(this.any()),
    () => this.hear(this.any(), this.victim()),
    () => [{ kind: 'cut', at: this.any(), to: this.any() }],
    () => this.inTurn(this.victim(), 'isolate'),
    () => this.comesBack(this.random.pick(['crash', 'kill'] as const), this.victim()),
    () => (this.mesh.running.has(VICTIM) ? this.lose(this.victim()) : this.comesBack('start', VICTIM)),
    () => (this.mesh.running.has(VICTIM) ? this.lose(VICTIM) : this.comesBack('start', VICTIM)),
    () => this.replace(VICTIM),
    () => this.replace(VICTIM),
    () => this.backUpOrRestore(),
    () => this.forget(this.rich()),
    () => this.outlive('d', VICTIM),
    () => this.overtake(VICTIM),
    () => NAMES.map((name) => this.retire(name)),
    () => this.comesBack('start', 'd'),
    () => this.joinUnseen('d', this.victim()),
    () =>
      this.mesh.running.has(OCCASIONAL)
        ? this.inTurn(OCCASIONAL, 'stop')
        : this.comesBack('start', OCCASIONAL),
    () => this.stopOrReturn(),
    () => this.loadUnheard(VICTIM),
    () => this.returnAside(this.random.pick(['b', 'd']), VICTIM),
  ]

  constructor(
    private readonly mesh: Mesh,
    private readonly random: SeededRandom,
    losesLog = false,
  ) {
    if (losesLog)
      this.events.push(
        () => this.comesBack('recover', this.any()),
        () => this.forgetRetirement(VICTIM),
      )
  }

  *[Symbol.iterator](): Iterator<Step> {
    // On a busy server, each turn's writes are a generation of their own.
    const isBusy = this.random.chance(0.5)
    for (const step of this.draw()) {
      yield step
      if (isBusy && step.kind === 'tick') yield { kind: 'close', at: step.at }
    }
  }

  private *draw(): Iterable<Step> {
    const { events, mesh, random, stalls } = this
    const mix = Array.from({ length: random.integer(3, events.length) }, () => random.pick(events))
    const pace = random.integer(1, 4)
    if (random.chance(0.75)) stalls.push({ kind: 'collect' })
    for (let left = random.integer(0, 3); left > 0; left--) stalls.push(this.stall())
    // A write that is still on its way is often what makes a situation rare.
    for (const [at, { journal }] of mesh.running)
      if (!journal.isIdle && random.chance(0.5)) stalls.push({ kind: 'commit', at })
    for (let left = random.integer(2, 9); left > 0; left--) {
      if (random.chance(0.1)) stalls.push(this.stall())
      if (random.chance(0.1)) stalls.splice(random.integer(0, stalls.length), 1)
      yield* random.pick(mix)()
      for (let rounds = random.chance(0.5) ? random.integer(0, pace) : 0; rounds > 0; rounds--)
        for (const step of background(mesh, true))
          if (random.chance(0.85) && !stalls.some((stall) => holdsUp(stall, step))) yield step
    }
  }

  private stall(): Stall {
    return this.random.pick<Stall>([
      { kind: this.random.pick(['apply', 'commit', 'tick', 'report'] as const), at: this.victim() },
      { kind: 'send', at: this.any(), to: this.any() },
      { writer: this.any(), to: this.victim() },
      { writer: this.victim() },
    ])
  }

  private lastMove(at: string): Step[] {
    const move = this.random.pick<Step>([
      { kind: 'withdraw', at, amount: this.amount() },
      { kind: 'grant', at, to: this.any(), amount: 1 },
    ])
    return [move, ...this.sendOn(at)]
  }

  /** A server returns from a backup that lacks its last move, and meets only some of its peers in time. */
  private forget(at: string): Step[] {
    return [
      ...this.inTurn(at, 'backup'),
      ...this.lastMove(at),
      ...this.comesBack('rewind', at),
      ...this.inTurn(at, 'wait'),
    ]
  }

  /** A stranger outlives the only member that it has met, and turns up at some point of that member's retirement. */
  private *outlive(at: string, lost: string): Iterable<Step> {
    yield* [...this.joinUnseen(at, lost), ...this.inTurn(lost, 'wipe')]
    const { mesh, random } = this
    const others = VOTERS.filter((name) => name !== lost)
    yield { ...this.retire(lost), at: random.pick(others) }
    const phase = random.pick(['taken', 'over'])
    const isReached = () => mesh.withDisks.some(({ records }) => records.get(lost)?.phase === phase)
    for (let left = MAX_ROUNDS; left > 0 && !isReached(); left--) yield { kind: 'round' }
    const [portion] = mesh.withDisks.flatMap(({ records }) => records.open.get(lost)?.portions ?? [])
    const heir = portion?.successor ?? this.any()
    if (phase === 'taken') {
      yield* this.inTurn(heir, 'wipe', 'start')
      for (const to of others) yield { kind: 'link', at: heir, to }
      yield* this.inTurn(heir, 'apply')
    } else if (random.chance(0.3)) yield* this.comesBack('crash', heir)
    yield* this.links(at)
    for (const to of others) yield* this.sendOn(at, to)
    yield* this.inTurn(at, 'wait', 'apply')
    for (const [peer] of this.mesh.running.get(at)?.links ?? []) yield* this.maybe(this.hear(peer, at))
    yield* [...this.maybe([{ kind: 'deposit', at, amount: 1 }]), ...this.inTurn(at, 'tick', 'commit')]
  }

  private stopOrReturn(): Step[] {
    const stopped = [...this.mesh.stopped.keys()]
    return stopped.length > 0 && this.random.chance(0.6)
      ? this.comesBack('start', this.random.pick(stopped))
      : this.inTurn(this.any(), 'apply', 'stop')
  }

  /** A server returns from a stop, perhaps without its disk, and deals only with one that the majority then retires. */
  private *returnAside(at: string, lost: string): Iterable<Step> {
    const { mesh, random } = this
    if (!mesh.running.has(at)) yield* [...this.inTurn(at, 'start'), { kind: 'calm' } as const]
    yield* [
      { kind: 'deposit', at: lost, amount: 2 },
      { kind: 'round' },
      ...this.inTurn(at, 'backup'),
    ] as const
    yield* [...this.inTurn(at, 'apply', 'stop'), ...this.maybe([{ kind: 'round' }])]
    yield* this.inTurn(lost, 'isolate')
    yield* this.inTurn(
      at,
      ...random.pick<StepKind[]>([['start'], ['start'], ['restore'], ['start', 'wipe', 'start']]),
    )
    yield* [{ kind: 'link', at, to: lost } as const, ...this.inTurn(at, 'wait'), ...this.sendOn(at, lost)]
    yield* [{ kind: 'grant', at: lost, to: at, amount: 1 } as const, ...this.sendOn(lost, at)]
    yield* [...this.maybe([{ kind: 'withdraw', at, amount: 1 }]), ...this.maybe(this.lastMove(lost))]
    yield* this.inTurn(lost, 'wipe')
    yield { ...this.retire(lost), at: 'c' }
    for (let left = random.integer(0, MAX_ROUNDS); left > 0; left--) yield { kind: 'round' }
  }

  /** A server is replaced while its retirement is still on its way. */
  private *overtake(at: string): Iterable<Step> {
    yield* [...this.maybe(this.joinUnseen('d', at)), ...this.inTurn(at, 'wipe')]
    const proposal: Step = { ...this.retire(at), kind: 'propose' }
    yield* [proposal, ...this.inTurn(at, 'start'), ...VOTERS.map((to) => ({ kind: 'link', at, to }) as const)]
    const stalls: Stall[] = [{ kind: 'apply', at: proposal.at }]
    for (let left = 2; left > 0; left--) yield* this.roundDespite([...stalls, { kind: 'tick', at }])
    yield* this.maybe([{ kind: 'deposit', at, amount: 1 }, ...this.inTurn(at, 'close')])
    yield* this.inTurn(at, 'tick')
    yield* this.maybe([{ kind: 'link', at, to: 'd' }, ...this.sendOn('d', at), ...this.inTurn(at, 'tick')])
    const stall = this.random.pick<Stall>([this.stall(), { kind: 'commit', at }])
    for (let left = this.random.integer(0, 6); left > 0; left--) yield* this.roundDespite([stall])
  }

  /** The group is recovered on a server that has missed a part of a retirement, or all of it with a restore. */
  private *forgetRetirement(lost: string): Iterable<Step> {
    const { random } = this
    const [at, other] = random.shuffle(['b', 'c']) as [string, string]
    yield* [{ kind: 'calm' } as const, ...this.inTurn(at, 'backup'), ...this.inTurn(lost, 'wipe')]
    yield { ...this.retire(lost), at: other }
    const stalls = [this.stall(), random.pick<Stall>([{ kind: 'tick' }, { kind: 'apply', at }])]
    for (let left = random.integer(1, MAX_ROUNDS); left > 0; left--) yield* this.roundDespite(stalls)
    yield* [...this.inTurn(at, random.pick(['isolate', 'restore'] as const)), ...this.inTurn(lost, 'start')]
    yield* [
      { kind: 'link', at, to: lost } as const,
      ...this.inTurn(at, 'wait'),
      ...this.comesBack('recover', at),
    ]
    yield* this.links(lost)
    const lagging = (['apply', 'tick'] as const).map((kind) => ({ kind, at: other }))
    for (let left = random.integer(0, 4); left > 0; left--) yield* this.roundDespite(lagging)
    yield* this.maybe(this.inTurn(other, 'tick', 'commit', 'tick', 'commit'))
  }

  private *roundDespite(stalls: readonly Stall[]): Iterable<Step> {
    for (const step of background(this.mesh, true))
      if (!stalls.some((stall) => holdsUp(stall, step))) yield step
  }

  private lose(at: string): Step[] {
    return [
      ...this.maybe(this.lastMove(at)),
      { kind: 'wipe', at },
      ...this.maybe([this.retire(at)]),
      ...this.maybe(this.comesBack('start', at)),
    ]
  }

  /** A server returns on a new disk, greets some members, loads a part, and gets its chance to claim. */
  private *replace(at: string): Iterable<Step> {
    const { mesh, random } = this
    if (mesh.running.has(at)) yield* this.lose(at)
    for (let left = random.pick([0, 0, 2, 3, 6]); left > 0; left--) yield { kind: 'round' }
    const entrance: Step = { kind: 'link', at, to: this.any() }
    yield* [...this.inTurn(at, 'start'), entrance, ...this.maybe(this.links(at))]
    const loaded = random.pick([0.3, 0.7, 1])
    const isHeard = random.chance(0.85)
    for (const [peer, { partition }] of mesh.running.get(at)!.links) {
      if (isHeard) yield* [...this.sendOn(at, peer), ...this.inTurn(peer, 'commit')]
      for (const { replica } of partition.replicas())
        if (random.chance(serverOfReplica(replica) === at ? 0.85 : loaded))
          yield { kind: 'send', at: peer, to: at, replica }
      yield { kind: 'tell', at: peer, to: at }
    }
    yield* this.maybe(this.inTurn(at, random.pick(['isolate', 'isolate', 'kill'] as const)))
    yield* this.inTurn(at, 'wait', 'tick')
    yield* this.maybe(this.inTurn(at, 'age', 'tick', 'commit', 'commit', 'tick', 'commit'))
  }

  /** A replacement loads and is cut off before any of its writes has left, and the others retire its predecessor. */
  private *loadUnheard(at: string): Iterable<Step> {
    const { mesh, random } = this
    const others = VOTERS.filter((name) => name !== at)
    yield* [
      { kind: 'deposit', at, amount: 2 },
      { kind: 'round' },
      ...this.inTurn(at, 'wipe', 'start'),
    ] as const
    for (const to of others) yield { kind: 'link', at, to }
    for (const peer of others)
      for (const { replica } of mesh.running.get(peer)?.partition.replicas() ?? [])
        yield { kind: 'send', at: peer, to: at, replica }
    yield* this.inTurn(at, 'wait', 'isolate', 'tick')
    yield* this.maybe(this.inTurn(random.pick(others), 'crash'))
    yield* [
      { kind: 'link', at: others[0]!, to: others[1]! } as const,
      { ...this.retire(at), at: random.pick(others) },
    ]
    for (let left = random.integer(0, MAX_ROUNDS); left > 0; left--) yield { kind: 'round' }
  }

  /** A server joins through one member and deals with it, before any other hears of it. */
  private joinUnseen(at: string, to: string): Step[] {
    const deals: Step[][] = [
      [
        { kind: 'deposit', at, amount: 1 },
        { kind: 'grant', at, to, amount: 1 },
      ],
      [{ kind: 'grant', at: to, to: at, amount: 1 }],
      [{ kind: 'withdraw', at: to, amount: 1 }],
    ]
    const deal = deals.flatMap((steps) => this.maybe(steps))
    const parting: Step = this.random.chance(0.7) ? { kind: 'cut', at, to } : { kind: 'wipe', at }
    const load: Step[] = [
      { kind: 'commit', at: to },
      { kind: 'send', at: to, to: at },
    ]
    return [{ kind: 'start', at }, { kind: 'link', at, to }, ...load, ...deal, ...load, parting]
  }

  private retire(name: string): Step {
    const at = this.any()
    const replica = this.mesh.running.get(at)!.view.lastReplicaOf(name)
    return { kind: this.random.chance(0.8) ? 'retire' : 'propose', at, replica }
  }

  private backUpOrRestore(): Step[] {
    const names = [...this.mesh.backups.keys()]
    return names.length > 0 && this.random.chance(0.7)
      ? this.comesBack(this.random.pick(['restore', 'rewind'] as const), this.random.pick(names))
      : this.inTurn(this.any(), 'backup')
  }

  private hear(at: string, to: string): Step[] {
    const { replica } = this.random.pick(this.mesh.running.get(at)!.partition.replicas())
    return [
      { kind: 'send', at, to, replica: this.random.chance(0.5) ? replica : undefined },
      { kind: 'tell', at, to },
    ]
  }

  private comesBack(kind: StepKind, at: string): Step[] {
    return [{ kind, at }, ...this.links(at)]
  }

  private links(at: string): Step[] {
    return NAMES.filter(() => this.random.chance(0.65)).map((to) => ({ kind: 'link', at, to }))
  }

  private partlySent(move: Step): Step[] {
    return [move, ...this.maybe(this.sendOn(move.at!))]
  }

  private sendOn(at: string, to = this.any()): Step[] {
    return [
      { kind: 'commit', at },
      { kind: 'send', at, to },
    ]
  }

  private inTurn(at: string, ...kinds: StepKind[]): Step[] {
    return kinds.map((kind) => ({ kind, at }))
  }

  private maybe(steps: Step[]): Step[] {
    return this.random.chance(0.5) ? steps : []
  }

  private any(): string {
    return this.random.pick([...this.mesh.running.keys()])
  }

  private victim(): string {
    return this.random.chance(0.6) ? VICTIM : this.any()
  }

  private rich(): string {
    const rich = [...this.mesh.running.values()].filter(({ spendable }) => spendable > 0)
    return rich.length > 0 ? this.random.pick(rich).name : VICTIM
  }

  private amount(): number {
    return this.random.integer(1, 2)
  }
}

function holdsUp({ at, kind, to, writer }: Stall, step: Step): boolean {
  if (writer && (!step.replica || serverOfReplica(step.replica) !== writer)) return false
  return (!kind || kind === step.kind) && (!at || at === step.at) && (!to || to === step.to)
}
