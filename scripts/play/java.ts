import { appendFileSync, existsSync, readFileSync } from 'node:fs'
import { delimiter, dirname, join } from 'node:path'
import { MeshNode } from '../../src/index.js'
import type { Extra, Game } from './game.js'
import { buildNodeJar } from './jar-build.js'
import type { Sidecar } from './sidecar.js'

const DIAMOND = 'minecraft:diamond'
const DIAMONDS = 500
/** Turns at the lock between two faults. Both games must be among them, since the founder is alone at first. */
const LEAST_TURNS = 8

/**
 * Java game loops that run their nodes from the jar and contend for a lock, beside a server that embeds its node. Players
 * change servers, and the games save at random ticks. With `--no-checkpoints` they ignore their stamps, and the count fails.
 */
export function java(directory: string): Game {
  const { classes, jar } = buildNodeJar(directory, ['example', 'play'])
  // The games get an empty PATH, so that they cannot find a Node.js there.
  const program = process.env
    .PATH!.split(delimiter)
    .map((folder) => join(folder, process.platform === 'win32' ? 'java.exe' : 'java'))
    .find(existsSync)!
  return {
    title: 'Java games',
    emptiesStorage: false,
    least: { switches: 10, pushes: 0 },
    bringsNode: true,
    install: async ({ advertise, directory: home, listen }, checkpoints) => [
      program,
      '-cp',
      [jar, classes].join(delimiter),
      'Game',
      home,
      String(checkpoints),
      listen!,
      advertise!,
    ],
    extra: startNodeGame,
  }
}

async function startNodeGame(founder: Sidecar, address: string): Promise<Extra> {
  const directory = dirname(founder.directory)
  const node = await MeshNode.start({
    clusterId: 'play',
    serverId: 'arena',
    secretFile: join(founder.dataDir, 'mesh.key'),
    dataDir: join(directory, 'arena'),
    peers: [address],
  })
  await node.ready
  const vault = node.storage('vault')
  let diamonds = DIAMONDS
  let taken = 0
  const ticks = setInterval(() => {
    if (Math.random() < 0.5 && diamonds >= 3) diamonds -= Number(vault.deposit(DIAMOND, 3).amount)
    else if (vault.tryWithdraw(DIAMOND, 4)) {
      diamonds += 4
      taken += 4
    }
  }, 50)
  const lockLog = join(directory, 'lock.log')
  appendFileSync(lockLog, '')
  const lines = () => readFileSync(lockLog, 'utf8').split('\n').slice(0, -1)
  return {
    nextGoal() {
      const earlier = lines().length
      return {
        what: 'both games to get the lock',
        isReached() {
          const { holders, turns } = judgeLock(lines().slice(earlier))
          return holders === 2 && turns >= LEAST_TURNS
        },
      }
    },
    async finish() {
      clearInterval(ticks)
      await node.flush('STRONG', { timeoutMs: 120_000 })
      const lock = judgeLock(lines())
      const passed = taken > 0 && lock.holders === 2 && lock.overlaps === 0
      return { kit: { [DIAMOND]: DIAMONDS }, held: { [DIAMOND]: diamonds }, passed, facts: { lock } }
    },
    close() {
      clearInterval(ticks)
      return node.stop()
    },
  }
}

/** Each holder must have a higher token than the one before, and must leave before the next one enters. */
function judgeLock(lines: readonly string[]): { turns: number; holders: number; overlaps: number } {
  const holders = new Set<string>()
  let [newest, turns, overlaps] = [0, 0, 0]
  for (const line of lines) {
    const [what, text, holder] = line.split(' ')
    const token = Number(text)
    if (what === 'enter' ? token <= newest : token !== newest) overlaps += 1
    newest = Math.max(newest, token)
    if (what !== 'enter') continue
    turns += 1
    holders.add(holder!)
  }
  return { turns, holders: holders.size, overlaps }
}
