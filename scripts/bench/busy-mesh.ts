/** The game of `bench busy` on silo-mesh, as the recipes teach it. */
import {
  type MeshNode,
  PLAYER_OPTIONS,
  type PreparedItem,
  plainInventory,
  type SaveMoment,
  type SaveSession,
  type SaveStores,
} from '../../src/index.js'
import { coreOf } from '../../src/node/internals.js'
import { type JointSave, jointSaveOf, withJointSave } from '../../src/saves/groups/joint-store.js'
import {
  baseOf,
  type Contender,
  type Counts,
  HOPPER_RATES,
  HOPPERS_A_CHUNK,
  type Hoppers,
  hopperKitOf,
  inBatches,
  KINDS,
  type Player,
  type Size,
  STACK,
  stockOf,
  WINDOW_SLOTS,
} from './busy-game.js'
import { plainItem, range } from './core-game.js'
import { keeperAmong } from './equal-servers.js'

const PATIENT = { timeoutMs: 120_000 }
/** Otherwise the keepers would spend the first row on copying the ledger's lines of the stock. */
const STOCKING = { by: 'machine:stock' }
const HOPPER_SLOTS = 5

export class MeshContender implements Contender {
  private readonly server: string
  private readonly players = new Map<string, { readonly items: Counts; readonly session: SaveSession }>()

  constructor(
    private readonly node: MeshNode,
    private readonly saves: SaveStores,
    private readonly size: Size,
    /** Gets the container of each hopper before the node does. */
    private readonly onHopper?: (container: object) => void,
  ) {
    this.server = node.identity.serverId
  }

  /** In a network that has run for a while, the keepers hold the rights to all that is not in use. */
  async stock(): Promise<void> {
    const { node } = this
    for (const [storage, amount] of stockOf(this.size))
      for (const kind of range(KINDS)) node.storage(storage).deposit(plainItem(kind), amount, STOCKING)
    await this.settle()
    await node.handOver()
  }

  /** In place of `stock`, each of the equal servers calls this. */
  async stockOwnShare(): Promise<void> {
    for (const [storage, amount] of stockOf(this.size))
      if (keeperAmong(this.size.servers, storage) === this.server)
        for (const kind of range(KINDS)) this.node.storage(storage).deposit(plainItem(kind), amount, STOCKING)
    await this.settle()
  }

  async buildMachines(): Promise<void> {
    const { node } = this
    for (const chunk of range(this.size.chunks)) {
      const { position, world } = this.placeOf(chunk, 0)
      const place = { world, position: { ...position, y: position.y - 1 } }
      const anchor = await node.anchors.create({ ...place, storage: baseOf(this.server, chunk) }, PATIENT)
      await inBatches(HOPPERS_A_CHUNK, (hopper) =>
        node.containerTransfers.create(
          {
            ...this.placeOf(chunk, hopper),
            anchor: anchor.id,
            rate: HOPPER_RATES.rate,
            direction: hopper % 2 === 0 ? 'input' : 'output',
            ...(hopper % 4 === 1 && { items: [plainItem(hopper - 1)] }),
          },
          PATIENT,
        ),
      )
    }
  }

  async settle(): Promise<void> {
    await this.node.flush('STRONG', PATIENT)
  }

