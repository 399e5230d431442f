/**
 * Seeds that once failed, each with what happened in it. `npm run sim -- --past` runs them, and so does CI. A change of
 * the product may give a seed another history. So a defect also gets a test of its own where one can be written.
 */
export const PAST_SEEDS: readonly (readonly [seed: number, workload: string, what: string])[] = [
  // The mesh was called healed while its one link was dead and nobody could know: that takes half a minute.
  [135578580759246, 'strong', 'two servers, and the link between them falls silent'],
  // The node forgot to report the compensation to the application. test/node/withdrawals.test.ts has a small version of
  // this.
  [90013529475728, 'mixed', 'a compensation while the disk is full'],
  // Reserves were made up of what waits, counted at each look, and forgotten by their size.
  [38308624104904, 'transfers', 'the last item, and who once wanted many'],
  // A healed mesh takes as long as it takes to find out; then every read comes about, at STRONG, too.
  [82111144479126, 'reads', 'a majority behind links that fell silent'],
  // It showed what a server had spent before it showed the grant behind it: the ring is stopped first now.
  [117040566679665, 'transfers', 'a view of a ring that runs for ever'],
  // Lines that no ledger owes: those of the last moments before a backup, and of what a retry only recalls.
  [44764205709405, 'withdrawals', 'a backup of the moment after an operation'],
  [24734351234284, 'grant-hunt', 'a crash between an operation and its line, then a retry'],
  [56925327840785, 'grant-hunt', 'the end comes while a ledger is read'],
  // test/mesh/gossip/core/former-sums.test.ts and test/state/former-rights.test.ts have small versions of these.
  [19185120364774, 'withdrawals', 'the last holder of the end of a replica dies during a catch-up'],
  [50110994430720, 'withdrawals', 'rights of a former replica that left no write'],
  [57581906792087, 'moves', 'a server misses two moves, and finds the latest home in its own backend'],
  [114222695502518, 'membership', 'the only voter keeps a rotated secret, and loses its commit index'],
  [44945676436269, 'membership', 'a server that left runs again before its fence commits'],
  [65683955554926, 'membership', 'a retired server replays the release of its own cells'],
  [81859847836064, 'worlds', 'a server starts that had dropped a world after a restart'],
  [84472178274862, 'worlds', 'rights that came too late are fetched'],
  [54841624702828, 'worlds', 'rights that came too late are fetched'],
  [138569587367853, 'worlds', 'a server that hosts a world again asks for what it owes only'],
  [112052114089519, 'worlds', 'all servers of a healed mesh are in the strong group'],
  [18219850877754, 'worlds', 'a snapshot that waits for a full disk replaces no later one'],
  [48144105270849, 'worlds', 'a server is back although a full disk did not count its start'],
  [55151537021372, 'worlds', 'a server that cannot start leaves nothing running'],
  [5, 'copy-hunt', 'a copy of a server in another part of a split mesh shares no number with it'],
  [348, 'copy-hunt', 'a copy that first learns of lost writes leaves the rights of its original alone'],
  [87764118005755, 'copy-hunt', 'what the application acknowledged in a copy is not reported again'],
  [35454386260921, 'overdraw-hunt', 'an older copy has not freed what its replica freed later'],
  [36622564392960, 'withdrawals', 'nor has a replica that goes on after an older write'],
  [138820229340424, 'mixed', 'a number whose first write nobody holds any more'],
  [112370523822410, 'mixed', 'a number whose first write nobody holds any more'],
  [62646426659983, 'mixed', 'servers that nobody has introduced to each other cannot converge'],
  [62787547553269, 'withdrawals', 'a memory-only server that has left and lost its memory comes by itself'],
  [30469899428181, 'mixed', 'a memory-only server is back, and its new card does not come'],
  [102174086786104, 'mixed', 'a slow disk takes a write only after everybody had agreed'],
  [90947731857414, 'mixed', 'a backup knows few others'],
  [8941688040019, 'mixed', 'a backup knows few others'],
  [2108825432228, 'mixed', 'a backup knows few others'],
  [107212541063977, 'mixed', 'a backup knows few others'],
  [62091090176306, 'mixed', 'a restored server settles when those that it did not know have been heard'],
  [101004119026567, 'mixed', 'an older backup is put back, then a newer one'],
  [78060319911082, 'mixed', 'a reserve moves while the run ends'],
  [1617, 'partial-view-hunt', 'the restored replica was folded and released'],
  [86220026243478, 'mixed', 'the one peer that knew of the numbered form was cut off'],
  [131936192324708, 'withdrawals', 'a server that had lost its disk crashes later'],
  [45064504079500, 'founders', 'a founder without a disk dies before a learner knows the voters'],
  [67554374513272, 'altered-cells', 'freeing writes an altered cell again'],
  [20693264380067, 'altered-cells', 'a later write replaces an altered cell'],
  [122876230538283, 'grant-hunt', 'a pass reaches the disk just before a crash'],
  [112704409738493, 'last-holder-hunt', 'an operation is done, refused after a restart, and then recalled'],
  [119020320664968, 'backends', 'the last write meets the history of a second master'],
  [51402002039467, 'last-holder-hunt', 'a piece has half of the write that moved a grant to a page'],
  [66389524472169, 'copy-hunt', 'a copy spends a deposit that its original has yet to number'],
  [104910935315156, 'mixed', 'a grant comes while a leaving server waits for a silent receiver'],
  [13336421063149, 'long-lives', 'a memory-only server stops before it may number its writes'],
  [255, 'backends', 'a command is altered that lies before the snapshot'],
  [23147578847744, 'partial-view-hunt', 'items were passed to a former replica that has no cell of them'],
  [127688364034822, 'membership', 'a server that no member knew had granted rights to a retired one'],
  [62654654299658, 'membership', 'a server rotates the secret before it knows the keys of the voters'],
  [73247599765777, 'founders', 'a leader acknowledges a write while it exports its ended group'],
  [44832197255077, 'founders', 'a founder without disk and peers is dialled by a new server only'],
  [9543617592264, 'founders', 'a server loses its disk again while it has two votes of four'],
]
