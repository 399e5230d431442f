/** Path of the file that a member writes when its group ends. It contains the id of the group. */
export const ENDED_GROUP_FILE = /\/ended-group-(\w+)\.ndjson$/

/** A write that a strong group has acknowledged, in a run in which there may be more than one group. */
export interface GroupWrite {
  readonly key: string
  readonly groupId: string
  readonly server: number
  /** A majority of the voters had disks when it was acknowledged. */
  readonly isKept: boolean
}

/** What strong groups that may end have acknowledged to the harness. */
export class GroupWrites {
  readonly acknowledged: GroupWrite[] = []
  /** Texts of the files of ended groups on a disk that was lost later. */
  readonly lostFiles: string[] = []
  /** Servers whose operator recovers the group at their next start. */
  readonly recoveries = new Set<number>()
  /** The server that an operator has given `found: true`, because the mesh could not choose its founder. */
  namedFounder: number | undefined
  /** Whether an operator has recovered the group on a server that lacked changes of anchors or transfers. */
  areSomeGivenUp = false
}
