import type { Anchor } from '../../../src/consensus/registry/anchor.js'
import type { RegistryDelegate } from '../../../src/game-files/registries/registry-delegate.js'
import type { RegistryOptions } from '../../../src/game-files/registries/registry-options.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { pauseOf } from '../attempt.js'
import type { Deeds } from './deeds.js'
import { byId, differenceOf, entitiesOf, type Kind, type Row } from './entities.js'
import type { Host, Stage } from './stage.js'

const FAILING_SHARE = 0.03

export interface TableOptions<New> {
  readonly kind: Kind
  readonly server: Host
  /** What the table holds when the mod first meets the mesh. */
  readonly existing: readonly New[]
  /** What the game wants done with those rows. */
  readonly policy: 'adopt' | 'keep' | 'discard'
  /** The ids of existing rows that the mesh may refuse. */
  readonly doubtful: ReadonlySet<string>
  readonly worlds: readonly string[] | undefined
}

/** One of the game's own tables. It outlives the server's processes, and judges each call of its registry (X1, X2, X13). */
export class Table<New extends Row> {
  #rows: Map<string, Row>
  #revision: number | undefined
  #openedUs = 0
  #isSettled = false
  /** When the last of the earlier registries began that has lived to see a calm. */
  #comparedUs = 0
  readonly #storesRevision: boolean
  readonly #delayMs: number
  readonly #removed = new Set<string>()
  readonly #reported = new Set<string>()

  constructor(
    private readonly stage: Stage,
    private readonly deeds: Deeds,
    private readonly options: TableOptions<New>,
  ) {
    this.#rows = byId(options.existing)
    this.#storesRevision = stage.random.chance(0.6)
    this.#delayMs = stage.random.pick([0, 0, 20])
  }

  get rows(): ReadonlyMap<string, Row> {
    return this.#rows
  }

  /** Puts back the file that the game had before it met the mesh. */
  revert(): void {
    this.#rows = byId(this.options.existing)
    this.#revision = undefined
    this.#removed.clear()
  }

  /** Returns the function that puts the table back to its present state, as a crash before the next autosave does. */
  autosave(): () => void {
    const [rows, revision, removed] = [new Map(this.#rows), this.#revision, [...this.#removed]]
    return () => {
      this.#rows = rows
      this.#revision = revision
      this.#removed.clear()
      for (const id of removed) this.#removed.add(id)
    }
  }

  settled(): void {
    this.#isSettled = true
  }

  follows({ world }: Pick<Row, 'world'>): boolean {
    return world === undefined || (this.options.worlds?.includes(world) ?? true)
  }

  delegateOn(node: MeshNode): RegistryDelegate<Row> {
    if (this.#isSettled) this.#comparedUs = this.#openedUs
    this.#isSettled = false
    this.#openedUs = this.stage.run.nowUs
    const write = async (revision: number, change: () => void) => {
      if (this.#delayMs > 0) await pauseOf(node, this.#delayMs)
      if (this.stage.random.chance(FAILING_SHARE)) throw new Error('the table is locked')
      change()
      this.#revision = Math.max(this.#revision ?? 0, revision)
    }
    return {
      ids: () => [...this.#rows.keys()],
      register: (row, revision) => write(revision, () => this.#register(row)),
      unregister: (id, revision) => write(revision, () => this.#unregister(id)),
      ...(this.#storesRevision && { revision: () => this.#revision }),
    }
  }

  registryOptions(): RegistryOptions<New> {
    const { kind, policy, server, worlds } = this.options
    const rows = () => [...this.#rows.values()] as New[]
    return {
      ...(policy === 'adopt' && { adopt: { table: `${server.name}-${kind}`, rows } }),
      discardUnknown: policy === 'discard',
      onKept: ({ id }: Row) => void this.#reported.add(id),
      ...(worlds && { worlds }),
    }
  }

  /** Says how the table differs from the node's copy, beyond the rows that it rightly keeps. */
  objection(node: MeshNode): string | undefined {
    const { doubtful, kind, policy } = this.options
    const mayStay = ({ id, version }: Row) =>
      version === undefined
        ? policy === 'keep' || doubtful.has(id) || this.deeds.mayLackAnchor(id)
        : this.deeds.isGivenUp(id)
    const refused = [...this.#rows.values()].filter(
      ({ id, version }) =>
        kind === 'anchors' &&
        policy === 'adopt' &&
        (version === undefined || this.deeds.isGivenUp(id)) &&
        this.#reported.has(id),
    )
    // A refused anchor keeps its position in the table, so the mesh's anchor there is held back.
    const isHeldBack = (row: Row) => !this.#rows.has(row.id) && refused.map(placeOf).includes(placeOf(row))
    const difference = differenceOf(
      this.#rows,
      entitiesOf(node, kind).filter((row) => this.follows(row) && !isHeldBack(row)),
      (row) => !this.follows(row) || (policy !== 'discard' && this.#reported.has(row.id) && mayStay(row)),
    )
    return difference && `has a table of ${kind} that ${difference}`
  }

  #register(row: Row): void {
    const { id, version = 0 } = row
    const held = this.#rows.get(id)?.version ?? 0
    this.#require('X1', this.follows(row), `gets ${id} of a world that it does not follow`)
    if (!this.stage.mayGoBack(this.options.server)) {
      this.#require('X2', !this.#removed.has(id), `gets ${id} back after its removal`)
      this.#require('X2', version >= held, `gets version ${version} of ${id} after version ${held}`)
      if (this.#storesRevision && this.stage.epochUs < this.#comparedUs)
        this.#require('X2', version !== held, `gets version ${held} of ${id} twice`)
      if (this.options.kind === 'anchors') this.#requireFreePlace(row)
    }
    this.#removed.delete(id)
    this.#rows.set(id, row)
  }

  /** Rows that the mesh has never had, or has given up, may stand anywhere. */
  #requireFreePlace(row: Row): void {
    const isOfMesh = ({ id, version }: Row) => version !== undefined && !this.deeds.isGivenUp(id)
    const other = [...this.#rows.values()].find(
      (each) => each.id !== row.id && isOfMesh(each) && placeOf(each) === placeOf(row),
    )
    this.#require('X13', !other || !isOfMesh(row), `gets ${row.id} on the block where it has ${other?.id}`)
  }

  #unregister(id: string): void {
    const row = this.#rows.get(id)
    if (row === undefined) return
    const which = row.version === undefined ? 'existing' : 'registered'
    this.#require('X1', this.deeds.mayBeGone(id), `loses the ${which} row ${id}, which nobody has deleted`)
    this.#rows.delete(id)
    this.#removed.add(id)
  }

  #require(invariant: 'X1' | 'X2' | 'X13', holds: boolean, otherwise: string): void {
    const { kind, server } = this.options
    this.stage.require(invariant, server, holds, `the table of ${kind} ${otherwise}`)
  }
}

function placeOf(row: Row): string {
  return JSON.stringify([row.world, (row as Partial<Anchor>).position])
}
