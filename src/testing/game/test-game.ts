import { AssertionError } from 'node:assert/strict'
import { AbortedError } from '../../base/model/errors.js'
import { progressLines, warn } from '../../platform/progress-line.js'
import type { LoggedIn } from '../../server/game-server.js'
import { BlindSpots, describeIdle } from './blind-spots.js'
import type { GameTest, GameTestReport } from './definition.js'
import { type Plan, planOf, withoutSteps } from './plan.js'
import { play } from './play.js'
import { type AnyGameTest, type GameTestSettings, settingsOf } from './settings.js'
import type { Story } from './story.js'
import type { UncountedState } from './uncounted-state.js'

type Run = (plan: Plan, progress: string) => Promise<Story>

/**
 * Tests a game for duplicated and lost items. It plays the game's own actions in virtual time, through crashes, partitions, outages of
 * the database and second logins, and then counts every item. See docs/guide/testing.md.
 * @throws AssertionError with a short story and the `seed` that repeats it, and also if the game is not repeatable or an action never
 * has an effect. With `defaults: '0.10'` it also throws that for real timers and uncounted state, of which it otherwise warns.
 * @throws InvalidArgumentError, ConfigError, AbortedError
 */
export async function testGame<
  Player,
  Chunk = never,
  App = undefined,
  Shared = undefined,
  User extends LoggedIn<Player> = LoggedIn<Player>,
>(options: GameTest<Player, Chunk, App, Shared, User>): Promise<GameTestReport> {
  const test = settingsOf(options as unknown as AnyGameTest)
  const { onProgress = progressLines(), seeds, signal } = test
  const playOnce = async (
    settings: GameTestSettings,
    plan: Plan,
    progress: string,
    uncounted?: UncountedState,
  ) => {
    if (signal?.aborted) throw new AbortedError(`testGame was aborted at seed ${plan.seed}`)
    const story = await play(settings, plan, uncounted)
    onProgress(`testGame: ${progress}`)
    return story
  }
  const run: Run = (plan, progress) => playOnce(test, plan, progress)
  const blind = new BlindSpots(test)
  const faults = Object.fromEntries(test.faults.map((name) => [name, 0]))
  let unrepeated: string | undefined
  for (let played = 0; played < seeds; played++) {
    const plan = planOf(test, test.seed + played)
    const progress = `${played + 1} of ${seeds} seeds played`
    const story = await playOnce(test, plan, progress, blind.uncounted)
    blind.add(story, plan)
    const ofTimers = blind.describeTimers()
    if (ofTimers && test.isStrict) throw failure(ofTimers, plan, story)
    const hasFailed = story.problems.length > 0
    if (played === 0 || hasFailed) {
      const again = await run(plan, progress)
      unrepeated = describeDifference(plan, String(story), String(again))
      // A story from before 0.10 was only this outline, so a test of that time may repeat nothing else.
      const fatal = test.isStrict ? unrepeated : describeDifference(plan, story.outline(), again.outline())
      if (fatal) throw failure(fatal, plan, story)
    }
    if (hasFailed) {
      const [shortPlan, shrunk] = await shrink(plan, story, run, test.shrinkRuns)
      const retold = test.watchesTicks
        ? shrunk
        : await playOnce({ ...test, watchesTicks: true }, shortPlan, progress)
      const short = retold.problems.length > 0 ? retold : shrunk
      const notes = [`Repeat this with { seed: ${plan.seed} }.`, ofTimers ?? []].flat()
      throw failure(`${short}\n\n${notes.join('\n')}`, plan, short)
    }
    for (const fault of story.faults) faults[fault]! += 1
  }
  const { idle, inert } = await blind.idleActions(playOnce)
  const warnings = blind.describeAll().concat(unrepeated ?? [])
  if (inert.length > 0 && !test.isStrict)
    throw assertionError([describeIdle(inert, 'changed a save'), ...warnings].join('\n'))
  if (idle.length > 0) warnings.push(describeIdle(idle, 'moved or made a counted item'))
  if (warnings.length > 0 && test.isStrict) throw assertionError(warnings.join('\n'))
  for (const text of warnings)
    warn('SILO_MESH_UNTESTED', `testGame: ${text} With defaults: '0.10', this fails the test.`)
  return { seeds, actions: blind.effects, faults, warnings }
}

function describeDifference(plan: Plan, first: string, second: string): string | undefined {
  const [one, other] = [first.split('\n'), second.split('\n')]
  const at = [...one, undefined].findIndex((line, index) => line !== other[index])
  if (at < 0) return undefined
  const advice =
    "Use int, pick, now and sleep in place of Math.random, Date.now and real timers, and keep the game's own state in boot or shared, not in a module's variables."
  return `Seed ${plan.seed} does not repeat. ${advice} Two runs first differ here:\n${one[at] ?? ''}\n${other[at] ?? ''}`
}

/** Removes ever smaller runs of steps, for as long as the first problem remains. */
async function shrink(failing: Plan, told: Story, run: Run, maxRuns: number): Promise<[Plan, Story]> {
  const { kind } = told.problems[0]!
  let [plan, story, runs] = [failing, told, 0]
  for (let size = Math.ceil(plan.steps.length / 2); size >= 1; ) {
    const { length } = plan.steps
    for (let end = length; end > 0 && runs < maxRuns; end -= size, runs++) {
      const smaller = withoutSteps(plan, Math.max(0, end - size), end)
      const tried = await run(smaller, `seed ${plan.seed} fails, and is down to ${plan.steps.length} steps`)
      if (tried.problems.some((problem) => problem.kind === kind)) [plan, story] = [smaller, tried]
    }
    // Removing one step can make another one needless, so the last size is repeated while it helps.
    if (size > 1 || plan.steps.length === length) size = Math.floor(size / 2)
  }
  return [plan, story]
}

/** With any other operator, Jest wraps the message in a comparison of undefined with undefined. */
function assertionError(message: string): Error {
  return new AssertionError({ message, operator: 'fail' })
}

function failure(message: string, { seed }: Plan, { problems }: Story): Error {
  const cause = problems.find((problem) => problem.cause !== undefined)?.cause
  return Object.assign(assertionError(message), { seed }, cause !== undefined && { cause })
}
