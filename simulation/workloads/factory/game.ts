import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { pauseOf } from '../attempt.js'
import { Line, type LineQuality } from '../deals/line.js'
import { blocksOf } from './blocks.js'
import { TICK_MS, TICKS_A_SECOND } from './plan.js'
import { Sessions } from './sessions.js'
import type { Shift } from './shift.js'
import { UnsavedBlocks } from './unsaved-blocks.js'

/** The game in one process. It plays on until the process ends, also while the mesh heals. */
export class Game {
  private readonly unsaved: UnsavedBlocks
  /** A server without a world has none. */
  private readonly sessions: Sessions | undefined

  constructor(
    private readonly shift: Shift,
    private readonly quality: LineQuality,
    private readonly random: SeededRandom,
  ) {
    const { node, run, server, works } = shift
    const blocks = blocksOf(works.plan).filter((block) => block.server === server.number)
    const saved = blocks.filter(({ way }) => way === 'chunk')
    this.unsaved = new UnsavedBlocks(
      shift,
      blocks.filter(({ way }) => way !== 'chunk'),
    )
    if (run.options.worlds[server.number]!.length === 0) return
    const line = new Line(run, server, node, quality, random.fork('line'))
    this.sessions = new Sessions(shift, saved, line, random.fork('sessions'))
  }

  get isOpen(): boolean {
    return !this.shift.isOver && this.sessions?.areOpen !== false
  }

  get isAtRest(): boolean {
    return this.shift.hasConfirmedAll && this.unsaved.isAtRest && this.sessions?.isAtRest !== false
  }

  async play(): Promise<void> {
    const { quality, random, sessions, shift, unsaved } = this
    await pauseOf(shift.node, random.uniform() * TICK_MS)
    for (; !shift.isOver && !(shift.works.isClosing && this.isAtRest); shift.ticks++) {
      if (shift.works.isClosing) {
        unsaved.close()
        sessions?.close()
      } else {
        unsaved.tick()
        sessions?.tick(shift.run.nowUs < quality.faultyUntilUs)
      }
      if (shift.ticks % TICKS_A_SECOND === 0) shift.confirmMoves()
      await pauseOf(shift.node, TICK_MS)
    }
  }
}
