/** Today's build opens the data of every release. `mixed.test.ts` runs it in one mesh with the latest. */
import '../without-async-hooks.js'
import t from 'tap'
import { withoutMariaServer } from '../backends/sql/private-mariadb.js'
import { checkBackend, SERVICES } from './backends.js'
import { checkBackupWithSaves } from './backups.js'
import { checkDealLines, checkDeals, checkDealsWithoutLines, checkSeal, checkUnfinishedCut } from './deals.js'
import { checkDirectories } from './directories.js'
import { checkDormancy, checkPack, checkStack } from './dormant.js'
import {
  checkRemovedKeys,
  checkSavesWithoutDefaults,
  checkSavesWithoutJournal,
  checkSaveWithoutInventory,
} from './former-ways.js'
import { checkBackupOfStores, checkGame } from './game.js'
import {
  checkAdoptedTable,
  checkMarkedJournal,
  checkOwnFields,
  checkStateFile,
  checkTable,
} from './game-files.js'
import { checkVersionedSaves } from './game-versions.js'
import { checkDigests, checkEarlierSaves, checkKeptLines } from './history.js'
import { checkJavaSave, checkStamp } from './java.js'
import { checkSaveNumbers, checkTallies } from './lost-disks.js'
import { checkBackup, checkOpenRetirement, checkReportLeft } from './lost-servers.js'
import { checkChosenDatabase } from './mysql-urls.js'
import { PLACES } from './places.js'
import { checkDebts, checkHeldLogout, checkRollback } from './records.js'
import { buildReleases, today, VERSIONS } from './releases.js'
import { checkStoredSaves, STORE_KINDS } from './stored-saves.js'

const [{ releases, remove }, current] = await Promise.all([buildReleases(VERSIONS), today()])

const [of08, of09] = [
  { ...releases['0.8.0'], defaults: '0.8' },
  { ...releases['0.9.0'], defaults: '0.9' },
] as const

// These run one at a time, because they are bound by this thread, and a stop has only 15 seconds to write its pack.
t.test('a large directory of 0.2.0 falls asleep', (t) => checkDormancy(t, releases['0.2.0'], current))
t.test('a pack of 0.3.0 opens whole', (t) => checkPack(t, releases['0.3.0'], current))
t.test('a pack of 0.4.0 opens whole', (t) => checkPack(t, releases['0.4.0'], current))
t.test('a stack of packs of 0.5.0 opens whole', (t) => checkStack(t, releases['0.5.0'], current))

