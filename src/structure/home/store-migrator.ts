import { SiloMeshError } from '../../base/model/errors.js'
import { serverOfReplica } from '../../base/model/identity.js'
import type { Logger } from '../../base/model/logger.js'
import type { Environment, Timer } from '../../base/ports/environment.js'
import { Coalesced } from '../../base/util/coalesced.js'
import { nextTurn } from '../../base/util/next-turn.js'
import { committedState } from '../group/committed-state.js'
import type { LoggedStore } from '../group/logged-store.js'
import { RaftDisk } from '../group/raft-disk.js'
import { GROUP_PREFIX } from '../kv/group-keys.js'
import { copyKeys } from './copy-keys.js'
import {
  compareHomes,
  epochOf,
  FIRST_HOME,
  type Home,
  homeOfGroup,
  homeOfKeys,
  latestHome,
  type Move,
  moveOf,
  placeOf,
  readHome,
} from './core/home.js'
import { HomeStore } from './home-store.js'
import type { StoreHost } from './store-host.js'

/** Key of the shared state that names the home. */
export const HOME_CELL = 'silo-mesh/strong-home'
/** After the journal has refused a write. */
const RETRY_MS = 1_000

export interface StoreMigratorOptions {
  readonly environment: Pick<Environment, 'clock' | 'scheduler'>
  readonly logger: Logger
  readonly disk: RaftDisk
  /** By place. */
  readonly sites: ReadonlyMap<string, StoreHost>
  /** The place that the options name. It counts until the first move. */
  readonly firstPlace: string
  readonly replica: () => string
  readonly readCell: () => Uint8Array | undefined
  /** @throws SiloMeshError */
  readonly writeCell: (value: Uint8Array) => void
  /** @throws SiloMeshError */
  readonly append: (records: readonly Uint8Array[]) => unknown
}

/**
 * Keeps this server in the latest home that it knows (docs/internals/consensus.md). A move freezes the source, and names one mover. The mover
 * journals the copy, and only then announces the new home in a cell. All other servers follow the cell.
 */
export class StoreMigrator {
  readonly store: HomeStore
  /** Never goes back. */
  home: Home
  private opened: { readonly site: StoreHost; readonly store: LoggedStore; unwatch(): void } | undefined
  private forced: Move | undefined
  private state: 'new' | 'running' | 'copying' | 'stopped' = 'new'
  /** The value that this server has last overwritten, and by which: it does so once. */
  private corrected = ''
  private retry: Timer | undefined
  private readonly looks: Coalesced

  constructor(private readonly options: StoreMigratorOptions) {
    const { disk, environment, readCell, replica } = options
    this.looks = new Coalesced(environment.scheduler, () => this.orRetry(() => this.look()))
    const journalled = homeOfGroup(disk.group.groupId)
    this.home = latestHome(journalled, readHome(readCell()))
    const isThere = journalled === this.home && options.sites.has(this.place)
    const former = isThere ? undefined : { machine: committedState(disk), replica: replica() }
    this.open(false)
    this.store = new HomeStore(environment, former ?? this.opened!.store, () => this.problem)
    this.attachIfThere()
  }

  get place(): string {
    return placeOf(this.home) ?? this.options.firstPlace
  }

  /** The move that has not ended, as far as this server knows. */
  get move(): Move | undefined {
    return [this.forced, moveOf(this.store)].find((move) => move && compareHomes(move.to, this.home) > 0)
  }

  /** Why strong operations wait for a move; undefined when they do not. */
  get problem(): string | undefined {
    const { move, opened, place, store } = this
    if (move)
      return `the strong keys are frozen until ${serverOfReplica(move.mover)} has copied them to ${placeOf(move.to)}`
    if (!opened) return `the strong keys have moved to ${place}: give this server a backend with that name`
    return store.open
      ? undefined
      : `the strong keys have moved to ${place}, and this server has not loaded them yet`
  }

  /** It is certain as which replica this server writes: from now on it may be the mover. */
  start(): void {
    if (this.state === 'new') this.state = 'running'
    this.changed()
  }

  stop(): void {
    this.state = 'stopped'
    this.retry?.cancel()
    this.looks.stop()
    this.store.stop()
  }

  /** The cell or the keys may name another home. */
  changed(): void {
    if (this.latest() !== FIRST_HOME || this.move) this.looks.ask()
  }

  /** Begins that home with what this server has, and does not ask the present one. */
  force(to: Home): void {
    this.forced = { to, mover: this.options.replica() }
    this.looks.ask()
  }

  private latest(): Home {
    const loaded = this.opened ? homeOfKeys(this.opened.store) : FIRST_HOME
    return latestHome(this.home, readHome(this.options.readCell()), loaded)
  }

  private look(): void {
    const latest = this.latest()
    if (latest !== this.home) {
      this.leaveFor(latest)
      this.open(false)
    }
    this.attachIfThere()
    const { move } = this
    if (this.state === 'running' && move?.mover === this.options.replica()) {
      this.copy(move.to).catch((error: unknown) =>
        this.options.logger.error({ error }, 'the strong keys could not be copied'),
      )
    }
    this.announce()
  }

  private async copy(to: Home): Promise<void> {
    const { append, disk, environment, sites } = this.options
    const group = sites.get(placeOf(to)!)?.firstGroup(to, { index: 1, term: epochOf(to) })
    if (!group) return
    this.state = 'copying'
    const bytes = await copyKeys(this.store.machine, to, group.start, () => nextTurn(environment.scheduler))
    if (this.state !== 'copying') return
    this.state = 'running'
    this.orRetry(() => {
      if (this.move?.to === to) {
        // The journal first: when it refuses, this server is still a whole member of the source.
        append(new RaftDisk().beginWith(group, bytes))
        this.leaveFor(to)
        disk.beginWith(group, bytes)
        this.open(true)
      }
      this.looks.ask()
    })
  }

  private leaveFor(home: Home): void {
    this.store.detach()
    this.opened?.unwatch()
    this.opened?.site.close()
    this.opened = undefined
    this.home = home
    this.options.logger.info({ place: this.place, epoch: epochOf(home) }, 'the strong keys have moved')
  }

  private open(isMover: boolean): void {
    const { disk, logger, sites } = this.options
    const site = sites.get(this.place)
    if (!site) {
      logger.error({ place: this.place }, 'the strong keys are in a backend that this server does not have')
      return
    }
    if (homeOfGroup(disk.group.groupId) !== this.home) disk.forgetGroup()
    const store = site.open(this.home, isMover)
    this.opened = { site, store, unwatch: store.watch(GROUP_PREFIX, () => this.changed()) }
  }

  /** Until then the site shows nothing, or what it held when it was the home before. */
  private attachIfThere(): void {
    const store = this.opened?.store
    if (store && this.store.attached !== store && homeOfKeys(store) === this.home) this.store.attach(store)
  }

  /** Shared state keeps the last value. The highest one wins, because each server overwrites a lower one. */
  private announce(): void {
    const { readCell, writeCell } = this.options
    const announced = readHome(readCell())
    const correction = announced === this.home ? '' : `${announced} ${this.home}`
    if (correction !== '' && correction !== this.corrected) writeCell(Buffer.from(this.home))
    this.corrected = correction
  }

  private orRetry(step: () => void): void {
    try {
      step()
    } catch (error) {
      if (!(error instanceof SiloMeshError)) throw error
      this.options.logger.warn({ error }, 'the move of the strong keys waits for the journal')
      this.retry?.cancel()
      this.retry = this.options.environment.scheduler.after(RETRY_MS, () => this.looks.ask())
    }
  }
}
