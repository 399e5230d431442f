/** The interface for chaos scripts. */

/** How long a step lasts, apart from its share of the run. */
export interface StepOptions {
  /** The step takes this long even in a short run, for example to outlast a timeout. */
  readonly atLeastMs?: number
}

/** A fault that a script can inject. The methods of `Chaos` only describe a fault; `for` or `begin` starts it. */
export interface Fault {
  /** Injects the fault, lets the clients work for this share of the run, and then ends the fault. */
  for(share: number, options?: StepOptions): Promise<void>
  /** Injects the fault and returns a function that ends it. The harness ends any fault that outlasts the script. */
  begin(): Promise<() => Promise<void>>
}

/** Neither kind votes. A member leaves standing reports, and a disposable server is retired after ten seconds of silence. */
export type AddedKind = 'member' | 'disposable'

/** A mesh of real processes, and the faults that a script can inject into it. Servers are identified by name. */
export interface Chaos {
  /** The names of all servers that have not been replaced. */
  readonly servers: readonly string[]
  /** The names of the keepers, which are the first two servers or their successors. */
  readonly keepers: readonly string[]
  /** Lets the clients work for a share of the run. The shares of a script should add up to 1. */
  play(share: number, options?: StepOptions): Promise<void>
  /** Waits until a running server is ready, as an orchestrator does before it restarts the next one. */
  ready(server: string): Promise<void>
  /**
   * Lets the clients work until no running server lags behind another. The run fails if this takes more than five minutes.
   */
  catchUp(): Promise<void>
  /**
   * Has a player put items into new vaults, and returns a function that has the player take them back. The run fails unless
   * all of them come back then.
   */
  putAway(): Promise<() => Promise<void>>
  /** Starts a further server, waits until it is ready, and returns its name. The clients of a disposable one only deposit. */
  add(kind: AddedKind): Promise<string>
  /** Waits up to a minute until no item is out of reach and `QUORUM` works. The judge fails the run if the last call has waited in vain. */
  probeRecovery(): Promise<void>
  /** Returns the Raft leader, waiting for an election if there is none. */
  leader(): Promise<string>
  /** Returns the servers that relay for others in a mesh with tiers, waiting until there are any. */
  hubs(): Promise<string[]>
  /**
   * Divides the servers into two groups, chosen by the seed. If their number is odd, the first group is the larger.
   */
  halves(): readonly [readonly string[], readonly string[]]
  /** Returns one of the values, chosen by the seed. */
  pick<Value>(values: readonly Value[]): Value
  /** Holds back all traffic between the two groups. A backend is on the side of `some`. */
  split(some: readonly string[], others: readonly string[]): Fault
  /** Holds back all traffic from `from` to `to`. Traffic in the other direction still arrives. */
  cutOneWay(from: readonly string[], to: readonly string[]): Fault
  /** Delays the traffic of these servers by 100 ms, and sometimes much longer, and limits its bandwidth. */
  slow(servers: readonly string[]): Fault
  /** Resets all connections of these servers once. */
  reset(servers: readonly string[]): Fault
  /** Kills the servers with SIGKILL, all at once. They restart when the fault ends. */
  kill(servers: readonly string[]): Fault
  /** Stops the servers cleanly, as for an update. They restart when the fault ends. */
  stop(servers: readonly string[]): Fault
  /**
   * Starts a server with a new name and an empty directory, which is sent players while it is still loading. The old server leaves
   * the mesh when the fault ends. The successor of a keeper is a keeper, and any other is a member that never votes.
   */
  replace(server: string): Fault
  /** Kills disposable servers and deletes their directories. The fault ends only when the mesh has retired them. */
  destroy(servers: readonly string[]): Fault
  /**
   * Cuts a disposable server off while its players stay and play. The fault ends only when the mesh has retired the server, and the
   * server has learnt that and ended its sessions. It is then destroyed.
   */
  strand(server: string): Fault
  /** Suspends the servers with SIGSTOP, which they cannot notice. They get SIGCONT when the fault ends. */
  freeze(servers: readonly string[]): Fault
  /**
   * Kills the server and deletes its data, except for its key. It restarts with the empty disk when the fault ends.
   */
  loseDisk(server: string): Fault
  /** Takes a snapshot of the server's data directory, for `restoreDisk`. */
  backUp(server: string): Promise<void>
  /** Kills the server and restores its data from the last `backUp`. It restarts when the fault ends. */
  restoreDisk(server: string): Fault
  /** Loads a chunk whose hoppers move items until this server stops. It needs players, and must always get the same server. */
  loadChunk(server: string): Promise<void>
  /**
   * Runs `backup create --saves` for this server, and restores the result as a rehearsal, whose items the judge counts. This
   * and the next three need `Scenario.takesBackups`.
   */
  backUpWithSaves(server: string): Promise<void>
  /** Kills the server while it has unsaved moves, and restarts it at once. Its players stay offline until the fault ends. */
  crashAndStayAway(server: string): Fault
  /** Kills the command of a backup of this server during its hold. The run fails unless the hold ends by itself. */
  killBackup(server: string): Fault
  /** Kills `victim` during the hold of a backup of `server`, which has to name it. It restarts when the fault ends. */
  killDuringBackup(server: string, victim: string): Fault
  /** Shifts the server's wall clock by `offsetMs`. */
  setClock(server: string, offsetMs: number): Fault
  /**
   * Resets the connections of these servers and delays each new one by up to two seconds, so that they arrive out of
   * order.
   */
  reorder(servers: readonly string[]): Fault
  /** Makes the kernel drop this share of all packets, such as 0.05. This fault needs `--namespace`. */
  dropPackets(share: number): Fault
  /** Blocks the event loops of these servers, leaving each five short turns a second. */
  slowTicks(servers: readonly string[]): Fault
  /** Adds 150 ms to each disk write of these servers. */
  slowDisks(servers: readonly string[]): Fault
  /** Makes each disk write of these servers fail halfway, as when a quota is used up. */
  fillDisks(servers: readonly string[]): Fault
  /** Kills the server when half of a write has reached the disk. It restarts when the fault ends. */
  tearWrite(server: string): Fault
  /**
   * Kills the server and inverts a byte of its journal. The server must refuse to start, and then gets an empty
   * disk.
   */
  flipByte(server: string): Fault
  /**
   * Kills the server and has the others retire it, which needs a majority. A new server takes its name when the
   * fault ends.
   */
  retire(server: string): Fault
  /**
   * Cuts `others` off from the rest, and runs a copy of the server on their side. Each server can be cloned once.
   */
  clone(server: string, others: readonly string[]): Fault
  /** Stops the server, and restarts it with this package when the fault ends. */
  upgrade(server: string): Fault
  /** Kills the server of `--backend` with SIGKILL. It restarts when the fault ends. */
  killBackend(): Fault
  /** Suspends the server of `--backend` with SIGSTOP until the fault ends. */
  freezeBackend(): Fault
  /** Freezes the server right after its players have handed items to their friends. The givers leave, and the friends stay. */
  stall(server: string): Fault
  /** Makes the store of saves slow. A database answers reads, and gets the saves when the fault ends, even those of a server that has died. */
  slowStore(): Fault
  /** Makes the store of saves silent. The connections that a database had at the beginning never answer again. */
  silenceStore(): Fault
  /** Makes the store of saves refuse writes. The connections that a database accepts meanwhile stay read-only. */
  makeStoreReadOnly(): Fault
  /** Kills the database of saves with SIGKILL, or makes their folder fail every call. It is back when the fault ends. */
  killStore(): Fault
}

