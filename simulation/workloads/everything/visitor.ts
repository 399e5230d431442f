import type { NameIn } from '../../coverage/expected.js'
import { DEPOT, EXCHANGE, GOODS } from '../../run/dealers.js'
import type { Run } from '../../run/run.js'
import type { Host, Operator } from '../ageing/operator.js'
import { stepsIn } from '../deals/heist.js'
import type { Town } from '../deals/town.js'

/** Nobody else uses this player or storage, or counts this item. */
const [VISITOR, LOCKER, DIAMOND] = ['visitor', 'locker', 'sim:diamond']
const DIAMONDS = 64
/** The lease of a transfer's lost owner ends within this time, and the conveyor then moves all that the town has. */
const CONVEYED_WITHIN_MS = 45_000

/** A player who banks diamonds on one server, and comes for them on another. */
export class Visitor {
  private readonly on: ReturnType<typeof stepsIn>

  constructor(
    private readonly run: Run,
    town: Town,
    private readonly operator: Operator,
  ) {
    this.on = stepsIn(run, town)
  }

  bank(server: Host): Promise<void> {
    return this.on(server.number, async (game) => {
      const { session, state } = await game.logIn(VISITOR)
      state.boxes.bag![DIAMOND] = DIAMONDS
      session.storage(LOCKER, { by: 'bag' }).insert(DIAMOND, DIAMONDS)
      await session.close()
    })
  }

  /**
   * Call it while nobody else plays. The visitor puts her goods into the depot, and the conveyor must move all that lies there (T3). She then
   * takes her diamonds and all goods of the exchange, each in one call that must not come short.
   */
  takeAll(server: Host, invariant: NameIn<'check'>, when: string): Promise<void> {
    const { run } = this
    return this.on(server.number, async (game) => {
      const { session } = await game.logIn(VISITOR)
      const open = (storage: string) => session.storage(storage, { by: 'bag' })
      const take = async (storage: string, item: string, wanted: number) => {
        const { amount, shortfall } = await open(storage).take(item, wanted)
        run.checked(invariant)
        if (Number(amount) !== wanted)
          run.fail(
            invariant,
            `${when}, a take gets ${amount} of ${wanted} ${item} in ${storage}: ${shortfall?.message}`,
            server.number,
          )
      }
      await take(LOCKER, DIAMOND, DIAMONDS)
      for (const item of GOODS) open(DEPOT).insert(item, Number.POSITIVE_INFINITY)
      await session.save()
      await this.untilConveyed(server)
      for (const item of GOODS) await take(EXCHANGE, item, Number(game.node.storage(EXCHANGE).visible(item)))
      await session.close()
    })
  }

  private untilConveyed({ node }: Host): Promise<void> {
    const depot = node!.storage(DEPOT)
    const whatIsLeft = () => {
      const item = GOODS.find((each) => depot.visible(each) > 0n)
      return item && `the conveyor has left ${depot.visible(item)} ${item} in the depot`
    }
    return this.operator.until('T3', whatIsLeft, CONVEYED_WITHIN_MS)
  }
}
