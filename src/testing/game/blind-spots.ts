/** What a test that has found no dupe has not tested. */

import { type Plan, planOf } from './plan.js'
import { PriceCoverage } from './price-coverage.js'
import type { GameTestSettings } from './settings.js'
import { printable, type Story } from './story.js'
import { UncountedState } from './uncounted-state.js'

/** An action must have an effect once in so many seeds. */
const SEEDS_PER_EFFECT = 10
/** The pairs of runs in which an action that seems idle can show an effect. */
const TRIALS = 5
/** The most timers or fields that a message names. */
const MAX_NAMED = 10

type Trial = (test: GameTestSettings, plan: Plan, progress: string) => Promise<Story>

export class BlindSpots {
  readonly uncounted = new UncountedState()
  /** By action, how often it has moved counted items or changed a save. */
  readonly effects: Record<string, number>
  private readonly moves: Record<string, number>
  /** The places that have started real timers, at most `MAX_NAMED`. */
  private readonly timers = new Set<string>()
  private readonly prices = new PriceCoverage()

  constructor(private readonly test: GameTestSettings) {
    this.effects = Object.fromEntries(Object.keys(test.actions).map((name) => [name, 0]))
    this.moves = { ...this.effects }
  }

  add(story: Story): void {
    for (const { action, hasChangedSave, hasMovedItems } of story.deeds) {
      if (hasMovedItems) this.moves[action!.name]! += 1
      if (hasMovedItems || hasChangedSave) this.effects[action!.name]! += 1
    }
    for (const place of story.timers) if (this.timers.size < MAX_NAMED) this.timers.add(place)
    this.prices.add(story.prices)
  }

  /** Describes all that the seeds have left untested, except for real timers, which end the test at once. */
  async describeAll(trial: Trial): Promise<string[]> {
    const idle = describeIdle(await this.idleActions(trial))
    return [this.describeUncounted(), this.describePrices(), idle].flatMap((text) => text ?? [])
  }

  describeTimers(): string | undefined {
    if (this.timers.size === 0) return undefined
    return `The game has started real timers, which do not keep to the test's virtual time, so what they do is not tested: ${[...this.timers].join('; ')}. Let the game take its timer and its clock as arguments, and pass it sleep and now.`
  }

  private describePrices(): string | undefined {
    const [unused, unpriced] = [this.prices.unusedKeys(), [...this.prices.unpriced]]
    if (unused.length === 0 || unpriced.length === 0) return undefined
    return `These items were made without a worth, so a profit in them would pass: ${listOf(unpriced)}. These keys of worth match nothing that was declared: ${listOf(unused)}. Correct the keys, or give those items the worth 0.`
  }

  private describeUncounted(): string | undefined {
    const fields = this.uncounted.fields(this.test.notItems)
    if (fields.length === 0) return undefined
    return `These fields of saves have changed and are not counted, so a dupe of what they hold would pass: ${listOf(fields)}. Keep money and items in an inventory of the description, and list other fields in notItems, as in notItems: ['xp'].`
  }

  /** The actions that have hardly ever moved a counted item. */
  private async idleActions(trial: Trial): Promise<string[]> {
    const needed = Math.floor(this.test.seeds / SEEDS_PER_EFFECT)
    const idle: string[] = []
    for (const [name, count] of Object.entries(this.moves))
      if (count < Math.max(1, needed) && !(await this.matters(name, trial))) idle.push(name)
    return idle
  }

  /**
   * An action may leave its work to a tick, or prepare another action, and a few seeds may lack it altogether. This plays seeds with it and
   * without it, and compares where the items end. One server without faults leaves nothing else that could differ.
   */
  private async matters(name: string, trial: Trial): Promise<boolean> {
    const { actions, builds, seed } = this.test
    const { check: _, ...unchecked } = this.test
    const calm = { ...unchecked, builds: builds.slice(-1), servers: 1, faults: [] }
    const progress = `trying whether ${name} moves any item`
    for (let count = 0; count < TRIALS; count++) {
      const plan = { ...planOf(calm, seed + count, 'all actions'), databaseMs: 0 }
      const story = await trial(calm, plan, progress)
      if (story.deeds.some((deed) => deed.action!.name === name && deed.hasMovedItems)) return true
      const without = await trial({ ...calm, actions: { ...actions, [name]() {} } }, plan, progress)
      if (without.ending !== story.ending) return true
    }
    return false
  }
}

function listOf(names: readonly string[]): string {
  const more = names.length > MAX_NAMED ? ` and ${names.length - MAX_NAMED} more` : ''
  return printable(names.slice(0, MAX_NAMED).join(', ')) + more
}

function describeIdle(names: readonly string[]): string | undefined {
  if (names.length === 0) return undefined
  return `This test shows too little, because these actions hardly ever moved or made a counted item: ${names.join(', ')}. Give the players or the stock what they need, keep what they move in an inventory, or make each a part of an action that moves items.`
}
