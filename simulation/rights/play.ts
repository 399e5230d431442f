import { checkAtRest, checkStep, type Fail, Failure } from './checks.js'
import type { Circumstance } from './circumstances.js'
import { type Excuses, excuseFor } from './excuses.js'
import { type History, type Step, type StepKind, VOTERS } from './history.js'
import { Mesh } from './mesh.js'
import { Repeats } from './repeats.js'
import { takeStep } from './steps.js'

const OWN_WORK = ['wait', 'apply', 'report', 'tick', 'settle', 'collect', 'commit'] as const
/** These answer calls of the strong keys, whose callers go on within a few microtasks. */
const ANSWERING: ReadonlySet<StepKind> = new Set(['apply', 'propose', 'retire'])
const MICROTASKS = 3
/** A mesh is at rest after so many calms without a write. */
const QUIET_CALMS = 3
const MAX_CALMS = 60

const PAIRS = VOTERS.flatMap((at) => VOTERS.filter((to) => to !== at).map((to) => ({ at, to })))
const each = (kind: StepKind) => VOTERS.map((at) => ({ kind, at }))
const between = (kind: StepKind) => PAIRS.map((pair) => ({ kind, ...pair }))
const FOUNDING: History = [
  each('start'),
  between('link'),
  each('wait'),
  between('tell'),
  each('commit'),
  between('send'),
  each('commit'),
  between('tell'),
].flat()

export interface Outcome {
  /** The steps that were possible, up to a failure, and without those of the healing. */
  readonly history: History
  readonly mesh: Mesh
  readonly circumstances: readonly Circumstance[]
  /** The excuses that were needed. */
  readonly excused: ReadonlySet<Circumstance>
  /** The first failure that has no excuse. */
  readonly failure: Failure | undefined
}

export interface PlayOptions {
  /** Whether to heal and check the mesh after the last step. The default is true. */
  readonly heals?: boolean
  readonly excuses?: Excuses
  readonly afterStep?: (history: History, mesh: Mesh) => void
}

/** Founds a mesh of three voters, and plays the steps, which may depend on its state. */
export async function play(
  source: (mesh: Mesh) => Iterable<Step>,
  { afterStep, excuses = {}, heals = true }: PlayOptions = {},
): Promise<Outcome> {
  const mesh = new Mesh()
  const repeats = new Repeats(mesh)
  const history: Step[] = []
  const excused = new Set<Circumstance>()
  const fail: Fail = (check, message, surplus, writer) => {
    const excuse = excuseFor(check, surplus, mesh, excuses, writer)
    if (!excuse) throw new Failure(check, message)
    excused.add(excuse)
  }
  const run = async (steps: Iterable<Step>, isRecorded: boolean) => {
    for (const step of expanded(mesh, steps)) {
      if (repeats.isNeedless(step)) continue
      if (isRecorded) history.push(step)
      if (!takeStep(mesh, step)) {
        if (isRecorded) history.pop()
        continue
      }
      if (ANSWERING.has(step.kind)) for (let turn = 0; turn < MICROTASKS; turn++) await undefined
      const changed = mesh.running.get((step.kind === 'grant' ? undefined : step.to) ?? step.at!)
      repeats.taken(step)
      checkStep(mesh, step.kind === 'tell' ? undefined : changed, fail)
      if (isRecorded) afterStep?.(history, mesh)
    }
  }
  let failure: Failure | undefined
  try {
    for (const step of FOUNDING) takeStep(mesh, step)
    await run(source(mesh), true)
    if (heals) {
      await run(healing(mesh), false)
      mesh.circumstances.findDivergedCopies()
      checkAtRest(mesh, fail)
    }
  } catch (error) {
    failure = error instanceof Failure ? error : new Failure('thrown', String((error as Error).stack))
  }
  return { history, mesh, excused, failure, circumstances: [...mesh.circumstances.found].sort() }
}

/** The steps that servers take by themselves. With `byWriter`, the writes of each replica travel separately. */
export function* background({ running }: Mesh, byWriter = false): Iterable<Step> {
  for (const [at, { links, partition }] of running) {
    for (const kind of OWN_WORK) yield { kind, at }
    for (const [to, peer] of links) {
      if (byWriter) {
        for (const { known, replica } of partition.replicas())
          if (known > peer.partition.known(replica)) yield { kind: 'send', at, to, replica }
      } else yield { kind: 'send', at, to }
      yield { kind: 'tell', at, to }
    }
  }
}

function* expanded(mesh: Mesh, steps: Iterable<Step>): Iterable<Step> {
  for (const step of steps) {
    if (step.kind === 'calm') {
      for (const at of mesh.running.keys())
        for (const to of mesh.running.keys()) yield { kind: 'link', at, to }
      yield* background(mesh)
      yield* background(mesh)
    } else if (step.kind === 'round') yield* background(mesh)
    else yield step
  }
}

/** Every missing server returns, with an empty disk if it has lost its own. All link, and time passes until nobody writes. */
function* healing({ incarnations, log, running }: Mesh): Iterable<Step> {
  for (const at of incarnations.keys()) yield { kind: 'start', at }
  const written = () =>
    [...running.values()].reduce((sum, { journal }) => sum + journal.records.length, log.entries.length)
  for (let calms = 0, quiet = 0; quiet < QUIET_CALMS; calms++) {
    if (calms === MAX_CALMS) throw new Failure('stuck', 'the servers never stop writing')
    const before = written()
    yield { kind: 'calm' }
    quiet = written() === before ? quiet + 1 : 0
    if (quiet === 1) for (const at of running.keys()) yield { kind: 'age', at }
  }
}