t.test('data', async (t) => {
  t.teardown(remove)
  // These checks mostly wait for their servers.
  t.jobs = 3
  t.test('a stamp of the Java client of 0.3.0 opens', (t) => checkStamp(t, releases['0.3.0'], current))
  for (const version of ['0.4.0', '0.5.0', '0.6.0', '0.7.0', '0.8.0', '0.9.0', '0.10.0', '1.0.0'] as const)
    t.test(`a save that the Java client of ${version} has stored is reconciled`, (t) =>
      checkJavaSave(t, releases[version], current),
    )
  for (const release of Object.values(releases).reverse())
    t.test(`the data directories of ${release.name} open whole`, (t) => checkDirectories(t, release, current))
  for (const service of SERVICES)
    t.test(`${service.backend.type} as 0.1.0 wrote it is read`, { skip: service.skip }, (t) =>
      checkBackend(t, service, releases['0.1.0'], current),
    )
  for (const kind of STORE_KINDS)
    t.test(`a keeper of 0.4.0 and its saves in ${kind.name} open whole`, { skip: kind.skip }, (t) =>
      checkStoredSaves(t, kind, releases['0.4.0'], current),
    )
  t.test('a retirement that 0.5.0 has left open ends', (t) =>
    checkOpenRetirement(t, releases['0.5.0'], current),
  )
  t.test('a backup of 0.5.0 restores the mesh', (t) => checkBackup(t, releases['0.5.0'], current))
  t.test('the save of a logout that 0.5.0 has held opens whole', (t) =>
    checkHeldLogout(t, releases['0.5.0'], current),
  )
  t.test('the lines that a keeper of 0.6.0 has copied are found', (t) =>
    checkKeptLines(t, releases['0.6.0'], current),
  )
  t.test('the standing report of a server of 0.6.0 counts', (t) =>
    checkReportLeft(t, releases['0.6.0'], current),
  )
  for (const kind of STORE_KINDS)
    t.test(`the earlier saves of 0.6.0 in ${kind.name} restore a player`, { skip: kind.skip }, (t) =>
      checkEarlierSaves(t, kind, releases['0.6.0'], current),
    )
  t.test('a backup of 0.6.0 restores the mesh and its saves', (t) =>
    checkBackupWithSaves(t, releases['0.6.0'], current),
  )
  for (const place of PLACES) {
    t.test(`a game of 0.7.0 with saves in ${place.name} opens whole`, { skip: place.skip }, (t) =>
      checkGame(t, place, releases['0.7.0'], current),
    )
    t.test(`a backup of 0.7.0 restores ${place.name} and a second store`, { skip: place.skip }, (t) =>
      checkBackupOfStores(t, place, releases['0.7.0'], current),
    )
    t.test(`the deals of 0.8.0 in ${place.name} open whole`, { skip: place.skip }, (t) =>
      checkDeals(t, place, of08, current),
    )
    t.test(`the saves of 0.9.0 in ${place.name} keep their game's version`, { skip: place.skip }, (t) =>
      checkVersionedSaves(t, place, of09, current),
    )
    t.test(
      `the saves of 0.10.0 without its defaults in ${place.name} load whole`,
      { skip: place.skip },
      (t) => checkSavesWithoutDefaults(t, place, releases['0.10.0'], current),
    )
  }
  for (const moment of ['before', 'after'] as const)
    t.test(`a cut that 0.8.0 has left ${moment} its commit is all or nothing`, (t) =>
      checkUnfinishedCut(t, moment, of08, current),
    )
  t.test('a seal of 0.8.0 tells a copy from its original', (t) => checkSeal(t, of08, current))
  for (const kind of ['with', 'without'] as const)
    t.test(`a table of 0.8.0 ${kind} a revision gets the changes that it has missed`, (t) =>
      checkTable(t, kind, releases['0.8.0'], current),
    )
  t.test('a state file of 0.8.0 and its copy in the mesh open', (t) =>
    checkStateFile(t, releases['0.8.0'], current),
  )
  t.test('the lines of the deals of 0.9.0 count in a restore', (t) => checkDealLines(t, of09, current))
  t.test('a table that 0.9.0 has adopted stays adopted', (t) =>
    checkAdoptedTable(t, releases['0.9.0'], current),
  )
  t.test('the deals of 0.8.0 have no lines, and a restore says so', (t) =>
    checkDealsWithoutLines(t, of08, current),
  )
  t.test('a game of 0.8.0 keeps the database that its MariaDB chooses', { skip: withoutMariaServer }, (t) =>
    checkChosenDatabase(t, releases['0.8.0'], current),
  )
  t.test('rows with a version or a creator of their own are adopted as in 0.9.0', (t) =>
    checkOwnFields(t, releases['0.9.0'], current),
  )
  t.test('the journal of a first start of 0.10.0 opens', (t) =>
    checkMarkedJournal(t, releases['0.10.0'], current),
  )
  t.test('the saves that 0.10.0 has stored without its journal load whole', (t) =>
    checkSavesWithoutJournal(t, releases['0.10.0'], current),
  )
  for (const kept of ['in a folder', 'by saveFile'] as const)
    t.test(`a save without an inventory, which 0.10.0 has kept ${kept}, loads whole`, (t) =>
      checkSaveWithoutInventory(t, kept, releases['0.10.0'], current),
    )
  t.test('a config.json of 0.10.0 with removed keys opens', (t) =>
    checkRemovedKeys(t, releases['0.10.0'], current),
  )
  t.test('the tallies of 1.0.0 correct a save after a lost disk', (t) =>
    checkTallies(t, releases['1.0.0'], current),
  )
  t.test('the numbers of 1.0.0 show an outdated save', (t) => checkSaveNumbers(t, releases['1.0.0'], current))
  t.test("the digests of 1.0.0 find its ledger's lines", (t) => checkDigests(t, releases['1.0.0'], current))
  t.test('a save of 0.3.0 keeps its debts', (t) => checkDebts(t, releases['0.3.0'], current))
  t.test('a rollback of 0.3.0 stays recorded', (t) => checkRollback(t, releases['0.3.0'], current))
})
