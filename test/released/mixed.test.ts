/** Today's servers work in one mesh with those of the latest release, and with no older ones. */
import '../without-async-hooks.js'
import t from 'tap'
import { checkBackend, checkForwarding, SERVICES } from './backends.js'
import { checkBackupByRelease, checkBackupOfRelease, checkLaterServer, checkMixedHold } from './backups.js'
import { checkKeptDeals, checkMixedDeals } from './deals.js'
import { checkMixedGame } from './game.js'
import { checkMixedState, checkMixedTables } from './game-files.js'
import { checkMixedVersions } from './game-versions.js'
import { checkJavaSave } from './java.js'
import { checkStandingReport } from './lost-servers.js'
import { checkMixedMesh, checkProtections } from './mixed-mesh.js'
import { checkOverBackend, checkRefusal, checkRelayed, checkStraggler } from './older-servers.js'
import { buildReleases, LATEST, today } from './releases.js'
import { checkRollingUpgrade, PLANS } from './rolling-upgrade.js'

const [{ releases, remove }, current] = await Promise.all([buildReleases(['0.10.0', LATEST]), today()])
const [older, latest] = [releases['0.10.0'], releases[LATEST]]
const redis = SERVICES[0]!

t.test(LATEST, async (t) => {
  // These checks mostly wait for their servers.
  t.jobs = 3
  for (const founder of ['old', 'new'] as const)
    t.test(`it works in one mesh with today's build, led by the ${founder} server`, (t) =>
      checkMixedMesh(t, latest, current, founder),
    )
  t.test("a player moves between its game and today's", (t) => checkMixedGame(t, latest, current))
  t.test('two players deal on both games in turn', (t) => checkMixedDeals(t, latest, current))
  t.test('it refuses the save of a later game', (t) => checkMixedVersions(t, latest, current))
  t.test("its keeper copies the lines of today's deals", (t) => checkKeptDeals(t, latest, current))
  t.test('the registries follow each other', (t) => checkMixedTables(t, latest, current))
  t.test('a state keeps the edits of both', (t) => checkMixedState(t, latest, current))
  t.test("today's standing report counts for it", (t) => checkStandingReport(t, latest, current))
  t.test("today's command backs it up", (t) => checkBackupOfRelease(t, latest, current))
  t.test("its command backs up today's server", (t) => checkBackupByRelease(t, latest, current))
  t.test("it holds for today's backup", (t) => checkMixedHold(t, latest, current))
  t.test('a restored mesh refuses its later server', (t) => checkLaterServer(t, latest, current))
  t.test('doctor compares the protections', (t) => checkProtections(t, latest, current))
})

t.test(`a mesh of ${LATEST} is upgraded under play`, async (t) => {
  t.jobs = 2
  for (const [name, plan] of Object.entries(PLANS))
    t.test(name, (t) => checkRollingUpgrade(t, plan, latest, current))
})

// The checks of one backend share its prefix, so they run in turn.
for (const service of SERVICES)
  t.test(`on ${service.backend.type}`, { skip: service.skip }, async (t) => {
    t.test(`${LATEST} shares the backend`, (t) => checkBackend(t, service, latest, current, latest))
    t.test('doctor names a server of 0.10.0 that still writes', (t) =>
      checkOverBackend(t, service, older, current),
    )
  })
t.test(
  `a distant server gets its writes on Redis beside a busy one of ${LATEST}`,
  { skip: redis.skip },
  (t) => checkForwarding(t, redis, latest, current),
)

t.test('clients and older servers', async (t) => {
  t.teardown(remove)
  t.jobs = 3
  t.test(`the Java client of ${LATEST} plays beside today's node`, (t) =>
    checkJavaSave(t, latest, current, latest),
  )
  t.test('the link of a server of 0.10.0 is refused', (t) => checkRefusal(t, older, current))
  t.test('a server of 0.10.0 behind a relay is merged and named', (t) =>
    checkRelayed(t, older, latest, current),
  )
  t.test('a server is not ready beside one of 0.10.0', (t) => checkStraggler(t, older, current))
})
