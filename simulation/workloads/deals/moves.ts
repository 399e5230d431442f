import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import type { GameServer, LoggedIn } from '../../../src/server/game-server.js'
import { unstoredDeal } from '../../checkers/deals-whole.js'
import { type Counts, DEPOT, type DealerState, dealersOf, EXCHANGE, GOODS, ORE } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { gameFailure } from '../travellers-inventory.js'
import { SESSION_REFUSALS } from '../visit.js'

/** The errors that a game with deals has to expect while faults are injected. */
export const DEAL_REFUSALS: ReadonlySet<string> = new Set([
  ...SESSION_REFUSALS,
  'SAVE_GROUP_ENDED',
  'SAVE_STATE_REFUSED',
  'TOGETHER_REFUSED',
])
const MOST_MOVED = 8
const TAKE_TIMEOUT_MS = 1_000
const UNSAVEABLE = {
  toJSON(): never {
    throw gameFailure('the pet cannot be serialised')
  },
}

/** A player or chunk that is loaded. */
export interface Party extends LoggedIn<DealerState> {
  readonly id: string
}

/** A player trades with other players, or clicks on the containers of a chunk. @throws TogetherRefusedError */
export function deal(
  run: Run,
  server: Pick<GameServer, 'together'>,
  player: Party,
  partners: readonly Party[],
  random: SeededRandom,
): void {
  const boxOf = ({ state }: Party) => random.pick(Object.values(state.boxes))
  const move = (from: Counts, to: Counts, item: string) => {
    const amount = Math.min(from[item] ?? 0, random.integer(1, MOST_MOVED))
    add(from, item, -amount)
    add(to, item, amount)
  }
  const sessions = [player, ...partners].map(({ session }) => session)
  server.together(sessions, () => {
    const number = ++dealersOf(run).dealsMade
    for (const partner of partners) {
      const { hopper } = partner.state.boxes
      if (hopper) move(player.state.boxes.bag!, hopper, ORE)
      move(boxOf(player), boxOf(partner), random.pick(GOODS))
      move(boxOf(partner), boxOf(player), random.pick(GOODS))
      add(player.state.deals, partner.id, number)
      add(partner.state.deals, player.id, number)
    }
  })
}

export function setSaveable(state: DealerState, isSaveable: boolean): void {
  Object.assign(state, { pet: isSaveable ? null : UNSAVEABLE })
}

export function isSaveable(state: DealerState): boolean {
  return !('pet' in state) || state.pet === null
}

/** A cheat banks all goods, and friends on this server reach for them at once. Dispensers and other servers do so anyway. */
export async function passToFriends(
  cheat: Party,
  friends: readonly Party[],
  random: SeededRandom,
): Promise<void> {
  const [storage, other] = random.shuffle([DEPOT, EXCHANGE]) as [string, string]
  cheat.session.storage(storage, { by: 'hand' }).insertAll()
  // The bag also has ore, which only hoppers may bank.
  for (const item of GOODS)
    cheat.session.storage(storage, { by: 'bag' }).insert(item, Number.POSITIVE_INFINITY)
  const grab = ({ session, state }: Party) => {
    const handle = session.storage(storage, { by: random.pick(Object.keys(state.boxes)) })
    const [item, limit] = [random.pick(GOODS), { timeoutMs: TAKE_TIMEOUT_MS }]
    return random.chance(0.5)
      ? handle.take(item, Number.POSITIVE_INFINITY, limit)
      : handle.trade([{ item, insert: random.integer(1, MOST_MOVED), from: storage, storage: other }], limit)
  }
  await Promise.all(friends.map(grab))
}

/** Players do not wait for their deals to be stored, so a crash may leave debts unless insertions are withheld. */
export async function bank({ session, state }: Party, random: SeededRandom): Promise<void> {
  const storage = session.storage(random.pick([DEPOT, EXCHANGE]), {
    by: random.pick(Object.keys(state.boxes)),
  })
  const [item, amount] = [random.pick(GOODS), random.integer(1, MOST_MOVED)]
  if (random.chance(0.5)) storage.insert(item, amount)
  else await storage.take(item, amount, { timeoutMs: TAKE_TIMEOUT_MS })
}

/** A save or a logout that succeeds has stored all earlier deals of its session. */
export async function confirm(
  run: Run,
  { id, session, state }: Party,
  call: 'save' | 'close',
): Promise<void> {
  const deals = { ...state.deals }
  if (call === 'close' && unstoredDeal(run, id, deals)) run.coverage.count('deals', 'logout while tied')
  await session[call]()
  const unstored = unstoredDeal(run, id, deals)
  if (unstored) run.fail('U13', `${call}() has resolved, but ${unstored}`, undefined)
}

function add(counts: Counts, key: string, amount: number): void {
  counts[key] = (counts[key] ?? 0) + amount
  if (counts[key] === 0) delete counts[key]
}
