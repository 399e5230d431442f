import { type ChildProcessWithoutNullStreams, spawn, spawnSync } from 'node:child_process'
import { once } from 'node:events'
import { readdirSync, readFileSync } from 'node:fs'
import { delimiter, join } from 'node:path'
import { createInterface } from 'node:readline'
import { Client } from 'pg'
import t from 'tap'
import { buildNodeJar } from '../../scripts/play/jar-build.js'
import { maven } from '../../scripts/play/java-build.js'
import { freePort } from '../../src/platform/free-port.js'
import { killAtExit } from '../../src/platform/kill-at-exit.js'
import { SHARED_URL, withoutPostgres } from '../backends/sql/postgres-server.js'
import { temporaryDirectory } from '../cli/harness.js'
import { until } from '../until.js'

const KILLS = 20
const PLAYERS_A_SERVER = 8
const STARTING_ITEMS = 100
const SALES_BETWEEN_KILLS = 10

/** A JVM that runs integrations/java/market. */
class Market {
  readonly players: string[] = []
  private child: ChildProcessWithoutNullStreams | undefined
  private exit: Promise<unknown> | undefined
  private lines!: AsyncIterator<string>
  private log = ''

  constructor(private readonly words: readonly string[]) {}

  async start(database: string, invite = ''): Promise<void> {
    const { host, password, pathname, username } = new URL(database)
    const env = {
      ...process.env,
      INVITE: invite,
      PLAYERS: `jdbc:postgresql://${host}${pathname}?user=${username}&password=${password}`,
    }
    this.child = spawn('java', ['-XX:TieredStopAtLevel=1', ...this.words], { env })
    killAtExit(this.child)
    this.exit = once(this.child, 'exit')
    this.child.stderr.on('data', (bytes) => (this.log = (this.log + bytes).slice(-4_000)))
    this.lines = createInterface(this.child.stdout)[Symbol.asyncIterator]()
    await this.next()
    await this.ask('join', ...this.players)
  }

  ask(...words: string[]): Promise<string> {
    this.child!.stdin.write(`${words.join(' ')}\n`)
    return this.next()
  }

  async admit(name: string): Promise<void> {
    this.players.push(name)
    await this.ask('join', name)
  }

  /** Resolves once all its players are online, and have made further sales. */
  async play(): Promise<void> {
    try {
      await until(() => this.ask('online', ...this.players), { is: 'true' })
      const before = Number(await this.ask('sales'))
      await until(async () => Number(await this.ask('sales')) >= before + SALES_BETWEEN_KILLS)
    } catch (cause) {
      throw new Error(`the players do not play: ${this.log}`, { cause })
    }
  }

  async kill(victim: 'node' | 'JVM' | 'both'): Promise<void> {
    if (victim !== 'JVM') process.kill(Number(await this.ask('node')), 'SIGKILL')
    if (victim !== 'node' && this.child!.kill('SIGKILL')) await this.exit
  }

  async stop(): Promise<void> {
    this.child?.stdin.end()
    await this.exit
  }

  private async next(): Promise<string> {
    const { done, value } = await this.lines.next()
    if (done) throw new Error(`the game has ended: ${this.log}`)
    return value
  }
}

async function query(url: string, text: string) {
  const client = new Client(url)
  await client.connect()
  return (await client.query(text).finally(() => client.end())).rows
}

/** The jar with its node, the market, and the drivers of the client's tests. */
function buildClassPath(root: string): string {
  const { classes, jar } = buildNodeJar(root, ['example', 'market'])
  const drivers = join(root, 'drivers.txt')
  maven('java', [
    'org.apache.maven.plugins:maven-dependency-plugin:3.8.1:build-classpath',
    `-Dmdep.outputFile=${drivers}`,
  ])
  return [jar, classes, readFileSync(drivers, 'utf8')].join(delimiter)
}

const missing = ['javac', 'mvn', 'pg_dump'].find((program) => spawnSync(program, ['--version']).error)
const skip = missing ? `service missing: ${missing}` : withoutPostgres

