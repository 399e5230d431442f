/**
 * Which sessions have to be stored together, and in which order.
 *
 * Items that pass by hand change two saves and no storage, so no undo log knows of them. Their sessions are therefore *tied*.
 * Tied sessions form a *group* until their snapshots are taken in one turn. That is a consistent *cut*, which one all-or-nothing
 * swap stores. Both sides of a deal are then stored or neither is (invariant U13), provided that these rules hold:
 *
 * 1. Groups that share a session merge. A cut never changes, so a deal during its flight begins the next group.
 * 2. A tied session stores nothing by itself, and its cuts reach the store in the order in which they were taken.
 * 3. If one session ends without its cut, all that are connected with it end too, since their states have its half of a deal.
 *
 * A group waits only for the cuts that were under way when it began. If it also waited for those of each newcomer, a crowd
 * could keep it from ever being stored.
 */

/** The most unstored cuts of one session. Each uses one of the few marks (checkpoints) that the undo log keeps for that session. */
const MAX_CUTS_OF_MEMBER = 2

/** A group or a cut. */
export interface Tie<Member> {
  readonly members: ReadonlySet<Member>
  /** The monotonic time of the tie's first deal. */
  readonly sinceMs: number
  /** How many cuts had been taken before that deal. */
  readonly cutsBefore: number
  /** Cuts are numbered from 1 on, and a group has no number. */
  readonly number: number | undefined
}

export class Ties<Member> {
  /** The groups that await their cut. A group is removed when it is cut or merged, or its members end. */
  readonly groups = new Set<Tie<Member>>()
  /** The cuts of each tied member, oldest first, and then its group. A member is removed with its last tie. */
  private readonly byMember = new Map<Member, readonly Tie<Member>[]>()
  private cutsTaken = 0

  get isEmpty(): boolean {
    return this.byMember.size === 0
  }

  of(member: Member): readonly Tie<Member>[] {
    return this.byMember.get(member) ?? []
  }

  groupOf(member: Member): Tie<Member> | undefined {
    return this.of(member).find(({ number }) => number === undefined)
  }

  /** The members of the group that `tie` would make. */
  joined(named: readonly Member[]): Set<Member> {
    return new Set([...membersOf(this.groupsOf(named)), ...named])
  }

  tie(named: readonly Member[], nowMs: number): void {
    const deal = { members: new Set(named), sinceMs: nowMs, cutsBefore: this.cutsTaken, number: undefined }
    this.merge([...this.groupsOf(named), deal])
  }

  mayCut(group: Tie<Member>): boolean {
    return [...group.members].every((member) => {
      const cuts = this.of(member).slice(0, -1)
      return cuts.length < MAX_CUTS_OF_MEMBER && cuts.every(({ number }) => number! > group.cutsBefore)
    })
  }

  cut(group: Tie<Member>): Tie<Member> {
    const cut = { ...group, number: ++this.cutsTaken }
    this.remove(group)
    this.add(cut)
    return cut
  }

  maySend(cut: Tie<Member>): boolean {
    return [...cut.members].every((member) => this.of(member)[0] === cut)
  }

  /** Returns the tie together with all ties that cannot be stored before it. */
  withDependents(tie: Tie<Member>): Tie<Member>[] {
    return this.reach([tie], (all, reached) => all.slice(all.indexOf(reached) + 1))
  }

  /** Returns the ties that can no longer be stored if the member ends. */
  connectedWith(member: Member): Tie<Member>[] {
    return this.reach(this.of(member), (all) => all)
  }

  /** Makes one group of the ties. None of them may have been sent to a store, and no other tie may follow them. */
  merge(ties: readonly Tie<Member>[]): void {
    for (const tie of ties) this.remove(tie)
    this.add({
      members: membersOf(ties),
      sinceMs: Math.min(...ties.map(({ sinceMs }) => sinceMs)),
      cutsBefore: Math.min(...ties.map(({ cutsBefore }) => cutsBefore)),
      number: undefined,
    })
  }

  remove(tie: Tie<Member>): void {
    this.groups.delete(tie)
    for (const member of tie.members) {
      const others = this.of(member).filter((other) => other !== tie)
      if (others.length > 0) this.byMember.set(member, others)
      else this.byMember.delete(member)
    }
  }

  private add(tie: Tie<Member>): void {
    if (tie.number === undefined) this.groups.add(tie)
    for (const member of tie.members) this.byMember.set(member, [...this.of(member), tie])
  }

  private groupsOf(members: readonly Member[]): Tie<Member>[] {
    return [...new Set(members.flatMap((member) => this.groupOf(member) ?? []))]
  }

  /**
   * Searches the ties that are connected through common members. `follow` gets all ties of a member and the one through
   * which the search has reached it, and returns those with which to continue.
   */
  private reach(
    first: readonly Tie<Member>[],
    follow: (all: readonly Tie<Member>[], reached: Tie<Member>) => readonly Tie<Member>[],
  ): Tie<Member>[] {
    const reached = new Set(first)
    for (const tie of reached)
      for (const member of tie.members) for (const next of follow(this.of(member), tie)) reached.add(next)
    return [...reached]
  }
}

export function membersOf<Member>(ties: readonly Tie<Member>[]): Set<Member> {
  return new Set(ties.flatMap(({ members }) => [...members]))
}
