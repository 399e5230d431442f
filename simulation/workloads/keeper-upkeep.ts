import { serverOfReplica } from '../../src/base/model/identity.js'
import type { SeededRandom } from '../../src/base/util/seeded-random.js'
import { SHARED_PARTITION } from '../../src/durable/commit/partitions.js'
import { VOUCHES_MS } from '../../src/items/keepers/core/keeper-watch.js'
import { inspect } from '../../src/node/inspect.js'
import type { MeshNode } from '../../src/node/mesh-node.js'
import type { Server } from '../cluster/server.js'
import type { Run } from '../run/run.js'
import { heldRights } from '../withdrawals/held-rights.js'
import { counters, deposit } from './counters.js'
import type { Workload } from './workload.js'

const LOOK_MS = 5
const STEP_MS = 30_000
/** A restarted server has its links, and numbers its writes, within this time. */
const SETTLE_MS = 8_000
/** An acknowledgement that was made just before a disk filled has arrived within this time. */
const IN_FLIGHT_MS = 1_000
const VAULTS = Array.from({ length: 8 }, (_, number) => `upkeep-${number}`)

/**
 * After the usual faults, an operator restarts the two keepers of a healed mesh without a pause between them (P5). The
 * disk of one then fills, and the third server stops meanwhile (P4, P6).
 */
export const keeperUpkeep: Workload = {
  name: 'keeper-upkeep',
  finishMs: 180_000,
  begin: counters.begin,
  finish(run) {
    void new Operator(run, run.cluster.kernel.random.fork('keeper-upkeep')).work()
  },
}

class Operator {
  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
  ) {}

  async work(): Promise<void> {
    const { members } = this.run
    const [first, second] = this.random.shuffle(members.slice(0, 2))
    await this.restartPromptly(first!, second!)
    await this.fillDisk(first!, second!, members[2]!)
  }

  private async restartPromptly(first: Server<MeshNode>, second: Server<MeshNode>): Promise<void> {
    const { random, run } = this
    const end = random.pick(['stop', 'kill during the stop', 'crash'] as const)
    if (end !== 'crash') first.stop()
    if (end === 'stop') await this.until(() => first.state === 'down')
    else await this.pass(random.integer(1, 100))
    first.kill()
    await this.stock(second)
    await this.pass(random.pick([0, 2_000, 10_000]))
    await this.start(first)
    const { hasRights } = await this.stop(second)
    run.checked('P5')
    if (hasRights)
      run.fail(
        'P5',
        `${second.name} has kept rights, although ${first.name} was ready after a ${end}`,
        second.number,
      )
    await this.start(second)
    await this.pass(SETTLE_MS)
  }

  private async fillDisk(
    full: Server<MeshNode>,
    other: Server<MeshNode>,
    game: Server<MeshNode>,
  ): Promise<void> {
    const { random, run } = this
    if (random.chance(0.5)) await this.stop(other)
    full.machine.disk.full = true
    const knownFromUs = run.nowUs + (IN_FLIGHT_MS + VOUCHES_MS) * 1_000
    let isFull = true
    run.probes.on('rightsHandedOver', ({ cause, donor, receiver }, server) => {
      if (!isFull || (cause === 'idle' && run.nowUs < knownFromUs)) return
      run.checked('P4')
      if (serverOfReplica(receiver) === full.name)
        run.fail('P4', `${donor} has granted rights to ${receiver}, whose disk is full`, server)
    })
    await this.pass(random.pick([IN_FLIGHT_MS, IN_FLIGHT_MS + VOUCHES_MS]))
    await this.stock(game)
    await this.pass(random.pick([0, 10_000]))
    const { hasRights, hasSaidSo } = await this.stop(game)
    run.checked('P6')
    if (hasRights !== hasSaidSo)
      run.fail(
        'P6',
        `${game.name} has ${hasRights ? 'kept rights in silence' : 'only claimed to keep rights'}`,
        game.number,
      )
    isFull = false
    full.machine.disk.full = false
    for (const server of [other, game]) await this.start(server)
    await this.pass(SETTLE_MS)
  }

  /** Gives the server rights in several storages, so that each keeper is due some. */
  private async stock(server: Server<MeshNode>): Promise<void> {
    const { random, run } = this
    for (const storage of VAULTS)
      deposit(run, server, { place: { storage, world: undefined }, item: run.items[0]!, amount: 5n }, random)
    await this.pass(LOOK_MS)
  }

  private async start(server: Server<MeshNode>): Promise<void> {
    server.start()
    await this.until(() => server.node !== undefined)
    let isReady = false
    void server.node!.ready.then(() => {
      isReady = true
    })
    await this.until(() => isReady)
  }

  private async stop(server: Server<MeshNode>): Promise<{ hasRights: boolean; hasSaidSo: boolean }> {
    const node = server.node!
    const outcome = { hasRights: false, hasSaidSo: false }
    node.on('stopped', () => {
      const { hasKeptRights, partitions, replica } = inspect(node)
      const held = heldRights(partitions.get(SHARED_PARTITION)!, (holder) => holder === replica)
      outcome.hasRights = [...held].length > 0
      outcome.hasSaidSo = hasKeptRights
    })
    server.stop()
    await this.until(() => server.state === 'down')
    return outcome
  }

  private async until(isDone: () => boolean): Promise<void> {
    const untilUs = this.run.nowUs + STEP_MS * 1_000
    while (!isDone()) {
      if (this.run.nowUs > untilUs)
        this.run.fail('P5', `a start or a stop takes over ${STEP_MS} ms`, undefined)
      await this.pass(LOOK_MS)
    }
  }

  /** The run waits for open questions. One ends with its server's process, so every server is asked. */
  private pass(ms: number): Promise<void> {
    const { run } = this
    const passed = new Promise<void>((resolve) => run.cluster.after(ms, resolve))
    for (const server of run.members) run.ask(server, 'the upkeep of keepers', passed, () => undefined)
    return passed
  }
}
