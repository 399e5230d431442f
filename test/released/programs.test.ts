/** Programs of earlier releases run with today's build, and their servers work in one mesh with today's. */
import '../without-async-hooks.js'
import t from 'tap'
import { withoutMariaServer } from '../backends/sql/private-mariadb.js'
import { checkForwarding, SERVICES } from './backends.js'
import { checkBackupOfRelease, checkLaterServer, checkMixedHold } from './backups.js'
import { checkKeptDeals, checkMixedDeals } from './deals.js'
import { checkDormancy } from './dormant.js'
import { checkExamples } from './examples.js'
import { checkMixedGame } from './game.js'
import {
  checkMarkedJournal,
  checkMixedState,
  checkMixedTables,
  checkOwnFields,
  checkThrowingLoad,
} from './game-files.js'
import { checkMixedVersions } from './game-versions.js'
import { checkSummedLines } from './history.js'
import { checkJava, checkJavaSave, checkOvertakenOffer } from './java.js'
import { checkMissedByHold, checkStandingReport } from './lost-servers.js'
import { checkMixedMesh, checkNewerKeys, checkSaves } from './mixed-mesh.js'
import { checkChosenDatabase } from './mysql-urls.js'
import { buildReleases, today } from './releases.js'
import { checkSurface, surfaceOf } from './surface.js'
import { checkTakeOver } from './take-over.js'

const [{ releases, remove }, current] = await Promise.all([buildReleases(), today()])

t.test("today's surface contains that of each release", async (t) => {
  const names = await surfaceOf(current)
  for (const release of Object.values(releases)) await checkSurface(t, release, names)
})

// This runs alone, because it is bound by this thread, and a stop has only 15 seconds to write its pack.
t.test('a large directory of 0.2.0 falls asleep, and feeds a server of that release', (t) =>
  checkDormancy(t, releases['0.2.0'], current),
)

t.test('programs and mixed meshes', async (t) => {
  t.teardown(remove)
  // These checks mostly wait for their servers.
  t.jobs = 3
  for (const release of Object.values(releases).reverse())
    t.test(`the examples of ${release.name} run unchanged`, (t) => checkExamples(t, release))
  for (const version of ['0.2.0', '0.3.0'] as const)
    t.test(`a Java program of ${version} runs with its client and with today's`, (t) =>
      checkJava(t, releases[version], current),
    )
  for (const version of ['0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'] as const)
    t.test(`the Java programs of ${version} compile, and its client plays beside today's node`, (t) =>
      checkJavaSave(t, releases[version], current),
    )
  for (const version of ['0.1.0', '0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0'] as const)
    for (const founder of ['old', 'new'] as const)
      t.test(`a server of ${version} works in one mesh with today's, led by the ${founder} one`, (t) =>
        checkMixedMesh(t, releases[version], current, founder),
      )
  t.test("a server of 0.2.0 works in one mesh with today's, and leads it", (t) =>
    checkMixedMesh(t, releases['0.2.0'], current, 'old'),
  )
  t.test('a server of 0.2.0 hands a save over, and is sent no mark that it cannot read', (t) =>
    checkSaves(t, releases['0.2.0'], current),
  )
  t.test('a server of 0.3.0 doubles nothing beside take-overs and a keeper', (t) =>
    checkTakeOver(t, releases['0.3.0'], current),
  )
  t.test('a standing report does no harm among servers of 0.5.0', (t) =>
    checkStandingReport(t, releases['0.5.0'], current),
  )
  t.test('a server of 0.5.0 cannot hold, and a backup says so', (t) =>
    checkMissedByHold(t, releases['0.5.0'], current),
  )
  t.test("a server of 0.6.0 reads the sums of today's containers", (t) =>
    checkSummedLines(t, releases['0.6.0'], current),
  )
  t.test("today's command backs up a server of 0.6.0", (t) =>
    checkBackupOfRelease(t, releases['0.6.0'], current),
  )
  t.test("a server of 0.6.0 holds for today's backup", (t) => checkMixedHold(t, releases['0.6.0'], current))
  t.test('a restored mesh refuses a later server of 0.6.0', (t) =>
    checkLaterServer(t, releases['0.6.0'], current),
  )
  t.test("a player moves between a game of 0.7.0 and today's", (t) =>
    checkMixedGame(t, releases['0.7.0'], current),
  )
  t.test("a keeper of 0.8.0 copies the lines of today's deals", (t) =>
    checkKeptDeals(t, releases['0.8.0'], current),
  )
  for (const version of ['0.8.0', '0.9.0'] as const) {
    t.test(`two players deal on a game of ${version} and on today's in turn`, (t) =>
      checkMixedDeals(t, releases[version], current),
    )
    t.test(`a registry of ${version} and today's follow each other`, (t) =>
      checkMixedTables(t, releases[version], current),
    )
    t.test(`a state keeps the edits of ${version} and of today's`, (t) =>
      checkMixedState(t, releases[version], current),
    )
  }
  t.test('a game of 0.8.0 keeps the database that its MariaDB chooses', { skip: withoutMariaServer }, (t) =>
    checkChosenDatabase(t, releases['0.8.0'], current),
  )
  t.test('a Java program of 0.8.0 is told of an offer that its release overtakes', (t) =>
    checkOvertakenOffer(t, releases['0.8.0'], current),
  )
  t.test('a program of 0.8.0 whose load throws is told what to return', (t) =>
    checkThrowingLoad(t, releases['0.8.0'], current),
  )
  t.test('rows with a version or a creator of their own are adopted as in 0.9.0', (t) =>
    checkOwnFields(t, releases['0.9.0'], current),
  )
  t.test("0.9.0 opens today's journal of a first start, and today's build what it leaves", (t) =>
    checkMarkedJournal(t, releases['0.9.0'], current),
  )
  const redis = SERVICES[0]!
  t.test('a distant server gets its writes on Redis beside a busy one of 0.9.0', { skip: redis.skip }, (t) =>
    checkForwarding(t, redis, releases['0.9.0'], current),
  )
  t.test("a server of 0.9.0 refuses the save of a later game on today's", (t) =>
    checkMixedVersions(t, releases['0.9.0'], current),
  )
  t.test('a server of 0.1.0 neither misreads nor erases newer strong keys', (t) =>
    checkNewerKeys(t, releases['0.1.0'], current),
  )
})
