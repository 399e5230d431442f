import { readdirSync } from 'node:fs'
import { mkdtemp } from 'node:fs/promises'
import { join } from 'node:path'
import type { Test } from 'tap'
import type { serveGameApi } from '../../src/game-api.js'
import type { MeshNode } from '../../src/index.js'
import { ROOT } from '../project.js'
import { type Build, importFrom, run } from './releases.js'
import { Servers } from './servers.js'

function sourcesOf({ folder }: Build): string[] {
  const path = join(folder, 'integrations/java/src/main/java')
  const files = readdirSync(path, { recursive: true, encoding: 'utf8' })
  return files.filter((file) => file.endsWith('.java')).map((file) => join(path, file))
}

async function compile(classes: string, sources: readonly string[]): Promise<string> {
  await run(
    'javac',
    ['-J-XX:TieredStopAtLevel=1', '-encoding', 'UTF-8', '-nowarn', '-d', classes, ...sources],
    '.',
  )
  return classes
}

/** Each program is compiled once with each client, in the scratch folder of the first release that needs it. */
const classPaths = new Map<string, Promise<string>>()

function compileProgram(name: string, client: Build, release: Build): Promise<string> {
  const key = `${client.name}/${name}`
  const sources = [...sourcesOf(client), join(ROOT, `test/released/${name}.java`)]
  if (!classPaths.has(key))
    classPaths.set(
      key,
      mkdtemp(`${release.folder}-java-`).then((classes) => compile(classes, sources)),
    )
  return classPaths.get(key)!
}

/** Runs a program beside a node of that build, and returns what it has printed. */
async function play(
  build: Build,
  node: MeshNode,
  classes: string,
  name: string,
  ...words: string[]
): Promise<string> {
  const served = await importFrom<{ serveGameApi: typeof serveGameApi }>(build.folder, 'game-api.js')
  const { tokenFile, url } = await served.serveGameApi(node, { port: 0 })
  return (await run('java', ['-cp', classes, name, url, tokenFile, ...words], '.')).trim()
}

/** The node and the client are upgraded after a crash, with a stamp that has a debt and lacks a move. */
export async function checkStamp(t: Test, release: Build, today: Build): Promise<void> {
  const servers = new Servers(t)
  const playOn = async (build: Build, node: MeshNode, ...stamp: string[]) =>
    play(build, node, await compileProgram('StampedPlayer', build, release), 'StampedPlayer', ...stamp)

  const old = await servers.start(release, 'hub', { found: true })
  await old.ready
  old.storage('vault').deposit('gold', 50)
  const stamp = await playOn(release, old)
  t.equal(old.storage('vault').quantity('gold'), 43n)
  await old.stop()

  const upgraded = await servers.start(today, 'hub', { found: true })
  await upgraded.ready
  t.equal(await playOn(today, upgraded, stamp), '10', 'the debt is paid')
  t.equal(upgraded.storage('vault').quantity('gold'), 40n, 'the move is undone')
}

/** A game dies with an unsaved move. Its node is then upgraded, and the player logs in through the client of `client`. */
export async function checkJavaSave(t: Test, release: Build, today: Build, client = today): Promise<void> {
  const servers = new Servers(t)
  const playOn = async (build: Build, ofClient: Build, ...moves: string[]) => {
    const classes = await compileProgram('StoredPlayer', ofClient, release)
    const node = await servers.start(build, 'hub', { found: true })
    await node.ready
    const gold = await play(
      build,
      node,
      classes,
      'StoredPlayer',
      join(servers.directory, 'players'),
      ...moves,
    )
    const inVault = node.storage('vault').quantity('gold')
    await node.stop()
    return [gold, inVault]
  }
  t.strictSame(await playOn(release, release, 'moves'), ['30', 34n])
  t.strictSame(await playOn(today, client), ['60', 4n])
}
