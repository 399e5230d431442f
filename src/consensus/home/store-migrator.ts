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
/** The delay before retrying a write that the journal refused. */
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
  /** The current home, which never moves backwards. */
  home: Home
  private opened: { readonly site: StoreHost; readonly store: LoggedStore; unwatch(): void } | undefined
  private forced: Move | undefined
  /** The home of which this server has learned without the cell. */
  private followed = FIRST_HOME
  private state: 'new' | 'running' | 'copying' | 'stopped' = 'new'
  /** The last correction of the home cell, as old and new value, so that the same one is not written twice. */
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

  /** Called once this server's replica is verified, after which it may act as the mover. */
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

  /** Schedules a check, because the home cell or the strong keys may now name another home. */
  changed(): void {
    if (this.latest() !== FIRST_HOME || this.move) this.looks.ask()
  }

  /** Starts the given home from this server's local state, without consulting the current home. */
  force(to: Home): void {
    this.forced = { to, mover: this.options.replica() }
    this.looks.ask()
  }

  /** Goes to the home that a peer is in, if that is a later one. This is for a server that does not get the cell. */
  follow(home: Home): void {
    if (compareHomes(home, this.latest()) <= 0) return
    this.followed = home
    this.looks.ask()
  }

  private latest(): Home {
    const loaded = this.opened ? homeOfKeys(this.opened.store) : FIRST_HOME
    return latestHome(this.home, readHome(this.options.readCell()), loaded, this.followed)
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
    const turn = () => nextTurn(environment.scheduler)
    const bytes = await copyKeys(this.store.machine, to, group.start, turn, environment.clock.wallMs())
    if (this.state !== 'copying') return
    this.state = 'running'
    this.orRetry(() => {
      if (this.move?.to === to) {
        // Write the journal first, so that this server is still an intact member of the source if the write is
        // refused.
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

  /**
   * Attaches the store once its keys name the current home. Until then it is empty, or holds keys from an earlier
   * time as the home.
   */
  private attachIfThere(): void {
    const store = this.opened?.store
    if (store && this.store.attached !== store && homeOfKeys(store) === this.home) this.store.attach(store)
  }

  /**
   * Publishes the current home. The cell is last-writer-wins, but the latest home prevails because every server
   * overwrites an earlier one.
   */
  private announce(): void {
    const { readCell, writeCell } = this.options
    // The peer may have been the mover, whose copy was not durable yet.
    if (this.home === this.followed && this.home !== FIRST_HOME && !this.store.open) return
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
