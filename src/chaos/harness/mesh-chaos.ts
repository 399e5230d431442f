import { SeededRandom } from '../../base/util/seeded-random.js'
import type { AddedKind, Chaos, Fault, StepOptions } from '../script.js'
import { backUpWithSaves } from './backups.js'
import { catchUp } from './catch-up.js'
import * as backups from './faults/backups.js'
import * as disks from './faults/disks.js'
import * as disposables from './faults/disposables.js'
import * as network from './faults/network.js'
import * as processes from './faults/processes.js'
import { replace } from './faults/replacement.js'
import { troubleStore } from './faults/store.js'
import { type FaultRecipe, ScriptedFault } from './scripted-fault.js'
import type { Stage } from './stage.js'

/**
 * Implements `Chaos`, whose doc comments describe each method, on the processes of one run. A method that returns a `Fault` only looks
 * up its recipe in `faults/`. Nothing happens until the script begins that fault.
 */
export class MeshChaos implements Chaos {
  private readonly random: SeededRandom
  /** For each fault that has begun and not ended, the function that ends it. */
  private readonly active = new Set<() => Promise<void>>()
  /** By server, the copy of its data directory that `backUp` has made for `restoreDisk`. */
  private readonly diskCopies = new Map<string, string>()

  constructor(private readonly stage: Stage) {
    this.random = new SeededRandom(stage.options.seed).fork('script')
  }

  get servers(): readonly string[] {
    return [...this.stage.servers.keys()]
  }

  get keepers(): readonly string[] {
    return this.stage.keepers.filter((name) => this.stage.servers.has(name))
  }

  /** Ends the faults that the script has left, the latest first. */
  async endActiveFaults(): Promise<void> {
    for (const end of [...this.active].reverse()) await end()
  }

  play(share: number, options?: StepOptions): Promise<void> {
    return this.stage.progress.step('the clients work', () => this.stage.play(share, options))
  }

  async ready(server: string): Promise<void> {
    await this.stage.server(server).call('ready', undefined)
  }

  catchUp(): Promise<void> {
    return this.stage.progress.step('the servers catch up', () => catchUp(this.stage))
  }

  putAway(): Promise<() => Promise<void>> {
    return this.stage.requirePlayers().depositInNewVaults()
  }

  add(kind: AddedKind): Promise<string> {
    return this.stage.progress.step(`a ${kind} server joins`, () => disposables.addServer(this.stage, kind))
  }

  probeRecovery(): Promise<void> {
    return this.stage.progress.step('the mesh recovers', () => disposables.probeRecovery(this.stage))
  }

  async leader(): Promise<string> {
    let leader: string | undefined
    await this.stage.until('a leader of the Raft group', async () => {
      const { awake } = this.stage
      const states = await Promise.all(awake.map((server) => server.call('state', undefined)))
      const newest = states.reduce((best, state) => (state.term > best.term ? state : best))
      leader = awake.some(({ id }) => id === newest.leader) ? newest.leader : undefined
      return leader !== undefined
    })
    return leader!
  }

  async hubs(): Promise<string[]> {
    let hubs: string[] = []
    await this.stage.until('a hub', async () => {
      const { awake } = this.stage
      const states = await Promise.all(awake.map((server) => server.call('state', undefined)))
      hubs = awake.filter((_, index) => states[index]!.isHub).map(({ id }) => id)
      return hubs.length > 0
    })
    return hubs
  }

  halves(): readonly [readonly string[], readonly string[]] {
    const drawn = this.random.shuffle(this.servers)
    const middle = Math.ceil(drawn.length / 2)
    return [drawn.slice(0, middle).sort(), drawn.slice(middle).sort()]
  }

  pick<Value>(values: readonly Value[]): Value {
    return this.random.pick(values)
  }

  split(some: readonly string[], others: readonly string[]): Fault {
    return this.fault(network.split(this.stage, some, others))
  }

  cutOneWay(from: readonly string[], to: readonly string[]): Fault {
    return this.fault(network.cutOneWay(this.stage, from, to))
  }

  slow(servers: readonly string[]): Fault {
    return this.fault(network.slow(this.stage, servers, this.random.fork('slow')))
  }

