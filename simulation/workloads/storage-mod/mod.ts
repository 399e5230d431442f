import { inspect } from '../../../src/node/inspect.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { Agreement } from '../../run/agreement.js'
import { strongKeysOf, strongOf } from '../../strong/access.js'
import { Auctions } from './auctions.js'
import { Blueprints } from './blueprints.js'
import { Deeds } from './deeds.js'
import { Feeds } from './feeds.js'
import { Registries } from './registries.js'
import { Sales } from './sales.js'
import { Settings } from './settings.js'
import { type Feature, type Host, PATIENCE, type Stage } from './stage.js'
import { Titles } from './titles.js'
import { Workshop } from './workshop.js'

const ACTION = "a player's action"
const MEAN_PAUSE_MS = 200

/** The mod on all servers, and its players. */
export class Mod {
  readonly registries: Registries
  readonly feeds: Feeds
  readonly titles: Titles
  readonly sales: Sales
  readonly workshop: Workshop
  readonly #auctions: Auctions
  /** A feature that is listed more often is used more often. */
  readonly #played: readonly Pick<Feature, 'play'>[]

  constructor(readonly stage: Stage) {
    const deeds = new Deeds(stage)
    const blueprints = new Blueprints(stage, deeds)
    this.registries = new Registries(stage, deeds, blueprints)
    this.feeds = new Feeds(stage, deeds)
    this.titles = new Titles(stage)
    this.sales = new Sales(stage)
    this.workshop = new Workshop(stage, deeds, blueprints)
    this.#auctions = new Auctions(stage)
    const { feeds, registries, sales, titles } = this
    const settings = new Settings(stage)
    this.#played = [
      registries,
      registries,
      registries,
      settings,
      settings,
      sales,
      sales,
      titles,
      this.#auctions,
    ]
    stage.run.onRunning((server, node) => {
      for (const feature of [registries, feeds, titles, sales]) feature.start(server, node)
    })
  }

  /** Lets players act on these servers for a while. Their last calls may still be under way afterwards. */
  async play(ms: number, servers: readonly Host[] = this.stage.servers): Promise<void> {
    const { stage } = this
    const untilUs = stage.run.nowUs + ms * 1_000
    while (stage.run.nowUs < untilUs) {
      const server = stage.random.pick(servers)
      stage.attempt(server, ACTION, (node) => stage.random.pick(this.#played).play(server, node))
      await stage.pass(stage.random.integer(1, 2 * MEAN_PAUSE_MS))
    }
  }

  /** Requires that every feature makes progress. Afterwards all servers have everything, so any one disk may be lost. */
  async calm(): Promise<void> {
    const { stage } = this
    const { run } = stage
    await stage.eventually('O1', 'all calls end', ({ number }) =>
      run.openQuestions().some(({ server, what }) => server === number && what === ACTION)
        ? 'waits'
        : undefined,
    )
    await stage.eventually('O1', 'all disks are trusted again', (_, node) =>
      coreOf(node).disk.isAside ? 'stands aside' : undefined,
    )
    await stage.eventually('C3', 'the strong keys are whole', (server, node) =>
      this.#whyNotWhole(server, node),
    )
    for (const server of stage.servers)
      await stage.demand(server, 'a read in a calm', (node) =>
        node.anchors.list({ linearizable: true, ...PATIENCE }),
      )
    run.strong.answered()
    await this.#agree()
    for (const feature of [this.registries, this.feeds, this.sales, this.titles, this.#auctions])
      await feature.settle()
    await this.#agree()
    stage.restored.clear()
    stage.emptied.clear()
    stage.isRecovering = false
  }

  #agree(): Promise<void> {
    const { run, servers } = this.stage
    const agreement = new Agreement(run, false)
    return this.stage.eventually('C2', 'the servers agree', (server) =>
      server === servers[0] ? agreement.whyNot(run.options.core) : undefined,
    )
  }

  #whyNotWhole({ number }: Host, node: MeshNode): string | undefined {
    const { run, servers } = this.stage
    const first = servers[0]!.node!
    if (strongKeysOf(node).revision !== strongKeysOf(first).revision) return 'has another revision'
    if (run.store) return undefined
    const raft = strongOf(node).status()?.raft
    if (!raft || inspect(node).groupId !== inspect(first).groupId) return 'is not in the group'
    const votes = raft.isConfirmed && raft.configuration.voters.includes(raft.id)
    return votes || run.options.nonVoters!.includes(number) ? undefined : 'does not vote'
  }
}
