import { SaveGroupEndedError } from '../../base/model/errors.js'
import { countingAccess } from '../../node/access/counting.js'
import type { GameServer, SaveObserver } from '../../server/game-server.js'
import type { TestMesh } from '../test-mesh.js'
import type { GameCounts, GameHost } from './definition.js'
import { ItemCounter } from './item-counter.js'
import { MoveWatcher } from './move-watcher.js'
import type { GameTestSettings } from './settings.js'
import { diceOf, type Story } from './story.js'
import type { Tallies } from './tallies.js'
import { noteDeclared } from './worth.js'

const KEEPERS = 2
const PORT = 7_400
const REBOOT_MS = 1_000

/** What the parts of one run share. */
export interface Stage {
  readonly test: GameTestSettings
  readonly seed: number
  readonly mesh: TestMesh
  readonly story: Story
  readonly tallies: Tallies
  readonly shared: unknown
  /** What the game's own tables held at the start. */
  readonly sharedStock: GameCounts
  /** Set for the count. From then on the game's timers and loads never finish. */
  isGameOver: boolean
  /** Set while the test's `check` runs, which may load saves. */
  isChecking: boolean
}

/** One run of a server, from its start to its crash or stop. */
export interface HostProcess {
  readonly host: Host
  readonly server: GameServer
  readonly counter: ItemCounter
  readonly moves: MoveWatcher
  /** Like the game's `sleep`, for the test's own waits. */
  pause(ms: number): Promise<void>
  readonly context: GameHost<unknown, unknown, unknown>
  /** The last state that it has loaded of each chunk. */
  readonly chunks: ReadonlyMap<string, unknown>
  app: unknown
  stage: 'booting' | 'running' | 'stopping' | 'dead'
}

const never = () => new Promise<never>(() => undefined)

/** A machine on which the game runs. The first one has the newest build. */
export class Host {
  readonly id: string
  readonly build: number
  process!: HostProcess
  private starts = 0

  constructor(
    private readonly stage: Stage,
    readonly index: number,
  ) {
    const { length } = stage.test.builds
    this.id = idOf(index)
    this.build = length - 1 - (index % length)
  }

  /** Starts the server without the game's own code. */
  async launch(): Promise<void> {
    const { stage, id, index } = this
    const { mesh, tallies, test } = stage
    const build = test.builds[this.build]!
    const chunks = new Map<string, unknown>()
    const observer: SaveObserver = {
      beforeLoad: () => (stage.isGameOver && !stage.isChecking ? never() : undefined),
      snapshotOf: (state) => tallies.snapshotOf(state as object),
      loaded(kind, saveId, state, isNew) {
        if (kind === 'chunk') chunks.set(saveId, state)
        tallies.loaded(kind, saveId, state as object, isNew ? counter.inState(kind, state) : undefined)
        moves.loaded(kind, saveId, state)
      },
      // The count stays exact, since such a deal is not stored, but its players are disconnected.
      ended(reason) {
        if (reason instanceof SaveGroupEndedError && reason.reason === 'failed-deal')
          stage.story.fail('threw', reason.message, reason)
      },
    }
    // Fixed ports let two servers that restart at once find each other.
    const peers = Array.from({ length: index }, (_, other) => `ws://${idOf(other)}:${PORT}`)
    const place = {
      kind: index < KEEPERS ? 'keeper' : 'game',
      listen: { host: id, port: PORT },
      peers,
    } as const
    const server = await mesh.startObservedServer(id, { ...build, ...place }, observer)
    const counter = new ItemCounter(server, build)
    const moves = new MoveWatcher(stage, id, server, counter)
    const pause = async (ms: number) => {
      if (started.stage !== 'dead') await mesh.sleep(id, ms)
      if (started.stage === 'dead' || stage.isGameOver) await never()
    }
    const context: HostProcess['context'] = {
      ...diceOf(`${stage.seed} ${id} ${++this.starts}`),
      server,
      serverId: id,
      build: this.build,
      shared: stage.shared,
      players: test.players,
      sleep: async (ms) => {
        if (moves.caller.action) moves.resumed(moves.caller)
        await pause(ms)
        moves.begin(moves.caller)
      },
      now: () => Math.floor(countingAccess(server.node).wallMs()),
      made(owner, items, options) {
        const { gift, once } = options ?? {}
        const [declared, deed] = [counter.declared(items), moves.caller]
        tallies.declare(owner?.state, declared, once)
        deed.states.add(owner.state)
        moves.resumed(deed)
        const isExchange = !gift && once === undefined
        if (isExchange) deed.exchanged.add(declared)
        noteDeclared(stage, counter, declared, isExchange)
      },
    }
    const started: HostProcess = {
      host: this,
      server,
      counter,
      moves,
      pause,
      context,
      chunks,
      app: undefined,
      stage: 'booting',
    }
    this.process = started
  }

  /** Runs the game's `boot`. A process whose start fails is started again, as a supervisor would. */
  async boot(): Promise<void> {
    const { mesh, story, test } = this.stage
    for (;;) {
      try {
        this.process.app = await test.boot?.(this.process.context)
        this.process.stage = 'running'
        return
      } catch (error) {
        story.caught(story.tell(`${this.id} boots`), 'boot', error)
        if (story.problems.length > 0) return
      }
      this.kill(false)
      await mesh.after(REBOOT_MS)
      await this.launch()
    }
  }

  kill(losePower: boolean): void {
    this.process.stage = 'dead'
    this.stage.mesh.crash(this.id, { losePower })
  }
}

function idOf(index: number): string {
  return `s${index + 1}`
}
