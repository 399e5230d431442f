import { SaveGroupEndedError } from '../../../src/base/model/errors.js'
import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { type Counts, dealersOf, GOODS, heldIn } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import { pauseOf } from '../attempt.js'
import { gameFailure } from '../travellers-inventory.js'
import { confirm, deal, type Party } from './moves.js'
import type { Town } from './town.js'

/** In a healed mesh, this is time enough for a group to be cut and stored. */
const CUT_MS = 1_000

/** What a faulty callback does between the giver's container and the receiver's. Each creates items. */
const BOTCHES = {
  throws(_: Counts, to: Counts, item: string): void {
    to[item] = (to[item] ?? 0) + 1
    throw gameFailure('the deal has failed halfway')
  },
  overdraws(from: Counts, to: Counts, item: string): void {
    to[item] = (to[item] ?? 0) + (from[item] ?? 0) + 1
    from[item] = -1
  },
}

/**
 * Callbacks throw halfway, or overdraw a player or a chest, sometimes just after a good deal. None may be stored, and the ended
 * sessions must have no live items left. One that throws before any change must end nobody (U18). Call it when all saves are closed.
 */
export function botchDeals(run: Run, town: Town, random: SeededRandom): Promise<void> {
  const host = town.hosts[0]!
  const game = town.games.get(host)!
  const fail = (message: string) => run.fail('U18', message, host)
  const load = async (id: string): Promise<Party> => {
    const { session, state } = await (town.chunks.includes(id) ? game.loadChunk(id) : game.logIn(id))
    return { id, session, state }
  }
  const tryDeal = (parties: readonly Party[], change: () => void) => {
    try {
      game.together(
        parties.map(({ session }) => session),
        change,
      )
    } catch {
      // A game that catches the error and plays on is the one that would double items.
    }
  }

  const botch = async (giverId: string, how: keyof typeof BOTCHES) => {
    const [giver, receiver] = [await load(giverId), await load(town.players[1]!)]
    const parties = [giver, receiver]
    if (random.chance(0.5) && giverId === town.players[0]) deal(run, game, receiver, [giver], random)
    tryDeal(parties, () => {
      throw gameFailure('the deal is refused')
    })
    if (parties.some(({ session }) => session.signal.aborted))
      fail('a callback that has changed nothing has ended a session')

    const item = random.pick(GOODS)
    const storedCounts = () =>
      parties.map(({ id }) => heldIn(dealersOf(run).rows.get(id)!.envelope.state, item))
    const before = storedCounts()
    const from = random.pick(Object.values(giver.state.boxes))
    tryDeal(parties, () => BOTCHES[how](from, receiver.state.boxes.bag!, item))
    await pauseOf(game.node, CUT_MS)
    run.checked('U18')
    if (String(storedCounts()) !== String(before)) fail(`a deal of ${giverId} that ${how} is stored`)
    for (const { id, session, state } of parties) {
      if (!(session.signal.reason instanceof SaveGroupEndedError))
        fail(`${id} plays on after a deal that ${how}`)
      if (heldIn(state, item) > 0) fail(`the ended session of ${id} still has ${item} to give away`)
    }
    for (const { id } of parties) await confirm(run, await load(id), 'close')
  }

  const play = async () => {
    await botch(town.players[0]!, 'throws')
    await botch(town.players[0]!, 'overdraws')
    await botch(town.chunks[0]!, 'overdraws')
  }
  return new Promise((resolve) => run.cluster.within(run.cluster.servers[host]!, () => resolve(play())))
}
