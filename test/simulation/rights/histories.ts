import type { Circumstance } from '../../../simulation/rights/circumstances.js'

/** An heir ends up with a grant to d@1, of which no write is left. */
const INHERITED_LOAN = `start d; link d a; wipe a; start a; link a c; commit d; deposit a 1; link a d; send d a;
  grant a d 1; commit a; send a d; wipe a; start a; link a b; commit a; send a b a@3;
  link c d; send d c a@2; wipe a; wipe d; commit c; send c b a@2; retire b a@3; round;
  round; round; round; round; round; calm; calm; calm`

const SPENT_LOAN = 'deposit b 2; grant b a 2; calm; withdraw a 2; calm; wipe a; start a; calm; calm; backup b'
/** Only c keeps the lender's redirected grant, and only a keeps the cell that includes the borrower's. */
const REDIRECT = 'tick a; commit a; send a b; tick b; commit b; send b c b@1; commit c; restore b'

/** The claimant a@4 and the heir c have both folded a loan of a@1. */
const RIVAL_FOLDS = `deposit a 2; grant a b 1; commit a; start e; link e a; send a c a@1; apply e; wipe a;
  start a; link a c; link a e; send c a a@1; send a e a@1; wipe a; start a; link a c;
  commit a; send a c a@3; wipe a; start a; link a e; send e a a@1; wait a; tick a; age a;
  tick a; commit a; commit a; withdraw a 2; commit a; start d; link d a; send a d;
  retire c a@3; commit c; apply b; report b; report c; apply b; report b; apply c; tick c;
  commit c; tick c; commit c; send c b; link d b; send d b`

