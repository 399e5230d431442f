import type { DiskImage } from '../../../src/virtual/disk/store.js'
import { VOTERS } from '../../run/for-ageing.js'
import type { Run } from '../../run/run.js'
import { strongOf } from '../../strong/access.js'
import type { Games } from './games.js'
import type { Host } from './operator.js'

/** Keeps the backups of the lasting servers, and knows which of them may lose data. */
export class Disks {
  private readonly backups = new Map<Host, { readonly image: DiskImage; readonly atUs: number }>()

  constructor(
    private readonly run: Run,
    private readonly games: Games,
  ) {}

  takeBackups(): void {
    for (const server of this.run.members) this.takeBackup(server)
  }

  takeBackup(server: Host): DiskImage {
    const image = server.backUp()
    this.backups.set(server, { image, atUs: this.run.nowUs })
    return image
  }

  /** The backup of a server that has begun anew belongs to another one of its name. */
  dropBackup(server: Host): void {
    this.backups.delete(server)
  }

  hasBackup(server: Host): boolean {
    return this.backups.has(server)
  }

  restore(server: Host): void {
    const { atUs, image } = this.backups.get(server)!
    server.replaceDisk(image)
    this.run.cluster.diskReplaced(server.number, atUs)
    this.run.coverage.count('ageing', 'restore')
  }

  isDispensable(server: Host): boolean {
    return !this.games.withSessions.has(server)
  }

  /** If so, a voter's disk counts as lost from now on. */
  mayLose(server: Host): boolean {
    const { cluster, members } = this.run
    const { number } = server
    // A voter that has lost its power counts fully again only once a majority without it has answered.
    // A young group may not have promoted all three yet, and two voters cannot lose one.
    const areConfirmed = members.slice(0, VOTERS).every(({ node }) => {
      const raft = node && strongOf(node).status()?.raft
      return raft?.isConfirmed && raft.configuration.voters.includes(raft.id)
    })
    return this.isDispensable(server) && (number >= VOTERS || (areConfirmed && cluster.mayLoseDisk(number)))
  }
}
