/**
 * Programs and data of earlier releases work with today's build. The releases are built from the git history once, so
 * all checks share this process.
 */
import { mkdtempSync, rmSync } from 'node:fs'
import { rm } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import t from 'tap'
import { checkBackend, SERVICES } from './backends.js'
import { checkBackupOfRelease, checkBackupWithSaves, checkLaterServer, checkMixedHold } from './backups.js'
import { checkDirectories } from './directories.js'
import { checkDormancy, checkPack, checkStack } from './dormant.js'
import { checkExamples } from './examples.js'
import { checkEarlierSaves, checkKeptLines, checkSummedLines } from './history.js'
import { checkJava, checkJavaSave, checkStamp } from './java.js'
import {
  checkBackup,
  checkMissedByHold,
  checkOpenRetirement,
  checkReportLeft,
  checkStandingReport,
} from './lost-servers.js'
import { checkMixedMesh, checkNewerKeys, checkSaves } from './mixed-mesh.js'
import { checkDebts, checkHeldLogout, checkRollback } from './records.js'
import { buildRelease, FIFTH, FIRST, FOURTH, SECOND, SEVENTH, SIXTH, THIRD, today } from './releases.js'
import { checkStoredSaves, STORE_KINDS } from './stored-saves.js'
import { surfaceOf } from './surface.js'
import { checkTakeOver } from './take-over.js'

const scratch = mkdtempSync(join(tmpdir(), 'silo-mesh-releases-'))
process.once('exit', () => rmSync(scratch, { recursive: true, force: true }))
const [first, second, third, fourth, fifth, sixth, seventh, current] = await Promise.all([
  buildRelease(FIRST, scratch),
  buildRelease(SECOND, scratch),
  buildRelease(THIRD, scratch),
  buildRelease(FOURTH, scratch),
  buildRelease(FIFTH, scratch),
  buildRelease(SIXTH, scratch),
  buildRelease(SEVENTH, scratch),
  today(),
])

t.test("today's surface contains that of each release", async (t) => {
  const names = await surfaceOf(current)
  for (const release of [first, second, third, fourth, fifth, sixth, seventh]) {
    const released = await surfaceOf(release)
    for (const kind of ['export', 'member', 'choice', 'code', 'command', 'flag', 'config'])
      t.ok(
        [...released].some((name) => name.startsWith(kind)),
        `${release.name} has a name of the kind ${kind}`,
      )
    t.same(
      [...released].filter((name) => !names.has(name)),
      [],
      `none of the ${released.size} names of ${release.name} is missing`,
    )
  }
})

