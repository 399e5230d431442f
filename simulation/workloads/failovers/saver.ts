import type { MeshNode } from '../../../src/node/mesh-node.js'
import { claimOf } from '../../../src/save-stores/save-stores.js'
import { openingsOfSave, takeOverFactsOf, unwrapState } from '../../../src/saves/core/save-envelope.js'
import { isAcceptedBy, parseSaveMark } from '../../../src/saves/core/save-mark.js'
import { numberOfOpenings } from '../../../src/saves/core/save-number.js'
import type { StoredSave } from '../../../src/saves/save-options.js'
import type { SaveParts } from '../../../src/saves/save-parts.js'
import type { SaveSession } from '../../../src/saves/session/save-session.js'
import type { Run } from '../../run/run.js'
import type { Line } from '../deals/line.js'
import { IDENTITY, storeOfSlot } from '../logins/database.js'
import type { AsynchronousDatabase } from './database.js'

export const COIN = 'sim:saved_coin'
const STARTING_COINS = 100

/** `named` sums what the corrections of this save have left to an operator, and is stored with them. */
interface Purse {
  coins: number
  named: number
}

/** One session, which the database knows as a writer. */
interface Stay extends Purse {
  isCorrected: boolean
}

/** A player with a storage of their own, so that a save which a known limit has spoilt does not spoil the count of the others. */
export class Saver {
  readonly storage: string
  /** False once a save was accepted, or was loaded by a server that could not know it to be outdated. */
  isCounted = true
  /** The mark of a refused save, which the next login accepts. */
  accepted: string | undefined
  private readonly key: string
  /** By server, the latest session that has got its state. */
  private readonly stays = new Map<number | undefined, Stay>()

  constructor(
    private readonly run: Run,
    readonly name: string,
    private readonly database: AsynchronousDatabase,
    private readonly takeOverAfterMs?: number,
  ) {
    this.storage = `savings:${name}`
    this.key = `player:${name}`
    run.probes.on('outdatedSaveCorrected', ({ left, scope }, server) => {
      if (scope !== this.key) return
      const stay = this.stays.get(server)!
      stay.named += Number(left)
      stay.isCorrected = true
      run.coverage.count('failovers', left === 0n ? 'corrected' : 'moves named')
    })
  }

  /** Whether the stored save needs no server any more. */
  get hasLeft(): boolean {
    const stored = this.database.peek(this.name)
    const { carried } = takeOverFactsOf(stored?.state, this.key)
    return parseSaveMark(stored?.mark)?.isClean === true && carried.length === 0
  }

  /** Says what is wrong with the stored save and the storage, as this server sees it. */
  miscount(node: MeshNode): string | undefined {
    const { debts, state } = unwrapState(this.database.peek(this.name)?.state, this.key)
    const { coins, named } = state as Purse
    const saved = debts.reduce((sum, { amount }) => sum + Number(amount), coins)
    const banked = Number(node.storage(this.storage).visible(COIN))
    if (saved + banked === STARTING_COINS + named) return undefined
    return `${this.name} has ${saved} coins and ${banked} in the bank, with ${named} named, of ${STARTING_COINS}`
  }

  /** @throws as `Saves.open` */
  logIn(node: MeshNode, line: Line, database = this.database): Promise<SaveSession> {
    const stay: Stay = { coins: 0, named: 0, isCorrected: false }
    const { accepted } = this
    const knowsAsOutdated = knowledgeOf(node, this.key)
    const swap = (expected: string | null, save: StoredSave<unknown>) => {
      const before = database.peek(this.name)
      const outcome = database.swap(this.name, expected, save, stay)
      if (outcome === 'over-lost' && !stay.isCorrected) {
        if (knowsAsOutdated(before!) && !isAcceptedBy(accepted, parseSaveMark(before!.mark)!))
          this.run.fail('U23', `a server loads a save of ${this.name} that it knew as outdated`, undefined)
        this.isCounted = false
      }
      return outcome !== 'refused'
    }
    const store = storeOfSlot(line.environment, IDENTITY, this.name, {
      read: () => send(line, () => database.read(this.name)),
      swap: (expected, { json, mark }) => send(line, () => swap(expected, { state: JSON.parse(json), mark })),
      claim: ({ expected, mark }) =>
        send(line, () => {
          const state = database.read(this.name)?.state
          return swap(expected, { state, mark }) ? JSON.stringify(state) : undefined
        }),
    })
    const change = (coins: number) => {
      stay.coins += coins
      return Math.abs(coins)
    }
    return node.saves.open<Purse>(
      { player: this.name },
      {
        ...store,
        claim: claimOf(store),
        inventory: {
          contents: () => [{ item: COIN, amount: stay.coins }],
          insert: (_item, most) => change(most),
          extract: (_item, most) => change(-Math.min(most, stay.coins)),
        },
        snapshot: () => ({ coins: stay.coins, named: stay.named }),
        apply: (purse = { coins: STARTING_COINS, named: 0 }) => {
          Object.assign(stay, purse)
          this.stays.set(line.server.number, stay)
        },
        accept: accepted,
        takeOverAfterMs: this.takeOverAfterMs,
        timeoutMs: 5_000,
        callbackTimeoutMs: 1_000,
      },
    )
  }
}

/** Returns the test whether the node has by now heard of a later session than a save's, or of the stored logout of an open one. */
function knowledgeOf(node: MeshNode, scope: string): (save: StoredSave<unknown>) => boolean {
  const { numbers } = (node.saves.status as unknown as { parts: SaveParts }).parts
  const [sessions, logouts] = [numbers.of(scope), numbers.storedLogouts(scope)]
  return ({ mark: text, state }) => {
    const mark = parseSaveMark(text)!
    const own = numberOfOpenings(openingsOfSave({ mark, state }))!
    const ended = logouts.filter((logout) => !mark.isClean && logout.mark.owner === mark.owner)
    return (
      sessions.some(({ line, number }) => line === own.line && number > own.number) ||
      ended.some(({ line, number }) => line === own.line && number === own.number)
    )
  }
}

/** Hands an error of the statement to its sender. */
async function send<Answer>(line: Line, statement: () => Answer): Promise<Answer> {
  const outcome = await line.send(() => {
    try {
      return { answer: statement() }
    } catch (error) {
      return { error }
    }
  })
  if ('error' in outcome) throw outcome.error
  return outcome.answer
}
