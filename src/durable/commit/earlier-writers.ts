import type { ReplicaId } from '../../base/model/identity.js'
import type { DirectoryPlace, MachineMemory } from '../../base/ports/environment.js'

/** The most replicas remembered. The oldest are dropped first. */
const MAX_WRITERS = 64

/**
 * Remembers the replicas under which earlier processes wrote in this data directory. The record is kept outside the
 * directory, so restoring a backup does not erase it, and the process that now holds the directory's lock knows that
 * they have all ended. There is one record per path, which lasts until the machine restarts.
 */
export class EarlierWriters {
  /** Empty if the machine has restarted since, or no process has run here. */
  readonly replicas: ReadonlySet<ReplicaId>
  private readonly name: string
  private readonly directory: string
  /** The earlier replicas followed by this process's own, latest last. */
  private writers: readonly ReplicaId[]

  constructor(
    private readonly memory: MachineMemory,
    path: string,
    { born, node }: DirectoryPlace,
  ) {
    this.name = `writer in ${path}`
    // Another directory may have been at this path.
    this.directory = `${node} ${born}\n`
    const note = Buffer.from(memory.read(this.name) ?? []).toString()
    this.writers = note.startsWith(this.directory) ? note.slice(this.directory.length).split('\n') : []
    this.replicas = new Set(this.writers)
  }

  /** This process writes as `replica` from now on. */
  add(replica: ReplicaId): void {
    this.writers = [...this.writers.filter((earlier) => earlier !== replica), replica].slice(-MAX_WRITERS)
    this.memory.write(this.name, Buffer.from(this.directory + this.writers.join('\n')))
  }
}
