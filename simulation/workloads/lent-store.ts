import { parseSaveMark } from '../../src/saves/core/save-mark.js'
import type { SkippedSave } from '../../src/saves/remote/stranded-saves.js'
import type { Run } from '../run/run.js'
import { type ClaimingVisit, type Result, sumOf } from './claiming-visit.js'
import type { GameLane } from './game-lane.js'
import { type PlayerRow, type RevisionStore, replacedBy } from './revision-store.js'

const ASK_EVERY_MS = 300
/** Shorter than some logins take, since that guess must cost no item. */
const CLAIM_ABANDONED_MS = 1_500

export interface StoredTraveller {
  readonly store: RevisionStore
  readonly visits: readonly ClaimingVisit[]
}

interface Stranded {
  readonly scope: { readonly player: string }
  readonly checkpoint: string
  readonly expected?: readonly string[]
}

type Done = (reason?: SkippedSave['reason']) => void

/** One instance of a game that reconciles the saves which its node names, as the Java client does after `lendStore`. */
export class LentStore {
  private readonly instance: string
  private readonly firstSeenUs = new WeakMap<PlayerRow, number>()

  constructor(
    private readonly run: Run,
    private readonly lane: GameLane,
    private readonly travellers: ReadonlyMap<string, StoredTraveller>,
  ) {
    this.instance = lane.holder.instance
  }

  ask(skipped: readonly SkippedSave[] = []): void {
    const { lane, run } = this
    this.call<{ saves: Stranded[] }>(
      { op: 'saves.stranded', holder: lane.holder, skipped },
      ({ saves: [first] }) => {
        if (first)
          this.examine(first, (reason) => this.ask(reason && [{ checkpoint: first.checkpoint, reason }]))
        else run.cluster.after(ASK_EVERY_MS, () => this.ask())
      },
    )
  }

  private examine({ checkpoint, expected, scope }: Stranded, done: Done): void {
    const { firstSeenUs, lane, run } = this
    const { store, visits } = this.travellers.get(scope.player)!
    const isOwn = (mark: string) => parseSaveMark(mark)!.owner === lane.server.name
    store.read((row) => {
      if (!this.isRunning) return
      if (visits.some((visit) => visit.lane === lane && visit.phase !== 'ended')) return done('in-use')
      if (row.mark === undefined) return done('missing')
      const marks = [row.mark, ...row.carried, ...(row.replaced ?? [])]
      if (expected && !expected.some((each) => marks.some((mark) => mark.endsWith(each))))
        return done('unrelated')
      if (!row.isClaim && ![row.mark, ...row.carried].some(isOwn))
        return this.call({ op: 'saves.release', checkpoint }, () => done())
      if (!row.isClaim && !row.closed && !isOwn(row.mark)) return done('in-use')
      firstSeenUs.set(row, firstSeenUs.get(row) ?? run.nowUs)
      if (row.isClaim && run.nowUs - firstSeenUs.get(row)! < CLAIM_ABANDONED_MS * 1_000)
        return done('claimed')
      const claimed: PlayerRow = { ...row, holder: undefined, isClaim: true }
      store.write(claimed, row, (isStored) =>
        isStored ? this.openAndClose(scope, claimed, done) : done('claimed'),
      )
    })
  }

  private openAndClose(scope: Stranded['scope'], claimed: PlayerRow, done: Done): void {
    const { store } = this.travellers.get(scope.player)!
    const { held, isClaim: _isClaim, replaced: _replaced, ...stamp } = claimed
    const options = {
      claimed: true,
      ifStranded: true,
      timeoutMs: 1_000,
      ...(claimed.carried.length > 0 && { takeOverAfterMs: 60_000 }),
    }
    this.call<Result>({ op: 'saves.open', scope, ...stamp, ...options }, (result) => {
      const {
        carried = [],
        corrections,
        error,
        mark,
        number,
        pending,
        position = 0,
        reconciliations = [],
      } = result
      if (pending) return this.openAndClose(scope, claimed, done)
      if (error && store.row === claimed && !['SAVE_IN_USE', 'SAVE_OWNER_UNAVAILABLE'].includes(error.code))
        this.run.fail(
          'U2',
          `the save of ${scope.player} cannot be reconciled: ${error.message}`,
          this.lane.server.number,
        )
      if (error) return done('claimed')
      const settled = reconciliations.map(({ mark, outcome }) => ({ mark, outcome }))
      store.write(
        {
          held: held + sumOf(corrections),
          mark,
          position,
          number,
          carried,
          replaced: replacedBy(mark, claimed),
          closed: true,
        },
        claimed,
        (isStored) => {
          if (isStored)
            this.call({ op: 'saves.confirm', session: mark, position, closed: true, settled }, () => done())
          else done('claimed')
        },
      )
    })
  }

  private get isRunning(): boolean {
    return this.lane.holder.instance === this.instance && !this.run.over
  }

  private call<Answer>(operation: object, receive: (answer: Answer) => void): void {
    if (this.isRunning) this.lane.call(operation, receive)
  }
}
