/**
 * Where the search begins for mutants that few seeds catch: a seed that has caught it. A change of the product shifts all
 * runs, and the search then goes on from there. Default 1.
 */
export const FIRST_SEEDS: Readonly<Record<string, number>> = {
  'a-backed-withdrawal-may-overdraw': 4,
  'a-founder-without-a-disk-hands-over-in-two-steps': 39,
  'a-founder-without-a-disk-keeps-its-vote': 14,
  'a-line-is-written-before-its-operation-is-durable': 29,
  'a-renamed-item-moves-in-two-steps': 8,
  'a-request-that-comes-again-grants-again': 3,
  'a-restart-begins-the-running-time-anew': 4,
  'a-voter-goes-because-another-one-has-returned': 15,
  'all-servers-get-all-worlds': 3,
  'an-anchor-goes-without-a-look-at-its-transfers': 6,
  'an-id-that-waits-is-taken-up-in-another-way': 20,
  'any-copy-is-believed': 6,
  'confirmed-without-cover': 4,
  'entries-of-an-old-term-are-counted-for-commit': 13,
  'former-withdrawals-are-settled-before-all-is-known': 169,
  'grants-to-folded-replicas-are-lost': 8,
  'of-two-groups-both-end': 3,
  'raft-acknowledges-before-persist': 4,
  'requests-for-rights-never-expire': 3,
  'serve-a-stale-read': 3,
  'the-last-copy-of-a-world-goes-unforced': 4,
  'the-membership-of-a-snapshot-is-ignored': 7,
  'two-groups-go-on-side-by-side': 3,
  'unbounded-bulk-queue': 5,
  'vector-follows-the-last-delta-even-backwards': 26,
  'vote-for-a-log-that-is-behind': 6,
  'what-comes-back-in-a-cycle-stays': 4,
  'what-is-left-is-not-compared': 16,
}