/** Histories that have doubled items or put them out of reach, each with the excuses that it still needs. */
export const HISTORIES: Readonly<Record<string, { steps: string; needs: Circumstance[] }>> = {
  'a claim before the member list is loaded': {
    needs: [],
    steps: `deposit a 2; round; grant a c 1; commit a; send a c; wipe a; start a; link a b; send b a a@1;
      wait a; tick a`,
  },
  'a recovery that forgets an heir, who folds beside a claimant': {
    needs: ['lost-log'],
    steps: `deposit a 2; calm; calm; backup c; wipe a; retire b a@1; report b; apply c; report c; apply b;
      report b; apply b; restore c; start a; link a c; wait c; recover c; link a c; link a b; wait a;
      commit a; send a b; send a c; commit b; commit c; send b a; send c a; tell b a; tell c a; apply a;
      wait a; tick a; commit a; tick b; commit b; tick b; commit b`,
  },
  'a claim of a replica that is retired': {
    needs: [],
    steps: `deposit a 2; round; wipe a; retire b a@1; start a; report b; apply c; report c; apply b;
      report b; apply b; tick b; commit b; link a b; send b a a@1; isolate a; wait a; tick a`,
  },
  'a claim, and a retirement that knows nothing of it': {
    needs: [],
    steps: `deposit a 2; round; wipe a; start a; link a b; link a c; send b a; tell b a; isolate a;
      wait a; tick a; retire b a@1; round; round; round; round; round`,
  },
  'a claim that is given back after the reclaim': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; round; start d; link d a; withdraw a 2; commit a; send a d; wipe a; start a;
      link a b; link a c; send b a; tell b a; wait a; tick a; close a; link a d; send d a; tick a;
      isolate a; retire b a@1; apply c; report c; report b; apply b; report b; apply b; tick b;
      commit b; tick b; commit b; link a b; send b a; commit a; commit a; send a b`,
  },
  'a claim that is given back while a retirement is on its way': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; round; start d; link d a; withdraw a 2; commit a; send a d; wipe a;
      propose b a@1; start a; link a b; link a c; commit a; send a b; send a c; commit b; commit c;
      send b a; tell b a; tell c a; commit a; deposit a 1; close a; wait a; tick a; close a;
      link a d; send d a; tick a; apply b; apply c; apply a; commit a; report a; report c;
      report b; apply b; report b; apply b; send a b a@1; commit b; tick b; commit b; tick b;
      commit b; send b a; commit a; commit a`,
  },
  'a lender of whom the heir hears at the end': {
    needs: [],
    steps: `deposit a 1; round; start d; link d a; send a d; deposit d 2; grant d a 2; wipe a;
      retire b a@1; round; round; round; round; round; link c d; tick b; tell c b; send d c d@1`,
  },
  'the same lender, and an heir that restarts before it learns of the end': {
    needs: [],
    steps: `deposit a 1; round; start d; link d a; send a d; deposit d 2; grant d a 2; wipe a; retire b a@1;
      round; round; round; round; round; tick b; tell c b; tick b; apply c; kill b; link b d; wait b;
      send d b; isolate b; start a; link a c; link c d; send c d; apply d; tick d; commit d`,
  },
  'a borrower that leaves no write': {
    needs: [],
    steps: `start d; link d b; deposit b 2; grant b d 1; wipe d`,
  },
  'an heir that loses its disk during a fold': {
    needs: [],
    steps: `deposit b 2; grant b a 2; round; grant a b 1; commit a; send a b; wipe a; send b c a@1;
      start a; link a b; link a c; send c a a@1; wait a; tick a; commit a; age a; tick a; commit a;
      tick a; commit a; send a b; kill b; link b c; wait b; wipe a; retire b a@2; apply c;
      commit c; report c; report b; apply b; report b; apply b; commit b; tick b; commit b;
      start d; link d b; commit b; send b d; wipe b; start b; link c b; send c b c@1; apply b;
      report b; send c b a@1; apply b; commit b; apply c; report c; report b; apply b; report b`,
  },
  'an heir that awaits writes beyond the final number': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; round; start d; link d a; withdraw a 1; commit a; send a d; wipe a;
      retire b a@1; apply c; report c; report b; apply b; report b; apply b; wipe b; start b;
      link b c; apply b`,
  },
  'an heir of its own name that is restored': {
    needs: [],
    steps: `wipe b; retire a b@1; start b; wipe a; start a; link a b; link a c; apply c;
      start d; send c a b@1; send a b b@1; wipe a; report c; start a; link a c; commit a;
      send a c a@3; link d b; link d c; wipe a; retire c a@3; start a; commit b; wipe d;
      start d; link d a; link d b; apply b; report b; apply b; report b; commit b;
      backup b; restore b`,
  },
  'a restore while the holder of its last write is away': {
    needs: ['unnoticed-restore'],
    steps: `deposit a 2; calm; backup a; withdraw a 2; commit a; send a c; rewind a; link a b; wait a`,
  },
  'a loan that its restored lender has spent again, whose debt keeps other withdrawals open': {
    needs: ['unnoticed-restore'],
    steps: `deposit b 2; grant b a 2; commit b; send b a; start d; link d a; deposit d 1; send a d; commit d;
      send d a d@1; start e; link e a; apply e; overdraw a 1; commit a; send a e; wipe a; link c d;
      link d b; backup d; grant d c 1; commit d; send d b; rewind d; send b c d@1; start a; link a d;
      withdraw c 1; wait d; withdraw d 2; commit d; send d a; rewind d`,
  },
  'a compensation that its restored server has forgotten': {
    needs: ['unnoticed-restore'],
    steps: `deposit b 2; grant b a 2; wipe a; overdraw b 1; commit b; start a; link a b; backup b; commit a;
      send a b a@2; settle b; commit b; send b c b@1; rewind b; link a b; wait b; commit b`,
  },
  'a fold that its restored heir has forgotten': {
    needs: ['unnoticed-restore'],
    steps: `deposit b 2; grant b a 2; commit b; send b a; backup a; withdraw a 2; commit a; send a c;
      rewind a; link a c; retire b a@1; backup c; report b; commit c; apply c; report c; apply b;
      report b; apply c; tick c; commit c; tick c; commit c; send c b; rewind c; link a b; link a c;
      tick b; commit b; send b a b@1; wait c; send a c b@1`,
  },
  'a restore while all peers are away': {
    needs: [],
    steps: `deposit a 2; calm; backup a; withdraw a 2; calm; rewind a; wait a; age a; tick a; withdraw a 2`,
  },
  'a retirement that is on its way during a claim': {
    needs: [],
    steps: `deposit a 2; calm; wipe a; propose b a@1; start a; link a b; link a c; commit a; send a b; send a c;
      commit b; commit c; send b a; tell b a; tell c a; wait a; tick a; withdraw a 2`,
  },
  'the same, while an earlier retirement of the name is open': {
    needs: ['claim-and-retirement'],
    steps: `start e; calm; calm; stop e; wipe a; retire b a@1; calm; calm; calm; start a; calm; calm; deposit a 2; calm;
      wipe a; propose b a@2; start a; link a b; link a c; commit a; send a b; send a c; commit b; commit c;
      send b a; tell b a; tell c a; apply a; wait a; tick a; apply a; age a; tick a; withdraw a 2`,
  },
  'an open withdrawal that a retirement overlooks': {
    needs: [],
    steps: `deposit b 2; calm; overdraw a 1; start d; link d a; commit a; send a d; wipe a; retire c a@1;
      round; round; round`,
  },
  'a claim that is given back before it is durable': {
    needs: ['unknown-holder'],
    steps: `deposit b 2; grant b a 2; commit b; send b a; withdraw a 2; start d; link d a; commit a; send a d; wipe a;
      start a; link a b; link a c; send b a; wait a; commit a; send a b a@2; send a c a@2; commit b; tell b a;
      commit c; tell c a; tick a; close a`,
  },
  'only a stranger holds the refund of a withdrawal, which the next incarnation refunds again': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; grant a b 1; commit a; send a b; overdraw a 1; commit a; send a c; wipe a;
      start a; link a b; link a c; commit a; send a b; commit b; tell b a; send a c; commit c;
      send c a a@1; tell c a; wait a; withdraw b 2; commit b; send b a; settle a; send a c b@1;
      commit a; start d; link d a; send a d; wipe a; start a; link a b; link a c; send c a c@1;
      send c a a@1; send c a b@1; send c a a@2; wait a; commit a; send a b a@3; send a c a@3;
      commit c; tell c a; commit b; tell b a; settle a`,
  },
  'a withdrawal whose confirmation only an unknown server holds': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; grant a b 1; commit a; send a c; wipe a; start a; link a c; send c a a@1; kill a;
      start d; link d a; tick a; overdraw a 1; backup b; restore b; age a; tick a; commit a; commit a;
      tick a; commit a; link a c; tick a; commit a; send a c a@2; wipe b; start b; link b a;
      deposit a 1; settle a; commit b; commit a; send a d; wipe a; start a; link a b; link a c;
      send c a c@1; send c a b@1; send c a a@2; send b a b@3; wait a; commit a; send a b a@3;
      send a c a@3; commit b; commit c; tell b a; tell c a; settle a; collect a`,
  },
  'a reclaim whose every copy is lost': {
    needs: ['lost-reclaim'],
    steps: `deposit b 2; grant b a 2; commit b; send b a; withdraw a 2; commit a; send a b a@1; commit b;
      start d; link d a; send a d; wipe a; propose c a@1; apply c; report c; apply b; report b;
      apply b; report b; apply b; tick b; commit b; backup c; tick b; commit b; send b c; commit c;
      tell c b; tick b; commit b; send b c; commit c; tell c b; tick b; tell c b; tick b; restore c;
      wipe b`,
  },
  'a borrower that only the heir of its lender names': {
    needs: [],
    steps: `start d; link d a; wipe a; start a; link a c; commit d; deposit a 1; link a d; send d a;
      grant a d 1; commit a; send a d; wipe a; start a; link a b; commit a; send a b a@3; link c d;
      send d c a@2; wipe a; wipe d; commit c; send c b a@2; propose b a@3; apply b; commit b;
      report b; apply c; report c; apply b; report b; apply b; tick b; commit b; tick b; commit b;
      send b c; commit c; tell c b; tick b; commit b; send b c; tell b c; commit c; tell c b;
      report b; tick b; collect b; tell c b`,
  },
  'the same borrower, who learns of that retirement before its load': {
    needs: [],
    steps: `${INHERITED_LOAN}; start d; link d b; link d c; apply d; wait d; tick d; commit d; apply d; tick d`,
  },
  'the same borrower, who also crashes before its load': {
    needs: [],
    steps: `${INHERITED_LOAN}; start d; link d b; link d c; wait d; apply d; commit d; crash d; tick d; commit d; tick d`,
  },
  'a debt from a returned claim, which the next incarnation covers': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; grant a b 1; commit a; send a c; wipe a; start a; link a c; link a b; commit a;
      send a c; commit c; send c a a@1; tell c a; send a b; commit b; send b a b@1; send b a c@1;
      tell b a; wait a; tick a; withdraw a 1; commit a; start d; link d a; send a d; commit d; wipe a;
      start a; link a b; link a c; send b a b@1; send b a a@1; send b a c@1; send b a a@2; wait a;
      commit a; send a b a@3; send a c a@3; commit b; tell b a; commit c; tell c a; tick a; link a d;
      send d a; grant a d 1; tick a; tell c a; overdraw a 1; commit a; send a d; wipe a; tick d`,
  },
  'a retired name that comes back through a half-loaded newcomer': {
    needs: ['only-newcomers'],
    steps: `deposit a 2; commit a; send a b; wipe a; start a; link a b; commit a; send a b; commit b;
      send b a a@1; start d; link d a; send a d; wipe a; retire b a@2; apply c; report c; report b;
      apply b; report b; apply b; tick b; commit b; start a; link a d; send d a a@2; send d a a@1;
      wait a; tick a`,
  },
  'a cover that is redirected to an heir': {
    needs: [],
    steps: `deposit a 2; commit a; send a b; wipe a; start a; link a b; commit a; send a b; commit b;
      wipe a; retire b a@2; start a; report b; apply c; report c; apply b; report b; apply b; tick b;
      commit b; tick b; commit b; wipe a; start a; backup b; rewind b; link b a; wait b; commit b;
      send b a; rewind b; link b a; link b c; wait b; link a c; overdraw a 1; commit a; send a c;
      wipe a; propose c a@4; start a; link a b; link a c; send c a c@1; send c a a@1; send c a b@1;
      send c a a@2; send c a a@4; tell c a; commit b; send b c b@2; tell b c; send b a b@2; wait a;
      apply a; report a; settle a`,
  },
  'a loan that is redirected to a fold, of which every copy is then lost': {
    needs: [],
    steps: `deposit a 2; grant a b 1; commit a; send a b; grant b a 1; commit b; backup b; wipe a; start a;
      link a b; link a c; send b a; wait a; commit a; send a b; send a c; commit c; tell c a; commit b;
      tell b a; tick a; commit a; send a c; age a; tick a; commit a; tick a; commit a; send a b; tick b;
      commit b; send b a b@1; send a c b@1; restore b; wipe a`,
  },
  'a redirected loan, where only the beginning of the fold survives': {
    needs: [],
    steps: `${SPENT_LOAN}; age a; tick a; commit a; send a c; ${REDIRECT}; wipe a`,
  },
  'a redirected loan, whose receiver is restored to before its fold': {
    needs: ['lost-fold'],
    steps: `${SPENT_LOAN}; backup a; age a; tick a; commit a; ${REDIRECT}; rewind a`,
  },
  'a redirected loan that hides the debt of a provisional withdrawal': {
    needs: ['lost-fold'],
    steps: `${SPENT_LOAN}; deposit c 2; commit c; send c a; withdraw c 2; commit c; overdraw a 2; commit a;
      send a c; age a; tick a; commit a; ${REDIRECT}; wipe a`,
  },
  'a loan that is redirected to an heir, whose fold is lost': {
    needs: ['lost-fold'],
    steps: `start d; calm; calm; deposit c 2; grant c a 2; calm; withdraw a 2; calm; backup c; wipe a;
      retire b a@1; report b; apply c; report c; apply d; report d; apply b; report b; apply b; apply c;
      apply d; tick b; commit b; tick b; commit b; send b c; tick c; commit c; send c d c@1; commit d;
      restore c; wipe b`,
  },
  'a reclaim whose proposer has not met the claimant': {
    needs: [],
    steps: `start d; link d a; send a d; deposit d 1; grant d a 1; wipe a; propose b a@1; start a;
      link a b; link a c; send b a b@1; send b a a@1; send b a c@1; wait d; commit d; wait a;
      commit a; send a b a@2; send a c a@2; commit b; tell b a; commit c; tell c a; tick a;
      link a d; send d a; tick a; apply b; report b; apply c; report c; apply d; report d; apply d;
      report d; send a d a@2; link d b; link d c; apply d; tick d; commit d; tick d; commit d`,
  },
  'a settlement by a replica that a retirement knows nothing of': {
    needs: [],
    steps: `deposit a 2; grant a b 1; commit a; send a c; overdraw c 1; commit c; send c b; wipe a;
      start a; link a c; send c a a@1; overdraw a 1; commit a; send a c a@2; send c b a@2; wipe a;
      start a; link a c; link a b; commit a; send a c; commit c; send a b; wipe a; propose c a@3;
      start a; link a b; link a c; commit b; send b a b@1; send b a a@1; send b a c@1;
      send b a a@2; send b a a@3; tell b a; wait a; settle a; collect a; commit a; start d;
      link d a; send a d; apply c; report c; tick c; settle c; commit d; apply b; report b; tick a;
      tick a; apply b; report b; tick b; settle b; commit b; apply b; report b; tick b; settle b;
      commit b; tick b; settle b; collect b; commit b; send b c; tell b c; settle c; collect c;
      tick b; settle b; tick a; start e; link e a; link e b; link e c; link e d; wait e; apply e;
      send d e a@4; send e b a@4`,
  },
  'the same reclaim, after the first report to name the claimant has lapsed': {
    needs: [],
    steps: `start d; link d a; send a d; deposit d 1; grant d a 1; wipe a; propose b a@1; start a;
      link a b; link a c; send b a b@1; send b a a@1; send b a c@1; wait d; commit d; wait a;
      commit a; send a b a@2; send a c a@2; commit b; tell b a; commit c; tell c a; tick a;
      link a d; send d a; tick a; apply b; report b; apply c; report c; wipe b; retire c b@1;
      apply d; report d; apply d; report d; send a d a@2; link d b; link d c; apply d; tick d;
      commit d; tick d; commit d`,
  },
  'an unknown holder that bears the name of a retired server': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; start d; link d a; commit a; send a d; wipe a; start a; link a d; link a b;
      link a c; commit a; send a d; commit d; send d a d@1; send d a a@1; send d a b@1;
      send d a c@1; tell d a; send a b; commit b; tell b a; send a c; commit c; tell c a; wait a;
      tick a; withdraw a 1; commit a; wipe d; start d; link d a; send a d; wipe a; retire b a@2;
      report b; apply c; report c; retire c d@1; apply b; report b; apply b; tick b; commit b;
      tick b; commit b`,
  },
  'a replacement whose only peer loses its disk before the member list is loaded': {
    needs: ['unknown-holder'],
    steps: `wipe a; start a; wipe a; start a; wipe a; start a; wipe a; start a; link a c; deposit a 2;
      commit a; start d; link d a; send a d; withdraw a 2; commit a; send a c; send c b a@5;
      wipe a; start a; link a c; wipe c; start c; link c a; link c d; send d c a@5; wait a;
      send c a a@5; tick a`,
  },
  'a debt from a lost loan, which the next incarnation covers': {
    needs: [],
    steps: `deposit c 5; calm; deposit b 2; grant b a 2; commit b; send b a; withdraw a 2; overdraw a 1;
      commit a; send a c a@1; commit c; wipe b; start b; wipe a`,
  },
  'a debt from a voided claim, which the next incarnation covers': {
    needs: ['claim-and-retirement'],
    steps: `deposit b 2; grant b a 2; commit b; wipe a; propose b a@1; start a; link a b; link a c;
      send b a b@1; send b a a@1; send b a c@1; wait a; commit a; send a b a@2; send a c a@2;
      commit b; tell b a; commit c; tell c a; deposit a 1; close a; tick a; apply b; apply a;
      report a; commit a; send a b a@2; wipe a; propose b a@2; start a; link a b; link a c;
      send b a b@1; send b a a@1; send b a c@1; send b a a@2; wait a; apply a; commit a;
      send a b a@3; send a c a@3; commit b; tell b a; commit c; tell c b; tell c a; report a;
      collect a; tick a; apply b; report b; apply a; report a; apply c; report c; tell c a;
      apply a; report a; tick a; apply b; report b; tick b; wipe c; start d; link d b; commit b;
      tick a; withdraw a 1; commit a; tick b; commit b; send b a b@1; tell b d; overdraw a 1;
      commit a; send a b; wipe a`,
  },
  'a loan to a retired server that its restored lender has forgotten': {
    needs: ['diverged-copies', 'unnoticed-restore'],
    steps: `deposit a 2; grant a b 1; commit a; send a b; wipe a; start a; wipe a; start a; wipe a;
      start a; link a b; commit a; send a b a@4; backup b; grant b a 1; commit b; send b c;
      rewind b; start e; link e b; link e c; apply e; tell e b; wait b; wipe a; retire c a@4;
      apply b; commit b`,
  },
  'a loan that both a claimant and an heir have folded': {
    needs: ['unknown-holder'],
    steps: RIVAL_FOLDS,
  },
  'an heir that inherits a replica, and then the claimant that has folded its loan': {
    needs: ['claim-and-retirement'],
    steps: `deposit b 2; grant b a 2; commit b; send b a; grant a b 1; commit a; send a c; wipe a;
      propose b a@1; start a; link a b; link a c; commit a; send a b; commit b; send b a b@1;
      send b a c@1; tell b a; send a c; commit c; send c a a@1; tell c a; wait a; tick a; age a;
      tick a; commit a; commit a; tick a; commit a; apply b; apply c; report c; start d;
      link d a; send a d; wipe a; start a; wipe a; start a; wipe a; start a; link a b; link a c;
      report b; apply a; report a; commit a; send a b a@5; send a c a@5; apply b; report b;
      apply c; collect b; tick c; wipe a; propose c a@5; start a; link a b`,
  },
  'the same among newcomers': {
    needs: ['only-newcomers', 'unknown-holder'],
    steps: `${RIVAL_FOLDS}; wipe a; retire b a@4`,
  },
  'a claimant that inherits the heir of its former replica': {
    needs: ['only-newcomers', 'unknown-holder'],
    steps: `${RIVAL_FOLDS}; calm; calm; calm; calm; wipe c; retire b c@1`,
  },
  'an heir whose only source has merged writes beyond the final number': {
    needs: [],
    steps: `deposit b 2; start d; backup c; wipe a; start a; wipe a; start a; link a b; link a c;
      commit a; send a b; commit b; send b a b@1; send a c; commit c; overdraw a 1; link d a;
      commit a; send a d; wipe a; retire c a@3; report c; apply b; report b; apply b; report b;
      wipe b; start b; link b c; apply b; rewind c`,
  },
  'a claim that ignores the report of a new server under a retired name': {
    needs: [],
    steps: `deposit a 2; commit a; send a c; wipe a; retire c a@1; commit c; apply b; report b;
      report c; apply b; report b; apply c; tick c; commit c; tick c; commit c; start a;
      link a c; backup c; withdraw c 2; commit c; send c a; rewind c; link c a; link c b;
      wait c; link a c; commit c; send c b c@2; commit b; tell b c; tick c`,
  },
  'a claim that takes the report of a retired server for that of its namesake': {
    needs: [],
    steps: `start e; calm; deposit c 2; round; round; withdraw c 2; commit c; send c e; commit e;
      isolate e; wipe c; start c; link c a; link c b; round; round; wipe a; retire c a@1;
      apply b; start a; link a e; send e a; link a b; send b a; apply a; commit a; send a b a@2;
      commit b; send b c; isolate a; wipe e; retire c e@1; wait c; round; round; round; round;
      round; round; tick c`,
  },
  'a replacement that asks for rights beside its standing report, before it has loaded the members': {
    needs: [],
    steps: `start d; calm; calm; deposit a 2; calm; stop d; round; isolate a; start d; wipe d; start d;
      link d a; wait d; commit d; send d a; grant a d 1; commit a; send a d; wipe a; retire c a@1;
      round; round; round; round; round; round`,
  },
  'a standing report that names a new server under a retired name': {
    needs: [],
    steps: `start e; calm; deposit c 2; round; round; wipe a; retire c a@1; round; round; round;
      round; round; round; start a; link a e; send e a; apply a; commit a; send a e; commit e;
      link a c; withdraw c 2; commit c; send c a; commit a; stop e; isolate a; wipe c; start c;
      link c b; send b c; apply c; wait c; round; round; round; round; round; round; tick c`,
  },
  "a loan that reaches its lender's journal after the borrower's fold": {
    needs: [],
    steps: `deposit b 2; grant b a 2; wipe a; start a; link a c; commit a; send a c; start d; link d a;
      send a d; deposit d 1; grant d a 1; wipe a; propose c a@2; start a; link a c; link a d;
      commit a; send a c; commit c; send c a c@1; send c a a@1; apply c; report c; send c a b@1;
      send d a a@2; commit a; apply a; report a; number d; apply b; report b; apply a; report a;
      apply c; tick c; commit c`,
  },
  'a restart after a load from a newcomer that knows only the lost server': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; round; start d; link a d; send a d a@1; grant a c 1; commit a; send a c;
      wipe a; start a; link a d; send d a a@1; kill d; link a d; wait a; wait d; tell d a;
      commit a; kill a; tick a`,
  },
  'a restart after a first load that has ended without peers': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; round; grant a c 1; commit a; send a c; wipe a; start a; kill a; commit a;
      link a b; send b a a@1; kill a; tick a`,
  },
  'a loan to a lost server that two rival folds inherit': {
    needs: ['only-newcomers'],
    steps: `deposit b 2; grant b a 2; deposit a 1; commit a; send a c; wipe a; commit c; start d;
      propose b a@1; apply b; report b; apply c; report c; apply b; report b; apply c; tick c;
      start a; link a d; link a c; commit a; commit c; send c a a@1; kill a; tick a; age a;
      tick a; commit a; commit a`,
  },
  'a provisional withdrawal behind one that two rival folds subtract': {
    needs: ['only-newcomers'],
    steps: `deposit b 2; grant b a 2; commit b; send b a; withdraw a 2; commit a; send a c; wipe a;
      start d; propose b a@1; apply b; report b; apply c; commit c; report c; apply b;
      report b; apply c; tick c; start a; link a d; link a c; commit a; overdraw b 1;
      commit c; send c a a@1; kill a; tick a; age a; tick a; commit a; commit a; tick a;
      commit a`,
  },
  'a replacement that has loaded from an empty newcomer, and restarts alone': {
    needs: ['only-newcomers'],
    steps: `deposit b 2; grant b a 2; commit b; send b a; withdraw a 2; commit a; send a c; wipe a;
      commit c; start d; propose b a@1; apply b; report b; apply c; report c; apply b;
      report b; apply c; tick c; start a; link a d; link a c; commit a; commit c;
      send c a a@1; kill a; tick a; age a; tick a; commit a; commit a; tick a; commit a`,
  },
  'a retired server of which only an unknown holder has writes': {
    needs: ['unknown-holder'],
    steps: `start e; wipe a; link c e; apply e; start a; link a e; start d; link d a; deposit d 1;
      commit d; send d a d@1; send a e; wipe d; wipe a; start a; wipe a; start a; link a e;
      send e a d@1; retire a d@1; apply c; report c; wipe a; start a; link a b; commit a;
      send a b a@5; apply b; report b; apply a; report a`,
  },
  'a holder that only a retired peer has known': {
    needs: ['unknown-holder'],
    steps: `deposit a 2; grant a b 1; commit a; send a b; send a c; start d; wipe a; start a;
      wipe a; start a; wipe a; start a; link a c; link a d; commit a; send a c; commit d;
      send d a d@1; backup b; link b d; grant b c 1; commit b; send b d; restore b;
      link b a; link b c; wipe a; retire c a@4; commit c; send c b; wait b; apply b; commit b;
      send b c; report c; commit c; tell c b; report b; apply b; report b; tick b; apply c;
      tick c; commit c; tick c; commit c; send c b; link d c; send d c`,
  },
  'a crash during the first load': {
    needs: [],
    steps: `deposit a 2; round; grant a c 1; commit a; send a c; wipe a; start a; link a b; send b a a@1;
      commit a; crash a; tick a`,
  },
}
