import { spawn } from 'node:child_process'
import { fileURLToPath } from 'node:url'
import t from 'tap'
import { buildJava } from '../../scripts/play/java-build.js'
import { serveGameApi } from '../../src/game-api.js'
import { MemoryBackend } from '../../src/index.js'
import { coreOf, cutLinks } from '../../src/node/internals.js'
import { killAtExit } from '../../src/platform/kill-at-exit.js'
import { FaultyBackend } from '../../src/testing/faulty-backend.js'
import { withoutChromium } from '../chaos/chromium.js'
import { LoopbackMesh } from '../node/loopback-mesh.js'
import { until } from '../until.js'
import { openPage, PHONE } from './browser.js'
import { temporaryDirectory } from './harness.js'
import { serve, servedThree } from './served.js'

const PATIENT = { timeoutMs: 60_000 }
const IN_BROWSER = { skip: withoutChromium }
const GAME = fileURLToPath(new URL('../../../test/cli/StalledHoppers.java', import.meta.url))

const placeAt = (x: number, world = 'overworld') => ({ world, position: { x, y: 64, z: 0 } })

/** Each has a storage of its name, with `stored` ore in it. Its container has `held` ore, and space for 64 in all. */
const HOPPERS = [
  { name: 'empty', direction: 'input', held: 0, stored: 0, shown: /idle: the source has nothing/ },
  { name: 'furnace', direction: 'output', held: 64, stored: 9, shown: /blocked: the target is full/ },
  {
    name: 'stocked',
    direction: 'output',
    held: 16,
    stored: 9,
    limits: { keepInContainer: 16, rate: 8 },
    shown: /8 a second\s*keeps 16 in the container.*idle: the container is at the level/,
  },
  {
    name: 'reserve',
    direction: 'output',
    held: 0,
    stored: 1_000,
    limits: { leaveInStorage: 1_000 },
    shown: /leaves 1,000 in the storage.*idle: the storage is down to/,
  },
  {
    name: 'stranded',
    direction: 'output',
    held: 0,
    stored: 0,
    shown: /the rights to the items are with c, which is dead/,
  },
  {
    name: 'far',
    direction: 'input',
    held: 5,
    stored: 0,
    world: 'end',
    shown: /b does not host the world end/,
  },
  {
    name: 'lost',
    direction: 'input',
    held: 5,
    stored: 0,
    world: 'nether',
    shown: /no host of the world nether can be reached/,
  },
] as const

t.test('an owner learns why each hopper of a Java game stands still', IN_BROWSER, async (t) => {
  const classPath = buildJava(await temporaryDirectory(t), [])
  const worlds: Record<string, string[]> = { a: ['end'], b: [], c: ['nether'] }
  const { a, b, c } = await servedThree(t, (name) => ({ worlds: worlds[name]! }))
  const blocks: string[] = []
  for (const [x, hopper] of HOPPERS.entries()) {
    const { direction, held, name, stored } = hopper
    const world = 'world' in hopper ? hopper.world : undefined
    const anchor = await a.node.anchors.create(
      { storage: name, ...placeAt(x, world), ownWorld: world !== undefined },
      PATIENT,
    )
    const transfer = {
      ...placeAt(100 + x),
      anchor: anchor.id,
      direction,
      ...('limits' in hopper && hopper.limits),
    }
    const { id } = await b.node.containerTransfers.create(transfer, PATIENT)
    if (stored > 0) b.node.storage(name).deposit('iron_ore', stored)
    blocks.push([id, direction, held, 64].join())
  }
  await c.node.storage('stranded').deposit('iron_ore', 50).reached('STRONG', PATIENT)
  cutLinks(c.node, ['a', 'b'])
  const { tokenFile, url } = await serveGameApi(b.node, { port: 0 })
  const game = spawn('java', ['-XX:TieredStopAtLevel=1', '-cp', classPath, GAME, url, tokenFile, ...blocks], {
    stdio: ['ignore', 2, 2],
  })
  killAtExit(game)
  t.teardown(() => game.kill('SIGKILL'))

  const { complaints, illegible, open, page, picture, row } = await openPage(t)
  await page.goto(a.admin.dashboardUrl!)
  await open('Anchors')
  for (const { name, shown } of HOPPERS) await row('Containers', new RegExp(`${name}.*${shown.source}`))
  await picture('java-hoppers')
  await page.setViewportSize(PHONE)
  t.strictSame(await illegible('td'), [])
  await picture('java-hoppers-phone')
  t.equal(b.node.storage('furnace').quantity('iron_ore'), 9n, 'the reports of a full container move nothing')

  game.kill('SIGKILL')
  await row('Containers', /empty.*paused: its game has ceased to run it/)
  t.strictSame(complaints, [])
})

t.test('a transfer that has lost its majority is shown as stopped', IN_BROWSER, async (t) => {
  const { a, b, c } = await servedThree(t)
  const anchorAt = (x: number) => a.node.anchors.create({ storage: `end-${x}`, ...placeAt(x) }, PATIENT)
  const ends = { from: (await anchorAt(1)).id, to: (await anchorAt(2)).id }
  a.node.storage('end-1').deposit('dirt', 5)
  const { id } = await a.node.transfers.create({ ...ends, items: ['*'], leaveInStorage: 5 }, PATIENT)
  const owner = await until(() => [a, b, c].find(({ node }) => node.transfers.status(id).progress))
  const { open, page, picture, row } = await openPage(t)
  await page.goto(owner.admin.dashboardUrl!)
  await open('Anchors')
  await row('Transfers', /leaves 5 in the storage.*idle: the storage is down to/)
  t.match(
    (await owner.run(['transfer', 'show', id])).stdout,
    /idle: the source is down to the 5 that stay there/,
  )

  cutLinks(
    owner.node,
    ['a', 'b', 'c'].filter((server) => server !== owner.node.identity.serverId),
  )
  await row('Transfers', 'stopped: there is no majority')
  await picture('no-majority')
  await open('Overview')
  await page.locator('#verdict').getByText('transfers between anchors stop').waitFor()
  t.match((await owner.run(['transfer', 'list'])).stdout, /stopped: there is no majority/)
})

t.test('a hold and a backend that is away are shown as what they are', IN_BROWSER, async (t) => {
  const backend = new FaultyBackend(new MemoryBackend())
  const { admin, node, run } = await serve(
    await new LoopbackMesh(t).start('a', { backend, strongKeys: 'backend' }),
  )
  const anchorAt = (x: number) => node.anchors.create({ storage: `end-${x}`, ...placeAt(x) }, PATIENT)
  const ends = { from: (await anchorAt(1)).id, to: (await anchorAt(2)).id }
  await node.transfers.create({ ...ends, items: ['*'] }, PATIENT)
  await node.containerTransfers.create({ ...placeAt(3), anchor: ends.to, direction: 'input' }, PATIENT)
  node.containers.attach(
    { contents: () => [], insert: () => 0, extract: () => 0 },
    { ...placeAt(3), scope: null },
  )
  const { open, page, row } = await openPage(t)
  const { serverHold } = coreOf(node)
  serverHold.answer({ step: 'hold', id: 'backup', limitMs: 60_000 }, () => undefined)
  await page.goto(admin.dashboardUrl!)
  await open('Anchors')
  await row('Containers', 'paused: its server lets nothing move')
  serverHold.answer({ step: 'release', id: 'backup', limitMs: 0 }, () => undefined)

  backend.isAway = true
  await row('Transfers', 'stopped: the backend is away')
  t.match((await run(['transfer', 'list'])).stdout, /stopped: the backend is away/)
  backend.heal()
})
