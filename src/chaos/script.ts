/** What a chaos script is, and what it can do. */

/** Something that goes wrong. Nothing has happened yet when a method of `Chaos` gives one. */
export interface Fault {
  /** It happens, lasts for this share of the run while the clients go on, and is mended. */
  for(share: number): Promise<void>
  /** It happens, and lasts until the returned function is called. What still lasts at the end of the script is mended then. */
  begin(): Promise<() => Promise<void>>
}

/** A mesh of real processes, and what can be done to it. Servers go by their names. */
export interface Chaos {
  /** Names of all servers. */
  readonly servers: readonly string[]
  /** The clients work on for a share of the run. The shares of a script add up to 1. */
  play(share: number): Promise<void>
  /** The leader of the strong group; waits until there is one. */
  leader(): Promise<string>
  /** All servers in two groups, drawn by the seed. The first one has one server more when their number is odd. */
  halves(): readonly [readonly string[], readonly string[]]
  /** One of them, drawn by the seed. */
  pick<Value>(values: readonly Value[]): Value
  /** Nothing passes between these servers and those. A backend is on the side of the first. */
  split(some: readonly string[], others: readonly string[]): Fault
  /** Nothing that these servers send arrives at those; what those send arrives. */
  cutOneWay(from: readonly string[], to: readonly string[]): Fault
  /** All that these servers send and receive takes a tenth of a second, and sometimes much longer, on a thin line. */
  slow(servers: readonly string[]): Fault
  /** All connections of these servers are reset once. */
  reset(servers: readonly string[]): Fault
  /** SIGKILL for all of them at once; mended by starting them again. */
  kill(servers: readonly string[]): Fault
  /** The servers stop properly, as for an update; mended by starting them again. */
  stop(servers: readonly string[]): Fault
  /** SIGSTOP: the servers stand still and do not know it; mended by SIGCONT. */
  freeze(servers: readonly string[]): Fault
  /** SIGKILL, and the disk is gone but for the key of the server; mended by starting it with an empty one. */
  loseDisk(server: string): Fault
  /** Copies the disk of the server as it is at one moment, for `restoreDisk`. */
  backUp(server: string): Promise<void>
  /** SIGKILL, and the disk is again as it was at the last `backUp`; mended by starting the server. */
  restoreDisk(server: string): Fault
  /** The wall clock of the server is wrong by so much. */
  setClock(server: string, offsetMs: number): Fault
  /** The connections of these servers are reset, and each new one waits for up to two seconds. */
  reorder(servers: readonly string[]): Fault
  /** The kernel drops this share of all packets, such as 0.05. It needs `--namespace`. */
  dropPackets(share: number): Fault
  /** Their games block the event loop, and leave it five short turns a second. */
  slowTicks(servers: readonly string[]): Fault
  /** Each write takes 150 ms longer. */
  slowDisks(servers: readonly string[]): Fault
  /** Each write fails halfway, as when a quota is used up. */
  fillDisks(servers: readonly string[]): Fault
  /** SIGKILL when half of a write has reached the disk; mended by starting the server. */
  tearWrite(server: string): Fault
  /** SIGKILL, and a byte of its journal is inverted; mended as a lost disk, when the server has refused to start. */
  flipByte(server: string): Fault
  /** SIGKILL, and the others retire it; mended by starting a new server under its name. It needs a majority. */
  retire(server: string): Fault
  /** A copy of the running server works with those others, which are cut off from the rest. Once for each server. */
  clone(server: string, others: readonly string[]): Fault
  /** The server stops, and starts with the present protocol version. */
  upgrade(server: string): Fault
  /** The server stops, and starts with the protocol version before: see `--previous`. */
  downgrade(server: string): Fault
  /** SIGKILL for the server of `--backend`; mended by starting it. */
  killBackend(): Fault
  /** SIGSTOP for the server of `--backend`. */
  freezeBackend(): Fault
}

/** A chaos script. A module of your own has one as its default export, for `silo-mesh chaos run ./mine.ts`. */
export interface Scenario {
  /** For the command line and for file names: lower-case letters, digits and hyphens. */
  readonly name: string
  /** What happens, in a few words. */
  readonly title: string
  /** 'links': no `--backend`. The other two name their option. `--all` skips a scenario that does not fit. */
  readonly needs?: 'links' | 'backend' | 'namespace'
  /** True: all servers start with the protocol version before. */
  readonly startsPrevious?: boolean
  /** Does it. The mesh runs and its clients work when it is called. */
  run(chaos: Chaos): Promise<void>
}
