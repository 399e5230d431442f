import { AssertionError } from 'node:assert/strict'
import { AbortedError } from '../../base/model/errors.js'
import { progressLines } from '../../platform/progress-line.js'
import type { LoggedIn } from '../../server/game-server.js'
import { BlindSpots } from './blind-spots.js'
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
 * has an effect. Real timers and state that is not counted fail the test too.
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
  for (let played = 0; played < seeds; played++) {
    const plan = planOf(test, test.seed + played)
    const progress = `${played + 1} of ${seeds} seeds played`
    const story = await playOnce(test, plan, progress, blind.uncounted)
    blind.add(story)
    const ofTimers = blind.describeTimers()
    if (ofTimers) throw failure(ofTimers, plan, story)
    const hasFailed = story.problems.length > 0
    if (played === 0 || hasFailed) {
      const again = await run(plan, progress)
      const difference = describeDifference(plan, String(story), String(again))
      if (difference) throw failure(difference, plan, story)
    }
    if (hasFailed) {
      const short = await shrink(plan, story, run, test.shrinkRuns)
      throw failure(`${short}\n\nRepeat this with { seed: ${plan.seed} }.`, plan, short)
    }
    for (const fault of story.faults) faults[fault]! += 1
  }
  const untested = await blind.describeAll(playOnce)
  if (untested.length > 0) throw assertionError(untested.join('\n'))
  return { seeds, actions: blind.effects, faults }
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
async function shrink(failing: Plan, told: Story, run: Run, maxRuns: number): Promise<Story> {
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
  return story
}

/** With any other operator, Jest wraps the message in a comparison of undefined with undefined. */
function assertionError(message: string): Error {
  return new AssertionError({ message, operator: 'fail' })
}

function failure(message: string, { seed }: Plan, { problems }: Story): Error {
  const cause = problems.find((problem) => problem.cause !== undefined)?.cause
  return Object.assign(assertionError(message), { seed }, cause !== undefined && { cause })
}