  async logIn(player: string, kit: Counts): Promise<Player> {
    const store = this.saves.of(player)
    const joint = jointSaveOf(store.write)
    const unsaved: { readonly timeMs: number; onSaved(): void }[] = []
    const confirm = (moment: SaveMoment | undefined) => {
      while (moment && unsaved[0] && unsaved[0].timeMs <= moment.timeMs) unsaved.shift()!.onSaved()
    }
    const write: typeof store.write = async (save, context) => {
      await store.write(save, context)
      confirm(context.moment)
    }
    const stored: JointSave['stored'] = (save, moment) => {
      confirm(moment)
      return joint!.stored(save, moment)
    }
    const session = await this.node.saves.open<Counts>(
      { player },
      {
        ...store,
        ...plainInventory(kit),
        ...PLAYER_OPTIONS,
        ...PATIENT,
        write: withJointSave(write, joint && { ...joint, stored }),
      },
    )
    this.players.set(player, { items: kit, session })
    const { clock } = coreOf(this.node).environment
    const draw = async (storage: string, signal: AbortSignal) => {
      for await (const page of session.storage(storage).watch({ limit: WINDOW_SLOTS, signal })) void page
    }
    return {
      name: player,
      async move({ amount, item, storage }, onSaved) {
        const moved =
          amount > 0
            ? session.storage(storage).insert(item, amount)
            : await session.storage(storage).take(item, -amount, { timeoutMs: 500 })
        if (moved.amount > 0n) unsaved.push({ timeMs: clock.wallMs(), onSaved })
      },
      async openWindow(storage, { preloads, signal }) {
        void draw(storage, signal)
        if (preloads) await session.storage(storage).preload({ signal })
      },
      logOut: () => session.close(),
    }
  }

  async deal(names: readonly string[], trade: (items: readonly Counts[]) => void): Promise<void> {
    const players = names.map((name) => this.players.get(name)!)
    this.node.saves.together(
      players.map(({ session }) => session),
      () => trade(players.map(({ items }) => items)),
    )
    await players[0]!.session.save()
  }

  async loadChunks(rate: number): Promise<Hoppers> {
    for (const chunk of range(this.size.chunks)) await this.setRates(chunk, rate)
    const chunks = await inBatches(this.size.chunks, (chunk) => this.loadChunk(chunk))
    return {
      slots: chunks.map(({ slots }) => slots),
      moved: () =>
        chunks
          .flatMap(({ attached }) => attached)
          .reduce((sum, each) => sum + Number(each.progress()[0]?.moved ?? 0), 0),
      autosave: (chunk) => chunks[chunk]!.session.save(),
      unload: () => inBatches(chunks.length, (chunk) => chunks[chunk]!.session.close()),
    }
  }

  private async setRates(chunk: number, rate: number): Promise<void> {
    const { containerTransfers } = this.node
    const transfers = range(HOPPERS_A_CHUNK).flatMap((hopper) =>
      containerTransfers.at(this.placeOf(chunk, hopper)),
    )
    const outdated = transfers.filter((transfer) => transfer.rate !== rate)
    await Promise.all(outdated.map(({ id }) => containerTransfers.update(id, { rate }, PATIENT)))
  }

  private async loadChunk(chunk: number) {
    const { node, onHopper } = this
    const scope = { world: `${this.server}/${chunk}` }
    const slots = range(HOPPERS_A_CHUNK).map(hopperKitOf)
    const hoppers = slots.map((counts) => {
      const spaceFor = ({ text }: PreparedItem) =>
        text in counts || Object.keys(counts).length < HOPPER_SLOTS
          ? Math.max(0, STACK - (counts[text] ?? 0))
          : 0
      const hopper = plainInventory(counts, { spaceFor })
      onHopper?.(hopper.inventory)
      return hopper
    })
    const session = await node.saves.open<Counts[]>(scope, {
      ...this.saves.of(scope.world),
      ...PATIENT,
      inventory: new Map(hoppers.map(({ inventory }, hopper) => [`hopper:${hopper}`, inventory])),
      snapshot: () => slots,
      apply: (saved) => saved?.forEach((counts, hopper) => void hoppers[hopper]!.apply(counts)),
    })
    const attached = hoppers.map(({ inventory }, hopper) =>
      node.containers.attach(inventory, { ...this.placeOf(chunk, hopper), session }),
    )
    return { session, slots, attached }
  }

  private placeOf(chunk: number, hopper: number) {
    return { world: `world-${this.server}`, position: { x: 64 * chunk, y: 65, z: hopper } }
  }
}
