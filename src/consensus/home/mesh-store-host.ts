import type { GroupGuard } from '../group/group-guard.js'
import { FIRST_EPOCH, type GroupRecord } from '../group/raft-records.js'
import type { GroupEntry, StrongGroup } from '../group/strong-group.js'
import { FIRST_HOME, type Home } from './core/home.js'
import type { StoreHost } from './store-host.js'

/**
 * Hosts the strong keys in the Raft group. After a move, the group starts with the mover as its only voter, which
 * then adds the other servers.
 */
export class MeshStoreHost implements StoreHost {
  private isOpen = false
  private guard: GroupGuard | undefined

  constructor(
    private readonly strong: StrongGroup,
    private readonly replica: () => string,
  ) {}

  /** Called once this server may vote. In any home but the first, only a move may found the group. */
  start(guard: GroupGuard, entry: GroupEntry): void {
    this.guard = guard
    const isBarred = entry === 'found' && this.strong.home !== FIRST_HOME
    if (this.isOpen) guard.start(this.replica(), isBarred ? 'rejoin' : entry)
  }

  firstGroup(home: Home, start: { readonly index: number; readonly term: number }): GroupRecord {
    const node = this.replica()
    const configuration = { voters: [node], learners: [] }
    return {
      groupId: this.strong.newGroupId(home),
      epoch: FIRST_EPOCH,
      node,
      start: { ...start, configuration },
    }
  }

  open(home: Home, isMover: boolean): StrongGroup {
    this.isOpen = true
    this.strong.enterHome(home)
    this.guard?.start(this.replica(), isMover ? 'move' : 'rejoin')
    return this.strong
  }

  close(): void {
    this.isOpen = false
    this.guard?.leaveHome()
    this.strong.leaveHome()
  }
}