  reset(servers: readonly string[]): Fault {
    return this.fault(network.reset(this.stage, servers))
  }

  reorder(servers: readonly string[]): Fault {
    return this.fault(network.reorder(this.stage, servers, this.random.fork('reorder')))
  }

  dropPackets(share: number): Fault {
    return this.fault(network.losePackets(this.stage, share))
  }

  kill(servers: readonly string[]): Fault {
    return this.fault(processes.kill(this.stage, servers))
  }

  stop(servers: readonly string[]): Fault {
    return this.fault(processes.stop(this.stage, servers))
  }

  replace(server: string): Fault {
    return this.fault(replace(this.stage, server))
  }

  destroy(servers: readonly string[]): Fault {
    return this.fault(disposables.destroy(this.stage, servers))
  }

  strand(server: string): Fault {
    return this.fault(disposables.cutOffUntilRetired(this.stage, server))
  }

  freeze(servers: readonly string[]): Fault {
    return this.fault(processes.freeze(this.stage, servers))
  }

  slowTicks(servers: readonly string[]): Fault {
    return this.fault(processes.slowTicks(this.stage, servers))
  }

  upgrade(server: string): Fault {
    return this.fault(processes.upgrade(this.stage, server))
  }

  loadChunk(server: string): Promise<void> {
    return this.stage.requirePlayers().loadChunk(server)
  }

  backUpWithSaves(server: string): Promise<void> {
    return this.stage.progress.step('a backup is made and restored', () =>
      backUpWithSaves(this.stage, server),
    )
  }

  crashAndStayAway(server: string): Fault {
    return this.fault(backups.crashAndStayAway(this.stage, server))
  }

  killBackup(server: string): Fault {
    return this.fault(backups.killBackup(this.stage, server))
  }

  killDuringBackup(server: string, victim: string): Fault {
    return this.fault(backups.killDuringBackup(this.stage, server, victim))
  }

  setClock(server: string, offsetMs: number): Fault {
    return this.fault(processes.setClock(this.stage, server, offsetMs))
  }

  killBackend(): Fault {
    return this.fault(processes.loseBackend(this.stage, 'killed'))
  }

  freezeBackend(): Fault {
    return this.fault(processes.loseBackend(this.stage, 'frozen'))
  }

  stall(server: string): Fault {
    return this.fault(processes.stall(this.stage, server))
  }

  slowStore(): Fault {
    return this.fault(troubleStore(this.stage, 'slow'))
  }

  silenceStore(): Fault {
    return this.fault(troubleStore(this.stage, 'silent'))
  }

  makeStoreReadOnly(): Fault {
    return this.fault(troubleStore(this.stage, 'read-only'))
  }

  killStore(): Fault {
    return this.fault(troubleStore(this.stage, 'away'))
  }

  loseDisk(server: string): Fault {
    return this.fault(disks.loseDisk(this.stage, server))
  }

  tearWrite(server: string): Fault {
    return this.fault(disks.tearWrite(this.stage, server))
  }

  flipByte(server: string): Fault {
    return this.fault(disks.flipByte(this.stage, server))
  }

  retire(server: string): Fault {
    return this.fault(disks.retire(this.stage, server))
  }

  slowDisks(servers: readonly string[]): Fault {
    return this.fault(disks.troubleDisks(this.stage, servers, 'slow'))
  }

  fillDisks(servers: readonly string[]): Fault {
    return this.fault(disks.troubleDisks(this.stage, servers, 'full'))
  }

  clone(server: string, others: readonly string[]): Fault {
    return this.fault(disks.clone(this.stage, server, others))
  }

  restoreDisk(server: string): Fault {
    return this.fault(disks.restoreDisk(this.stage, server, this.diskCopies.get(server)))
  }

  async backUp(name: string): Promise<void> {
    const server = this.stage.server(name)
    const path = `${server.dataDir}.backup`
    await server.copyTo(path)
    this.diskCopies.set(name, path)
  }

  private fault(recipe: FaultRecipe): Fault {
    // A misspelt name must not give a fault that does nothing.
    for (const name of recipe.servers) this.stage.server(name)
    return new ScriptedFault(this.stage, this.active, recipe)
  }
}
