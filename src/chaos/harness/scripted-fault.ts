import type { Fault, StepOptions } from '../script.js'
import type { Stage } from './stage.js'

/** The description and the implementation of a fault. */
export interface FaultRecipe {
  /** A clause that can follow "while", such as `s1 is frozen`. */
  readonly title: string
  readonly servers: readonly string[]
  readonly down?: readonly string[]
  readonly lostDisk?: readonly string[]
  readonly isDiskFull?: boolean
  readonly cloned?: string
  readonly sides?: readonly [readonly string[], readonly string[]]
  /** Injects the fault. The returned function ends it and lists the effects that were observed. */
  begin(): Promise<() => Promise<readonly string[]>>
}

/** One fault of a run. It goes into the history when it is over. */
export class ScriptedFault implements Fault {
  constructor(
    private readonly stage: Stage,
    /** Holds the function that ends this fault for as long as it lasts. */
    private readonly active: Set<() => Promise<void>>,
    private readonly recipe: FaultRecipe,
  ) {}

  async for(share: number, options?: StepOptions): Promise<void> {
    const end = await this.begin()
    await this.stage.play(share, options)
    await end()
  }

  async begin(): Promise<() => Promise<void>> {
    const { stage, active, recipe } = this
    const { title, servers, down = [], lostDisk = [], isDiskFull, cloned, sides } = recipe
    stage.progress.begin(title)
    const start = stage.now()
    const mend = await stage.orEnd(recipe.begin())
    let ending: Promise<void> | undefined
    const end = () => {
      ending ??= (async () => {
        active.delete(end)
        const effects = await stage.orEnd(mend())
        stage.faults.push({
          type: 'fault',
          title,
          start,
          end: stage.now(),
          servers,
          down,
          lostDisk,
          ...(isDiskFull && { isDiskFull }),
          ...(cloned && { cloned }),
          ...(sides && { sides }),
          effects,
        })
        stage.progress.done()
      })()
      return ending
    }
    active.add(end)
    return end
  }
}
