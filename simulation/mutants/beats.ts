import { Beat } from '../../src/durable/commit/beat.js'
import { Acknowledger } from '../../src/mesh/gossip/core/acknowledger.js'
import { NO_FAULTS } from '../faults/draw-faults.js'
import type { RunOptions } from '../run/options.js'
import { slowDisks } from './conditions.js'
import type { Mutant } from './mutant.js'

function allBusy({ names }: RunOptions): Partial<RunOptions> {
  return { beats: { without: [], busyMoves: 0 }, durability: names.map(() => 'group') }
}

const withBeats = { withinSeeds: 8, weather: NO_FAULTS, replaceOptions: allBusy } as const

export const beatMutants: readonly Mutant[] = [
  {
    ...withBeats,
    name: 'a-beat-acknowledges-before-its-write',
    invariant: 'J3',
    weather: { crash: 12 },
    replaceOptions: (drawn) => ({ ...slowDisks(drawn), ...allBusy(drawn) }),
    apply: (run) =>
      run.override(Acknowledger.prototype, 'beatBegan', (beatBegan) => {
        return function (this: Acknowledger, position) {
          this.durable(position)
          beatBegan.call(this, position)
        }
      }),
  },
  {
    ...withBeats,
    name: 'a-beat-never-comes',
    invariant: 'C2',
    workload: 'fair',
    apply: (run) => run.override(Beat.prototype, 'request', () => () => undefined),
  },
]
