/** The simulations of the gate and of the long run, as the arguments `workload:seeds` of `npm run sim`. */

/** These run from seed 1 on, and together they must reach what `simulation/coverage/expected.ts` lists. */
export const COVERING = wordsOf(`
  mixed:60 strong:20 withdrawals:20 items:10 grant-hunt:20 partial-view-hunt:8 term-hunt:8
  membership-hunt:4 membership:15 reporter-hunt:3 lost-disk-hunt:4 snapshot-hunt:4 founders:6 transfers:8
  renames:10 upper-case:3 retries:4 repeated-ids:4 retired-ids:1 requests:4 chests:8 containers:6 saves:6
  take-overs:65 fair:4 claimed-saves:6 reads:12 joins:8 mixed+packs:8 items+packs:3 withdrawals+packs:4
  freeing+packs:1 membership+packs:2 worlds+packs:2 expiry:10 altered-cells:6 alone:6 long-lives:1
  copy-hunt:12 older-copy-hunt:3 lock-hunt:16 checkpoints:4 crossings:4 last-holder-hunt:3 backends:14 distant:2
  moves:4 worlds:9 world-hunt:2 rollbacks:4 checkpoints+keepers:3 saves+keepers:2 take-overs+keepers:2
  backends+keepers:2 worlds+keepers:1 keeper-upkeep:3 keeper-retirement:8 renamed-saves+keepers:3 ageing:10
  disposables:3 histories:1 backups:6 mixed+beats:4 take-overs+keepers+beats:4
  withdrawals+beats:2 fair+beats:2 containers+beats:2 backups+beats:2 histories+beats:1
  ageing+beats:1 deals:28 cheats:4 storage-mod:20 chests+rationing:2 factory:6 engines:3
  mixed+keepers:1 withdrawals+keepers:1 chests+keepers:1 containers+keepers:1 transfers+keepers:1
  renames+keepers:1 freeing+keepers:1 claimed-saves+keepers:1 requests+keepers:1 membership+keepers:1
  crossings+keepers:1 mixed+rounds:6 take-overs+keepers+beats+rounds:2 deals+sick:3
  saves+lost:4 take-overs+keepers+lost:4 claimed-saves+lost:4 deals+lost:4 logins:4 failovers:4 everything:12 self-founding:8
`)

/** Fresh seeds draw from every workload. */
export const FRESH = wordsOf(`
  mixed:20 mixed+beats:10 withdrawals:10 strong:6 worlds:4 backends:4 ageing:4 ageing+beats:4 long-lives:1
  flood:1 take-overs:16 take-overs+keepers+beats:8 take-overs+keepers:3 renamed-saves+keepers:8
  mixed+packs:4 deals:8 cheats:8 engines:8 storage-mod:20
  chests+rationing:6 chests+keepers+rationing:2 containers+rationing:3 containers+keepers+beats+rationing:3
  transfers+rationing:2 crossings+rationing:2 withdrawals+rationing:2 requests+rationing:2 cheats+rationing:3
  mixed+rounds:8 take-overs+keepers+beats+rounds:4 withdrawals+rounds:3 factory+rounds:2
  lost-disk-hunt+rounds:2 membership+rounds:2 backups+rounds:2 disposables+rounds:2
  deals+sick:6 cheats+sick:6 fair+sick:4 take-overs+keepers+sick:4 backups+sick:2
  claimed-saves+sick:6 withdrawals+sick:4 requests+sick:2 mixed+keepers+sick:4
  saves+lost:10 take-overs+lost:8 take-overs+keepers+lost:6 fair+lost:6 claimed-saves+lost:8 backups+lost:4
  renamed-saves+keepers+lost:4 deals+lost:4 cheats+lost:4 factory+lost:2 disposables:2
  repeated-ids+lost:8 containers+lost:6 ageing+lost:3 histories+lost:2
  logins:10 failovers:8 logins+lost:6 logins+sick:2 factory:6 distant:4
  everything:20 everything+beats:2 everything+rounds:2 self-founding:16 others:2
`)

/** The gate runs the first seed of every workload and variant. */
export const FIRST_OF_EACH = [...COVERING.map((word) => word.replace(/\d+$/, '1')), 'others:1']

function wordsOf(text: string): string[] {
  return text.trim().split(/\s+/)
}
