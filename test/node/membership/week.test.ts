import t from 'tap'
import type { Manifest } from '../../../src/backup/manifest.js'
import { recoverMesh } from '../../../src/backup/recover-mesh.js'
import {
  type MeshNode,
  memorySaves,
  PLAYER_OPTIONS,
  plainInventory,
  type StoredSave,
} from '../../../src/index.js'
import { coreOf } from '../../../src/node/internals.js'
import type { TestNodeOptions } from '../../../src/testing.js'
import { gameOn } from '../../desk/game.js'
import { nonEmpty } from '../../non-empty.js'
import { ChangingMesh, copyDirectory, DIRT, MEMBER } from '../changing-mesh.js'

const DAYS = ['monday', 'tuesday', 'wednesday', 'thursday', 'friday', 'saturday', 'sunday']
const PLAYERS = ['ann', 'bob', 'cid']
const KIT = 1_000
const KEEPERS = ['lobby', 'hub', 'spawn']
const KEEPER = { keeper: true, ledger: {} }
const WEEKEND = { ...MEMBER, standingReport: true, ledger: {} }
const MATCH = { disposable: true, retireAfterMs: 5_000, ledger: {} }

/** A backup, and what the live game had at its moment. */
interface Night {
  readonly day: string
  readonly saves: ReadonlyMap<string, StoredSave<unknown>>
  readonly inventories: readonly number[]
  readonly vault: bigint
}

t.test(
  'in a week with a weekend server, nightly restarts and matches, every backup restores exactly',
  async (t) => {
    const mesh = new ChangingMesh(t)
    const store = memorySaves()
    const nodes = new Map<string, MeshNode>()
    const start = async (name: string, options: TestNodeOptions) => {
      nodes.set(name, await mesh.ready(name, options))
      return nodes.get(name)!
    }
    const inventories = new Map<string, Record<string, number>>()
    const play = async (player: string, node: MeshNode, banks: number) => {
      const { items, session } = await mesh.passUntil(gameOn(node, store).logIn(player, { [DIRT]: KIT }))
      session.storage('vault').insert(DIRT, banks)
      await mesh.passUntil(session.storage('vault').take(DIRT, 3))
      // The end of a match empties the live inventory.
      inventories.set(player, { ...items })
      return session
    }
    const backUp = async (day: string): Promise<Night> => {
      const lobby = nodes.get('lobby')!
      const { environment, meshHold } = coreOf(lobby)
      const id = await mesh.passUntil(meshHold.begin(10_000))
      await mesh.passUntil(copyDirectory(environment.disk, `/${day}`))
      const saves = new Map<string, StoredSave<unknown>>()
      for (const player of PLAYERS) saves.set(player, (await store.of(player).read())!)
      const counts = PLAYERS.map((player) => inventories.get(player)![DIRT]!)
      const vault = lobby.storage('vault').quantity(DIRT)
      t.strictSame(
        (await mesh.passUntil(meshHold.release(id))).gaps,
        [],
        `the backup of ${day} is consistent`,
      )
      return { day, saves, inventories: counts, vault }
    }

    for (const name of KEEPERS) await start(name, KEEPER)
    await mesh.passUntil((await play('ann', await start('weekend', WEEKEND), 50)).close())
    const nights: Night[] = []
    for (const [number, day] of DAYS.entries()) {
      const isWeekend = number >= 5
      const match = await start('match', { ...MATCH, dataDir: `/${day}` })
      const inMatch = await play('bob', match, 10 + number)
      // The first match has met the weekend server, so its retirement stays open all week.
      if (day === 'monday') await mesh.passUntil(nodes.get('weekend')!.stop())
      if (day === 'saturday') await start('weekend', WEEKEND)
      if (number % 3 === 2) {
        await mesh.passUntil(inMatch.close())
        mesh.crash('match')
        await mesh.pass(20_000)
      } else await mesh.depart(match)

      for (const name of KEEPERS) {
        await mesh.passUntil(nodes.get(name)!.stop())
        await start(name, KEEPER)
      }
      // These two have unsaved moves when the backup begins.
      await play('ann', nodes.get(isWeekend ? 'weekend' : 'hub')!, 20 + number)
      await play('cid', nodes.get('spawn')!, 30 + number)
      nights.push(await backUp(day))
    }
    await mesh.stop()

    for (const { day, inventories: expected, saves, vault } of nonEmpty(nights)) {
      const helper = await mesh.start('lobby', { dataDir: '/helper', peers: [] })
      const manifest = { cluster_id: 'test', server_id: 'lobby', saves: { consistent: true } } as Manifest
      const others = ['hub', 'spawn', 'weekend']
      await mesh.passUntil(
        recoverMesh(coreOf(helper).environment, `/${day}`, manifest, others, true, {
          identities: [],
          isConsistent: true,
        }),
      )
      mesh.crash('lobby')
      const lobby = await mesh.ready('lobby', { ...KEEPER, dataDir: `/${day}` })
      // These slots have no identity.
      await mesh.passUntil(lobby.saves.acceptances.acceptBeforeRestore({}))
      const restored: number[] = []
      for (const [player, save] of saves) {
        const items: Record<string, number> = {}
        const slot = { read: async () => save as never, write: async () => undefined, comparesAndSwaps: true }
        await mesh.passUntil(
          lobby.saves.open({ player }, { ...slot, ...PLAYER_OPTIONS, ...plainInventory(items) }),
        )
        restored.push(items[DIRT]!)
      }
      t.strictSame([restored, await mesh.takeAll(lobby)], [expected, vault], `${day} is restored exactly`)
      t.equal(
        expected.reduce((sum, count) => sum + count, Number(vault)),
        PLAYERS.length * KIT,
      )
      mesh.crash('lobby')
    }
  },
)