t.test(
  'two servers from the jar trade through kills, and recover without an operator',
  { skip },
  async (t) => {
    const root = await temporaryDirectory(t)
    const classPath = buildClassPath(root)
    const createDatabase = async (purpose: string) => {
      const name = `silo_market_${purpose}_${process.pid}`
      await query(SHARED_URL, `create database ${name}`)
      t.teardown(() => query(SHARED_URL, `drop database ${name} with (force)`))
      return new URL(`/${name}`, SHARED_URL).href
    }
    const createMarket = async (name: string) => {
      const market = new Market([
        '-cp',
        classPath,
        'Market',
        join(root, name),
        `127.0.0.1:${await freePort()}`,
      ])
      t.teardown(() => market.stop())
      return market
    }
    const [live, restored] = [await createDatabase('live'), await createDatabase('restored')]
    const [east, west] = [await createMarket('east'), await createMarket('west')]
    const everybody: string[] = []
    const absent: string[] = []
    const fillAndPlay = async (market: Market) => {
      while (market.players.length < PLAYERS_A_SERVER) {
        everybody.push(`player-${everybody.length}`)
        await market.admit(everybody.at(-1)!)
      }
      await market.play()
    }
    const requireExact = async (market: Market, where: string) => {
      const counts = await market.ask('count', ...everybody)
      const totals = counts
        .split(' ')
        .map((parts) => parts.split(',').reduce((sum, part) => sum + Number(part), 0))
      const expected = everybody.length * STARTING_ITEMS
      t.strictSame(
        totals,
        [expected, expected],
        `${where}: ${expected} diamonds and emeralds (saved,owed,stored: ${counts})`,
      )
    }

    await east.start(live, 'found')
    await west.start(live, await east.ask('invite'))
    await Promise.all([east, west].map(fillAndPlay))
    for (let kill = 0; kill < KILLS; kill++) {
      const [hit, other] = kill % 2 === 0 ? [east, west] : [west, east]
      const victim = (['node', 'JVM', 'both'] as const)[kill % 3]!
      // One player is on the way to this server when it dies, and one flees from it.
      await hit.admit(other.players.shift()!)
      await hit.kill(victim)
      await other.admit(hit.players.shift()!)
      if (victim !== 'node') {
        absent.push(...hit.players.splice(0, 3))
        await hit.start(live)
      }
      await Promise.all([east, west].map(fillAndPlay))
      t.comment(`kill ${kill + 1} (${victim}): ${absent.length} of ${everybody.length} players never return`)
    }

    const backup = join(root, 'backup')
    t.match(
      await east.ask('backup', 'create', backup, '--saves', live),
      /^exit 0: .*consistent/,
      'the next backup is consistent',
    )
    for (const market of [east, west]) await market.ask('close')
    for (const market of [east, west]) {
      await until(() => market.ask('saves', '--json'), { is: 'exit 0: [] ', stepMs: 1_000 })
      await market.ask('flush')
    }
    const open = await query(
      live,
      `select scope from players where convert_from(stamp, 'UTF8') not like '%"closed":true%'`,
    )
    t.strictSame(open, [], 'every save is closed')
    await requireExact(east, 'east')
    await requireExact(west, 'west')

    await west.ask('join', ...west.players)
    await west.play()
    t.match(
      await west.ask('leave'),
      /^exit 0: west has left the mesh (?!.*saves)/,
      'a server leaves while its players trade',
    )
    t.equal(await west.ask('online', west.players[0]!), 'false')
    await until(() => west.ask('standing'), { is: 'failed' })
    t.match(await west.ask('doctor'), /no node runs on \S+ restart the game/)
    await west.stop()
    await requireExact(east, 'after the departure')

    const restore = (database: string, ...more: string[]) =>
      east.ask('backup', 'restore', backup, '--whole-mesh', '--saves', database, ...more)
    t.match(await restore(restored), /^exit 64: .*add --yes/)
    t.match(await restore(live, '--yes'), /^exit [1-9].*empty/)
    await requireExact(east, 'after a refused restore')
    t.match(
      await east.ask('status', '--json'),
      /"written_elsewhere":\[\]/,
      'the data that was put back is no copy',
    )
    t.match(await restore(restored, '--yes'), /^exit 0: restored .*restart the game/)
    t.match(readdirSync(join(root, 'east')).join(), /data\.before-restore/)
    await east.stop()
    const returning = east.players.splice(0)
    await east.start(restored)
    t.match(await east.ask('saves', 'accept', '--before-restore', '--yes'), /^exit 0/)
    await requireExact(east, 'in the restored backup')
    for (const name of [...returning, ...west.players, absent[0]!]) await east.admit(name)
    await east.play()
  },
)
