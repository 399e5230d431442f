import { ConfigError, DiskError } from '../../base/model/errors.js'
import { silentLogger } from '../../base/model/logger.js'
import type { CellPosition } from '../../base/ports/backend.js'
import type { Environment } from '../../base/ports/environment.js'
import { sameBytes } from '../../base/util/same-bytes.js'
import { namingCommand, writeClusterFile } from '../../durable/commit/cluster-file.js'
import type { DurableState } from '../../durable/commit/durable-state.js'
import { FIRST_LOAD_FEATURE } from '../../mesh/link/admission.js'
import type { Hello, Refusal } from '../../mesh/link/hello.js'
import type { Link } from '../../mesh/link/link.js'
import { BLANK, groupFeature, originIn } from '../../mesh/link/restores.js'
import { MemberDirectory, type MemberRecord } from '../../mesh/membership/members.js'
import { alertOf } from '../alert.js'
import type { NodeConfig } from '../config/config.js'

type Settings = Pick<NodeConfig, 'clusterId' | 'logger' | 'serverId'> & { readonly dataDir: string }

/** The peer dials again soon, because a known member may arrive at any moment. */
const UNPROVEN: Refusal = {
  reason: 'stopping',
  detail: 'its data directory may be of another mesh, so it waits for a member that it knows',
}

/**
 * A data directory that does not name its mesh, because it is new or was written before 1.1.0. This very start may be the one with
 * the wrong settings, so a directory with members takes the name only from one of those. Until then it exchanges no data with
 * a server or a backend of unknown origin.
 */
export class UnnamedDirectory {
  /** Settles when no write of the name is under way. */
  recorded: Promise<void> = Promise.resolve()
  private isProven = false
  private hasWarned = false
  /** The members that the journal had. One that joins during this run would only repeat this server's settings. */
  private readonly members: ReadonlyMap<string, MemberRecord>

  private constructor(
    private readonly settings: Settings,
    private readonly environment: Environment,
    private readonly state: DurableState,
  ) {
    const stored = new MemberDirectory(state.partitions.shared, silentLogger).members()
    this.members = new Map([...stored].filter(([server]) => server !== settings.serverId))
  }

  /** Names a directory that knows no other member at once, and then returns undefined. */
  static async open(
    settings: Settings,
    environment: Environment,
    state: DurableState,
  ): Promise<UnnamedDirectory | undefined> {
    const directory = new UnnamedDirectory(settings, environment, state)
    if (directory.members.size > 0) return directory
    await directory.record()
    return undefined
  }

  refusal(hello: Hello, publicKey: Uint8Array): Refusal | undefined {
    if (this.isProven || this.isMember(hello.serverId, publicKey) || this.bringsNothingForeign(hello))
      return undefined
    if (!this.hasWarned) {
      const { clusterId, logger } = this.settings
      const doubt = this.describeDoubt(
        `${hello.serverId} of ${clusterId}, which it refuses until it meets a member that it knows`,
      )
      alertOf(logger, this.environment)({}, doubt)
    }
    this.hasWarned = true
    return UNPROVEN
  }

  linkUp({ publicKey, serverId }: Link['remote']): void {
    if (this.isProven || !this.isMember(serverId, publicKey)) return
    this.isProven = true
    this.recorded = this.record()
  }

  /**
   * Judges a backend by the writers of its shared partition. An empty one passes, since it may have lost its data.
   * @throws ConfigError
   */
  requireKnownWriter(positions: readonly CellPosition[]): void {
    if (this.isProven || positions.length === 0 || positions.some(({ replica }) => this.knows(replica)))
      return
    throw new ConfigError(
      this.describeDoubt(`the servers that have written to the backend of ${this.settings.clusterId}`),
    )
  }

  /** Two meshes may well use the same names for their servers, so the key decides. */
  private isMember(serverId: string, publicKey: Uint8Array): boolean {
    const member = this.members.get(serverId)
    return member !== undefined && sameBytes(member.publicKey, publicKey)
  }

  /**
   * That is so for a server whose writes are here, and for one that has joined this Raft group meanwhile. A server without data
   * could load another mesh later, and relay between the two, so it passes only if no member is left to wait for.
   */
  private bringsNothingForeign({ features, replicaId }: Hello): boolean {
    const origin = originIn(features)
    const isBlank = origin === BLANK && features.includes(FIRST_LOAD_FEATURE)
    if (this.knows(replicaId) || (isBlank && !this.expectsMember())) return true
    const group = this.state.raftDisk.belongsTo || this.state.raftDisk.formerGroup
    return group !== '' && [false, true].some((isFormer) => origin === groupFeature(group, isFormer))
  }

  /** Only a lasting member returns with its key. The retirements are applied some time after the journal is open. */
  private expectsMember(): boolean {
    return [...this.members.values()].some(
      ({ memoryOnly, replica, retireAfterMs }) =>
        !memoryOnly && retireAfterMs === undefined && !this.state.partitions.gone.has(replica),
    )
  }

  private knows(replica: string): boolean {
    return this.state.partitions.shared.known(replica) > 0
  }

  private describeDoubt(strangers: string): string {
    const { clusterId, dataDir } = this.settings
    return (
      `${dataDir} does not name its mesh yet, and has never met ${strangers}. ` +
      `If it is from another mesh, start it with that one's settings, or give ${clusterId} an empty directory. ` +
      `If it is from ${clusterId}, run \`${namingCommand(dataDir, clusterId)}\`, and start the server again`
    )
  }

  /** A server can run on a full disk, so a failure only leaves the name to its next start. */
  private async record(): Promise<void> {
    const { clusterId, dataDir, logger } = this.settings
    await writeClusterFile(this.environment.disk, dataDir, clusterId).catch((error: unknown) => {
      if (!(error instanceof DiskError)) throw error
      logger.warn(
        { error },
        "the mesh's name could not be recorded in the data directory; the next start tries again",
      )
    })
  }
}
