/** The workloads that aim faults at members of the strong group, with their numbers of servers and voters. */
export const HUNTS: ReadonlyMap<string, { readonly servers: number; readonly voters: number }> = new Map([
  ['leader-hunt', { servers: 3, voters: 3 }],
  ['term-hunt', { servers: 3, voters: 3 }],
  ['membership-hunt', { servers: 5, voters: 5 }],
  ['lost-disk-hunt', { servers: 3, voters: 3 }],
  ['lock-hunt', { servers: 3, voters: 3 }],
  ['world-hunt', { servers: 3, voters: 3 }],
  ['older-copy-hunt', { servers: 3, voters: 3 }],
  ['snapshot-hunt', { servers: 4, voters: 3 }],
])
