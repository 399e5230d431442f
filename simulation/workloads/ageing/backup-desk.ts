import type { SeededRandom } from '../../../src/base/util/seeded-random.js'
import { coreOf } from '../../../src/node/internals.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { takeOverFactsOf } from '../../../src/saves/core/save-envelope.js'
import type { Gap } from '../../../src/saves/hold/core/verdict.js'
import type { DiskImage } from '../../../src/virtual/disk/store.js'
import { onRestoredCopy } from '../../run/restored-copy.js'
import type { Run } from '../../run/run.js'
import { inStorages, STARTING_ITEMS, savedItems, travellersOf } from '../../run/travellers.js'
import { pauseOf } from '../attempt.js'
import type { Absences } from './absences.js'
import type { Customer } from './customer.js'
import type { Disks } from './disks.js'
import type { Host, Operator } from './operator.js'

const HOLD_MS = 3_000
const MOST_DUMP_MS = 200
/** What a running server may report in a calm, since the travellers' game lends no saves. */
const OF_OPEN_SAVES = new Set(['unreconciled', 'carried', 'unsaved'])

interface Backup {
  readonly gaps: readonly Gap[]
  readonly image: DiskImage
  /** The items and coins in all stored saves. */
  readonly saved: number
  /** A player who was online with a save that awaits a former server. */
  readonly awaiting: string | undefined
  /** Nothing tells a mesh of a server that has yet to reach it, and the manual says that a backup cannot name its moves. */
  readonly overlooksServer: boolean
}

/** Backs the mesh up together with the saves, and restores each backup that is called consistent (U11 and F14). */
export class BackupDesk {
  /** The customers who never lose a coin. */
  readonly customers: Customer[] = []

  constructor(
    private readonly run: Run,
    private readonly random: SeededRandom,
    private readonly operator: Operator,
    private readonly disks: Disks,
    private readonly absences: Absences,
  ) {}

  /** Tries one backup, whatever else goes on. It also replaces the one from which that server may be restored. */
  async underPlay(): Promise<void> {
    const running = this.run.members.filter((server) => this.operator.isFree(server))
    if (running.length > 0) await this.backUp(this.random.pick(running))
  }

  /** A calm mesh can be backed up, and no backup names a member that has stopped with nothing left to do. */
  async inCalm(): Promise<void> {
    const { absences, operator, run } = this
    const isWarranted = ({ kind, server }: Gap) => {
      const member = [...absences.standing].find(({ name }) => name === server)
      return member ? !absences.restOf(member) : OF_OPEN_SAVES.has(kind)
    }
    await operator.demand('F14', async () => {
      const backup = await this.backUp(operator.steady)
      if (backup instanceof Error) return `a backup fails: ${backup.message}`
      const gap = backup.gaps.find((each) => !isWarranted(each))
      if (backup.gaps.length === 0 && absences.standing.size > 0)
        run.coverage.count('ageing', 'backup without a member')
      return gap && `a backup says that ${gap.server} ${gap.detail}`
    })
  }

  private async backUp(server: Host): Promise<Backup | Error> {
    const backup = await this.operator.call(server, 'a backup', (node) => this.copyUnderHold(server, node))
    if (!(backup instanceof Error) && backup.gaps.length === 0 && !backup.overlooksServer)
      await this.restore(server, backup)
    return backup
  }

  private async copyUnderHold(server: Host, node: MeshNode): Promise<Backup> {
    const { customers, operator, random, run } = this
    const { meshHold, view } = coreOf(node)
    const playing = run.cluster.servers.filter((each) => operator.isReady(each))
    const isUnknown = ({ name }: Host) => !view.knownServers().includes(name)
    const strangers = playing.filter(isUnknown)
    const id = await meshHold.begin(HOLD_MS)
    const image = this.disks.takeBackup(server)
    await pauseOf(node, random.integer(0, MOST_DUMP_MS))
    const saved = [
      ...travellersOf(run).map((traveller) => savedItems(traveller).items + savedItems(traveller).owed),
      ...customers.map((customer) => customer.saved),
    ].reduce((sum, each) => sum + each, 0)
    const awaiting = customers.find(
      ({ id, isOnline, stored }) =>
        isOnline && takeOverFactsOf(stored?.state, `player:${id}`).carried.length > 0,
    )
    const { gaps } = await meshHold.release(id)
    return { gaps, image, saved, awaiting: awaiting?.id, overlooksServer: strangers.some(isUnknown) }
  }

  private async restore(server: Host, { awaiting, image, saved }: Backup): Promise<void> {
    const { run } = this
    const customers = [...this.customers]
    const fail = (what: string) =>
      run.fail('U11', `a backup that is called consistent ${what}`, server.number)
    if (awaiting) fail(`has a save of ${awaiting} that carries the mark of a former server`)
    const stored = await onRestoredCopy(run, server, image, (node) =>
      customers.reduce((sum, customer) => sum + customer.banked(node), inStorages(node)),
    )
    run.checked('U11')
    const expected = (travellersOf(run).length + customers.length) * STARTING_ITEMS
    if (saved + stored !== expected)
      fail(`restores ${saved} items in saves and ${stored} in storages, but ${expected} exist`)
  }
}
