/**
 * Today's build has the surface of the latest release, and opens the data of every release. `programs.test.ts` runs their
 * programs and mixed meshes.
 */
import '../without-async-hooks.js'
import t from 'tap'
import { checkBackend, SERVICES } from './backends.js'
import { checkBackupWithSaves } from './backups.js'
import { checkDealLines, checkDeals, checkSeal, checkUnfinishedCut } from './deals.js'
import { checkDirectories } from './directories.js'
import { checkPack, checkStack } from './dormant.js'
import { checkBackupOfStores, checkGame } from './game.js'
import { checkAdoptedTable, checkStateFile, checkTable } from './game-files.js'
import { checkVersionedSaves } from './game-versions.js'
import { checkEarlierSaves, checkKeptLines } from './history.js'
import { checkJavaSave, checkStamp } from './java.js'
import { checkBackup, checkOpenRetirement, checkReportLeft } from './lost-servers.js'
import { PLACES } from './places.js'
import { checkDebts, checkHeldLogout, checkRollback } from './records.js'
import { buildReleases, LATEST, today } from './releases.js'
import { checkStoredSaves, STORE_KINDS } from './stored-saves.js'
import { checkSurface, surfaceOf } from './surface.js'

const [{ releases, remove }, current] = await Promise.all([buildReleases(), today()])

// Each release has passed this test, so the latest has the names of all earlier ones.
t.test("today's surface contains that of the latest release", async (t) =>
  checkSurface(t, releases[LATEST], await surfaceOf(current)),
)

// These run one at a time, because they are bound by this thread, and a stop has only 15 seconds to write its pack.
t.test('a pack of 0.3.0 opens whole', (t) => checkPack(t, releases['0.3.0'], current))
t.test('a pack of 0.4.0 opens whole', (t) => checkPack(t, releases['0.4.0'], current))
t.test('a stack of packs of 0.5.0 opens whole', (t) => checkStack(t, releases['0.5.0'], current))

t.test('data', async (t) => {
  t.teardown(remove)
  // These checks mostly wait for their servers.
  t.jobs = 3
  t.test('a stamp of the Java client of 0.3.0 opens', (t) => checkStamp(t, releases['0.3.0'], current))
  t.test('a save that the Java client of 0.4.0 has stored is reconciled', (t) =>
    checkJavaSave(t, releases['0.4.0'], current),
  )
  for (const release of Object.values(releases).reverse())
    t.test(`the data directories of ${release.name} open whole`, (t) => checkDirectories(t, release, current))
  for (const service of SERVICES)
    t.test(`${service.backend.type} as 0.1.0 wrote it is read and shared`, { skip: service.skip }, (t) =>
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
      checkDeals(t, place, releases['0.8.0'], current),
    )
    t.test(`the saves of 0.9.0 in ${place.name} keep their game's version`, { skip: place.skip }, (t) =>
      checkVersionedSaves(t, place, releases['0.9.0'], current),
    )
  }
  for (const moment of ['before', 'after'] as const)
    t.test(`a cut that 0.8.0 has left ${moment} its commit is all or nothing`, (t) =>
      checkUnfinishedCut(t, moment, releases['0.8.0'], current),
    )
  t.test('a seal of 0.8.0 tells a copy from its original', (t) => checkSeal(t, releases['0.8.0'], current))
  for (const kind of ['with', 'without'] as const)
    t.test(`a table of 0.8.0 ${kind} a revision gets the changes that it has missed`, (t) =>
      checkTable(t, kind, releases['0.8.0'], current),
    )
  t.test('a state file of 0.8.0 and its copy in the mesh open', (t) =>
    checkStateFile(t, releases['0.8.0'], current),
  )
  t.test('the lines of the deals of 0.9.0 count in a restore', (t) =>
    checkDealLines(t, releases['0.9.0'], current),
  )
  t.test('a table that 0.9.0 has adopted stays adopted', (t) =>
    checkAdoptedTable(t, releases['0.9.0'], current),
  )
  t.test('a save of 0.3.0 keeps its debts', (t) => checkDebts(t, releases['0.3.0'], current))
  t.test('a rollback of 0.3.0 stays recorded', (t) => checkRollback(t, releases['0.3.0'], current))
})
