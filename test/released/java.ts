import { readdirSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { delimiter, join } from 'node:path'
import type { Test } from 'tap'
import { startLossyNode } from '../../scripts/play/lossy-node.js'
import type { serveGameApi } from '../../src/game-api.js'
import type { MeshNode } from '../../src/index.js'
import { type Build, importFrom, run } from './releases.js'
import { anchorAt, PATIENT, Servers } from './servers.js'

/** This check of 0.3.0 expects a registry to delete a row that the mesh has never had, which lost a mod's anchors. */
const WRAPS_TABLE = "a table takes over the mesh's anchors"
const KEEPS_UNKNOWN_ROW = /: \[(WorldPosition.+), true\] instead of \[\1, false\]$/

function sourcesOf({ folder }: Build, ...folders: string[]): string[] {
  return folders.flatMap((name) => {
    const path = join(folder, 'integrations/java', name)
    const files = readdirSync(path, { recursive: true, encoding: 'utf8' })
    return files.filter((file) => file.endsWith('.java')).map((file) => join(path, file))
  })
}

async function compile(classes: string, sources: readonly string[], classPath = classes): Promise<string> {
  await run(
    'javac',
    [
      '-J-XX:TieredStopAtLevel=1',
      '-encoding',
      'UTF-8',
      '-nowarn',
      '-cp',
      classPath,
      '-d',
      classes,
      ...sources,
    ],
    '.',
  )
  return classes
}

/** Every public class and member with its signature, as a plugin that is already compiled links to them. */
async function signaturesIn(classes: string): Promise<string[]> {
  const files = readdirSync(join(classes, 'silomesh')).filter((name) => name.endsWith('.class'))
  const listing = await run('javap', ['-protected', ...files], join(classes, 'silomesh'))
  return listing.split(/^Compiled from .*\n/m).flatMap((text) => {
    const [head = '', ...members] = text.trim().split('\n').slice(0, -1)
    const name = /^public .*?(silomesh\.[\w$]+)/.exec(head)?.[1]
    // A modifier such as `synchronized` is no part of what a caller links to.
    return name
      ? members.map((member) => `${name}: ${member.trim().replace(/synchronized |final /g, '')}`)
      : []
  })
}

/** Today's client is compiled once, beside the first release that needs it. */
let todaysClient: Promise<string> | undefined

/** Compiles the release's client and today's, which must have all its signatures, and compile its programs. */
async function compileClients(t: Test, release: Build, today: Build, ...programs: string[]) {
  const scratch = await mkdtemp(`${release.folder}-java-`)
  const released = await compile(join(scratch, 'released'), sourcesOf(release, 'src/main/java'))
  todaysClient ??= compile(join(scratch, 'today'), sourcesOf(today, 'src/main/java'))
  const current = await todaysClient
  await compile(join(scratch, 'recompiled'), sourcesOf(release, ...programs), current)

  const [before, now] = [await signaturesIn(released), await signaturesIn(current)]
  t.ok(before.length > 100, `${before.length} public members`)
  t.same(
    before.filter((signature) => !now.includes(signature)),
    [],
    'none of them is missing',
  )
  return { scratch, released, current }
}

/** A release's Java program, compiled once, runs against today's node with its own client and with today's. */
export async function checkJava(t: Test, release: Build, today: Build): Promise<void> {
  const { current, released, scratch } = await compileClients(t, release, today, 'test', 'example', 'play')
  const program = await compile(join(scratch, 'program'), sourcesOf(release, 'test', 'example'), released)
  for (const client of [released, current]) {
    const api = await startLossyNode(client)
    t.teardown(api.stop)
    const words = ['-cp', [program, client].join(delimiter), 'ClientTest', api.url, api.tokenFile]
    const lines = (await run('java', words, '.')).trim().split('\n')
    for (const line of lines)
      t.match(line, client === current && line.includes(WRAPS_TABLE) ? KEEPS_UNKNOWN_ROW : /^ok /)
    t.match(lines.at(-1), /restarted client/)
  }
}

/** The node and the client are upgraded after a crash, with a stamp that has a debt and lacks a move. */
export async function checkStamp(t: Test, release: Build, today: Build): Promise<void> {
  const { current, released, scratch } = await compileClients(t, release, today, 'example', 'play')
  const source = join(today.folder, 'test/released/StampedPlayer.java')
  const helpers = sourcesOf(release, 'test', 'example')
  const program = await compile(join(scratch, 'program'), [source, ...helpers], released)
  const servers = new Servers(t)
  const play = async (build: Build, node: MeshNode, ...stamp: string[]) => {
    const served = await importFrom<{ serveGameApi: typeof serveGameApi }>(build.folder, 'game-api.js')
    const { tokenFile, url } = await served.serveGameApi(node, { port: 0 })
    const classPath = [program, build === today ? current : released].join(delimiter)
    return (await run('java', ['-cp', classPath, 'StampedPlayer', url, tokenFile, ...stamp], '.')).trim()
  }

  const old = await servers.start(release, 'hub', { found: true })
  await old.ready
  old.storage('vault').deposit('gold', 50)
  const stamp = await play(release, old)
  t.equal(old.storage('vault').quantity('gold'), 43n)
  await old.stop()

  const upgraded = await servers.start(today, 'hub', { found: true })
  await upgraded.ready
  t.equal(await play(today, upgraded, stamp), '10', 'the debt is paid')
  t.equal(upgraded.storage('vault').quantity('gold'), 40n, 'the move is undone')
}

/** A game dies with an unsaved move. Its node is then upgraded, with and without its client. */
export async function checkJavaSave(t: Test, release: Build, today: Build): Promise<void> {
  const { current, released, scratch } = await compileClients(t, release, today, 'example', 'play')
  const source = join(today.folder, 'test/released/StoredPlayer.java')
  const program = await compile(join(scratch, 'program'), [source], released)
  for (const client of [released, current]) {
    const servers = new Servers(t)
    const play = async (build: Build, classes: string, ...moves: string[]) => {
      const node = await servers.start(build, 'hub', { found: true })
      await node.ready
      const served = await importFrom<{ serveGameApi: typeof serveGameApi }>(build.folder, 'game-api.js')
      const { tokenFile, url } = await served.serveGameApi(node, { port: 0 })
      const words = [url, tokenFile, join(servers.directory, 'players'), ...moves]
      const gold = await run(
        'java',
        ['-cp', [program, classes].join(delimiter), 'StoredPlayer', ...words],
        '.',
      )
      const inVault = node.storage('vault').quantity('gold')
      await node.stop()
      return [gold.trim(), inVault]
    }
    t.strictSame(await play(release, released, 'moves'), ['30', 34n])
    t.strictSame(await play(today, client), ['60', 4n])
  }
}

/** A plugin cannot show whether it has dropped the offered items, so today's client leaves them in the chest, and says so. */
export async function checkOvertakenOffer(t: Test, release: Build, today: Build): Promise<void> {
  const { current, released, scratch } = await compileClients(t, release, today, 'example')
  const source = join(today.folder, 'test/released/BrokenChest.java')
  const program = await compile(join(scratch, 'chest'), [source], released)
  const node = await new Servers(t).start(today, 'hub', { found: true })
  await node.ready
  const served = await importFrom<{ serveGameApi: typeof serveGameApi }>(today.folder, 'game-api.js')
  const { tokenFile, url } = await served.serveGameApi(node, { port: 0 })
  let x = 0
  const play = async (client: string, manner: 'waits' | 'hurries') => {
    const { id: anchor, position, storage, world } = await anchorAt(node, `vault-${x}`, x++)
    const hopper = { anchor, world, position, direction: 'input', rate: 64 } as const
    const { id } = await node.containerTransfers.create(hopper, PATIENT)
    const words = ['-cp', [program, client].join(delimiter), 'BrokenChest', url, tokenFile, id, manner]
    const log = (await run('java', words, '.')).trim().split('\n')
    return { dropped: log.pop(), stored: node.storage(storage).quantity('gold'), log }
  }
  t.strictSame(await play(released, 'hurries'), { dropped: '54', stored: 10n, log: [] })
  t.match(await play(current, 'hurries'), {
    dropped: '64',
    stored: 0n,
    log: [/overtaken an offer.*gold"=10.*only once the future of offer\(\) has completed/],
  })
  t.strictSame(await play(current, 'waits'), { dropped: '54', stored: 10n, log: [] }, 'the remedy works')
}