// The remaining checks mostly wait for their servers.
t.test('programs and data', async (t) => {
  // A busy disk can need over a minute for these 20,000 files, which is longer than the runner waits for an exit.
  t.teardown(() => rm(scratch, { recursive: true, force: true }))
  t.jobs = 3
  for (const release of [seventh, sixth, fifth, fourth, third, second, first]) {
    t.test(`the examples of ${release.name} run unchanged`, (t) => checkExamples(t, release))
    t.test(`the data directories of ${release.name} open whole`, (t) => checkDirectories(t, release, current))
  }
  t.test(`a large directory of ${third.name} falls asleep, and feeds a server of that release`, (t) =>
    checkDormancy(t, third, current),
  )
  for (const service of SERVICES)
    t.test(`${service.backend.type} as ${SECOND} wrote it is read and shared`, { skip: service.skip }, (t) =>
      checkBackend(t, service, second, current),
    )
  for (const founder of ['old', 'new'] as const)
    t.test(`a server of ${SECOND} works in one mesh with today's, led by the ${founder} one`, (t) =>
      checkMixedMesh(t, second, current, founder),
    )
  t.test(`a server of ${THIRD} works in one mesh with today's, and leads it`, (t) =>
    checkMixedMesh(t, third, current, 'old'),
  )
  t.test(`a server of ${THIRD} hands a save over, and is sent no mark that it cannot read`, (t) =>
    checkSaves(t, third, current),
  )
  t.test(`a server of ${FOURTH} doubles nothing beside take-overs and a keeper`, (t) =>
    checkTakeOver(t, fourth, current),
  )
  t.test(`a Java program of ${THIRD} runs with its client and with today's`, (t) =>
    checkJava(t, third, current),
  )
  t.test(`a Java program of ${FOURTH} does too, and its stamp opens`, async (t) => {
    await checkJava(t, fourth, current)
    await checkStamp(t, fourth, current)
  })
  t.test(`a save that the Java client of ${FIFTH} has stored is reconciled`, (t) =>
    checkJavaSave(t, fifth, current),
  )
  for (const founder of ['old', 'new'] as const)
    t.test(`a server of ${FIFTH} works in one mesh with today's, led by the ${founder} one`, (t) =>
      checkMixedMesh(t, fifth, current, founder),
    )
  for (const kind of STORE_KINDS)
    t.test(`a keeper of ${FIFTH} and its saves in ${kind.name} open whole`, { skip: kind.skip }, (t) =>
      checkStoredSaves(t, kind, fifth, current),
    )
  t.test(`a pack of ${FOURTH} opens whole`, (t) => checkPack(t, fourth, current))
  t.test(`a pack of ${FIFTH} opens whole`, (t) => checkPack(t, fifth, current))
  t.test(`a stack of packs of ${SIXTH} opens whole`, (t) => checkStack(t, sixth, current))
  for (const founder of ['old', 'new'] as const)
    t.test(`a server of ${SIXTH} works in one mesh with today's, led by the ${founder} one`, (t) =>
      checkMixedMesh(t, sixth, current, founder),
    )
  t.test(`a retirement that ${SIXTH} has left open ends`, (t) => checkOpenRetirement(t, sixth, current))
  t.test(`a standing report does no harm among servers of ${SIXTH}`, (t) =>
    checkStandingReport(t, sixth, current),
  )
  t.test(`a backup of ${SIXTH} restores the mesh`, (t) => checkBackup(t, sixth, current))
  t.test(`a server of ${SIXTH} cannot hold, and a backup says so`, (t) =>
    checkMissedByHold(t, sixth, current),
  )
  t.test(`the save of a logout that ${SIXTH} has held opens whole`, (t) => checkHeldLogout(t, sixth, current))
  for (const founder of ['old', 'new'] as const)
    t.test(`a server of ${SEVENTH} works in one mesh with today's, led by the ${founder} one`, (t) =>
      checkMixedMesh(t, seventh, current, founder),
    )
  t.test(`the lines that a keeper of ${SEVENTH} has copied are found`, (t) =>
    checkKeptLines(t, seventh, current),
  )
  t.test(`a server of ${SEVENTH} reads the sums of today's containers`, (t) =>
    checkSummedLines(t, seventh, current),
  )
  t.test(`the standing report of a server of ${SEVENTH} counts`, (t) => checkReportLeft(t, seventh, current))
  for (const kind of STORE_KINDS)
    t.test(`the earlier saves of ${SEVENTH} in ${kind.name} restore a player`, { skip: kind.skip }, (t) =>
      checkEarlierSaves(t, kind, seventh, current),
    )
  t.test(`a backup of ${SEVENTH} restores the mesh and its saves`, (t) =>
    checkBackupWithSaves(t, seventh, current),
  )
  t.test(`today's command backs up a server of ${SEVENTH}`, (t) => checkBackupOfRelease(t, seventh, current))
  t.test(`a server of ${SEVENTH} holds for today's backup`, (t) => checkMixedHold(t, seventh, current))
  t.test(`a restored mesh refuses a later server of ${SEVENTH}`, (t) => checkLaterServer(t, seventh, current))
  t.test(`a save of ${FOURTH} keeps its debts`, (t) => checkDebts(t, fourth, current))
  t.test(`a rollback of ${FOURTH} stays recorded`, (t) => checkRollback(t, fourth, current))
  t.test(`a server of ${SECOND} neither misreads nor erases newer strong keys`, (t) =>
    checkNewerKeys(t, second, current),
  )
})
