import type { EntityChange } from '../../../src/consensus/registry/feed.js'
import type { MeshNode } from '../../../src/node/mesh-node.js'
import { strongKeysOf } from '../../strong/access.js'
import type { Deeds } from './deeds.js'
import { byId, differenceOf, entitiesOf, type Row } from './entities.js'
import { type Feature, follow, type Host, type Stage } from './stage.js'

const WATCHED = ['anchors', 'transfers'] as const
type Watched = (typeof WATCHED)[number]

/** A map of the world, which reads the strong keys once at each start and then follows `watch()` (X4, X5). */
export class Feeds implements Pick<Feature, 'start' | 'settle'> {
  readonly #views = new Map<Host, Record<Watched, Map<string, Row>>>()
  /** The revision that each server had when it stopped cleanly. */
  readonly #stoppedAt = new Map<Host, number>()

  constructor(
    private readonly stage: Stage,
    private readonly deeds: Deeds,
  ) {}

  start(server: Host, node: MeshNode): void {
    this.#views.set(server, {
      anchors: this.#watch(server, node, 'anchors'),
      transfers: this.#watch(server, node, 'transfers'),
    })
    this.#watchRevision(server, node)
  }

  /** Called just before a stop that no fault disturbs. */
  stopping(server: Host): void {
    this.#stoppedAt.set(server, strongKeysOf(server.node!).revision)
  }

  settle(): Promise<void> {
    return this.stage.eventually('X4', 'the feeds add up to the mesh', (server, node) =>
      WATCHED.map((kind) => differenceOf(this.#views.get(server)![kind], entitiesOf(node, kind))).find(
        Boolean,
      ),
    )
  }

  #watch(server: Host, node: MeshNode, watched: Watched): Map<string, Row> {
    const view = byId(entitiesOf(node, watched))
    const startRevision = strongKeysOf(node).revision
    let hasGoneBack = false
    follow<EntityChange<Row>>(node[watched].watch(), ({ entity, kind }) => {
      const known = view.get(entity.id)
      const told = `${watched}.watch() reports version ${entity.version} of ${entity.id} as ${kind}`
      const expect = (holds: boolean, but: string) =>
        this.stage.require('X4', server, holds, `${told}, ${but}`)
      hasGoneBack ||= this.stage.mayGoBack(server)
      expect((kind === 'created') === (known === undefined), `and the game has ${known?.version ?? 'none'}`)
      if (kind === 'deleted') {
        expect(this.deeds.mayBeGone(entity.id), 'which nobody has asked for')
        view.delete(entity.id)
      } else {
        expect(hasGoneBack || entity.version! > (known?.version ?? startRevision), 'which is no news')
        if (kind === 'created') this.deeds.appeared(entity.id)
        view.set(entity.id, entity)
      }
    })
    return view
  }

  #watchRevision(server: Host, node: MeshNode): void {
    const store = strongKeysOf(node)
    let last = this.#stoppedAt.get(server) ?? 0
    this.#stoppedAt.delete(server)
    const look = () => {
      if (server.node !== node) return
      const holds = store.revision >= last || this.stage.mayGoBack(server)
      this.stage.require('X5', server, holds, `the strong keys go from revision ${last} to ${store.revision}`)
      last = store.revision
    }
    look()
    store.watch('', look)
  }
}