/**
 * A chaos script. To play your own with `silo-mesh chaos run ./mine.ts`, make it the default export of that module.
 */
export interface Scenario {
  /** The name on the command line and in file names: lower-case letters, digits and hyphens. */
  readonly name: string
  /** What happens, in a few words. */
  readonly title: string
  /**
   * What the scenario requires: `--backend`, `--namespace`, `--previous`, or links, which rules out `--backend`. `--all` skips
   * scenarios whose requirement is not met. With `'previous'`, all servers start from that package, and have no players.
   */
  readonly needs?: 'links' | 'backend' | 'namespace' | 'previous'
  /** Whether the mesh forms tiers however small it is. It has edges from four servers on. */
  readonly hasTiers?: boolean
  /** The players' `callbackTimeoutMs`, so that a short fault of the store can outlast it. The default is the library's. */
  readonly callbackTimeoutMs?: number
  /** How many full vaults the mesh has from the beginning. Players look into them and take a coin now and then. */
  readonly oldVaults?: number
  /** Whether the old vaults are packed however few they are. The run then fails if a successor does not copy the packs. */
  readonly copiesPacks?: boolean
  /** Whether the servers answer the `silo-mesh` command, and lend it their saves. */
  readonly takesBackups?: boolean
  /** Whether each server is a `MeshNode` with stores and sessions of its own. By default `startServer` makes it. */
  readonly assemblesByHand?: boolean
  /** Plays the script. When this is called, the mesh is running and its clients are working. */
  run(chaos: Chaos): Promise<void>
}
