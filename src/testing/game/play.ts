import { traced } from '../../platform/async-trace.js'
import { FOLDERS } from '../../server/places/save-place.js'
import { TestMesh } from '../test-mesh.js'
import { comeToRest, count } from './count.js'
import { Faults } from './faults.js'
import { Host, type Stage } from './hosts.js'
import { durationOf, type Plan } from './plan.js'
import { Players } from './players.js'
import type { GameTestSettings } from './settings.js'
import { Story } from './story.js'
import { Tallies } from './tallies.js'
import type { UncountedState } from './uncounted-state.js'

/** The servers form their Raft group and share the stock in this time. */
const WARM_UP_MS = 1_000
/** The last actions get this long before the players leave. */
const LAST_ACTIONS_MS = 500
/** A run that takes so much longer than its plan is stuck. */
const PATIENCE_MS = 300_000

/**
 * Plays one plan on a new mesh, and lets `uncounted` learn from the saves.
 * @throws what `TestMesh.startServer` throws for the game's options
 */
export async function play(test: GameTestSettings, plan: Plan, uncounted?: UncountedState): Promise<Story> {
  const timers = new Set<string>()
  const story = await traced(
    (place) => timers.add(place),
    () => playOnMesh(test, plan, uncounted),
  )
  story.timers = [...timers]
  return story
}

async function playOnMesh(test: GameTestSettings, plan: Plan, uncounted?: UncountedState): Promise<Story> {
  const { databaseMs, seed, steps } = plan
  const mesh = new TestMesh({ seed, databaseMs })
  const tallies = new Tallies()
  mesh.useTable(FOLDERS.players, tallies.tables.player)
  mesh.useTable(FOLDERS.chunks, tallies.tables.chunk)
  const story = new Story(() => mesh.nowMs)
  const shared = test.shared?.()
  const sharedStock = { ...test.itemsIn(shared) }
  const stage: Stage = {
    test,
    seed,
    mesh,
    story,
    tallies,
    shared,
    sharedStock,
    isGameOver: false,
    isChecking: false,
  }
  const hosts = Array.from({ length: test.servers }, (_, index) => new Host(stage, index))
  try {
    await mesh.passUntil(setUp(stage, hosts))
    const timeoutMs = durationOf(steps) + test.settleMs + PATIENCE_MS
    await mesh.passUntil(playSteps(stage, hosts, plan), { timeoutMs }).catch((error: unknown) => {
      const booting = hosts.find((host) => host.process.stage === 'booting')
      const what = booting ? `the boot of ${booting.id} does not finish` : 'the items cannot be counted'
      story.fail('stuck', `${what}: ${String(error)}`, error)
    })
    for (const kind of ['player', 'chunk'] as const)
      uncounted?.learn(kind, tallies.tables[kind].rewrites, (id, json) =>
        hosts[0]!.process.counter.describeSave(kind, id, json),
      )
  } finally {
    stage.isGameOver = true
    for (const host of hosts) if (host.process) host.kill(false)
    await mesh.stop()
  }
  return story
}

async function setUp({ mesh, test }: Stage, hosts: readonly Host[]): Promise<void> {
  for (const host of hosts) {
    await host.launch()
    await host.process.server.node.ready
  }
  const { counter, server } = hosts[0]!.process
  for (const [id, stock] of Object.entries(test.stock))
    for (const [item, amount] of counter.declared(stock)) server.node.storage(id).deposit(item, amount)
  await mesh.after(WARM_UP_MS)
}

async function playSteps(stage: Stage, hosts: readonly Host[], { steps }: Plan): Promise<void> {
  const { mesh, story, test } = stage
  const players = new Players(stage, hosts)
  const faults = new Faults(stage, hosts, players)
  const healing: Promise<void>[] = []
  await Promise.all(hosts.map((host) => host.boot()))
  for (const step of steps) {
    if (step.afterMs > 0) await mesh.after(step.afterMs)
    if (story.problems.length > 0) return
    // An action dies with its server, so nothing waits for it.
    if ('action' in step) void players.act(step)
    else
      healing.push(
        faults
          .strike(step)
          .catch((error: unknown) =>
            story.fail('stuck', `a ${step.fault} has ended in ${String(error)}`, error),
          ),
      )
  }
  await mesh.after(LAST_ACTIONS_MS)
  story.tell('everybody leaves, and all faults end')
  players.leaveAll()
  faults.end()
  await Promise.all(healing)
  await mesh.after(test.settleMs)
  if (story.problems.length > 0) return
  stage.isGameOver = true
  await comeToRest(stage, hosts)
  await count(stage, hosts, players.saveIds.values())
}
