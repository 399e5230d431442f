/**
 * A host's own registry, such as the table of anchors that a game server draws its blocks from. The methods may be
 * asynchronous. They are called one after another. One that fails is called again until it succeeds.
 * Later changes wait meanwhile. A table that has missed changes gets only their result, in an order in which no anchor
 * arrives on a block that another has yet to leave, so of anchors that have exchanged their blocks, one is
 * unregistered for a moment. A table in a file should write it once for a burst of calls, together with the revision.
 */
export interface RegistryDelegate<Entity> {
  /**
   * Stores a new entity, or replaces the row with its id, which may have stood at another position. `revision` never
   * decreases within one mesh. After a crash the same call may be repeated, unless `revision()` shows that it was stored.
   */
  register(entity: Entity, revision: number): Promise<void> | void
  /** Removes an entity; nothing happens when it is not there. */
  unregister(id: string, revision: number): Promise<void> | void
  /** Returns the ids of all stored entities. It is called at start-up, and when the provider has connected again. */
  ids(): Promise<Iterable<string>> | Iterable<string>
  /**
   * For a delegate that stores the revision together with the data: the last one it has stored. Then `register` comes
   * once for each version, and again only if the mesh may have gone back. Default: all entities are registered again at each start.
   * That happens once after a restore, `raft recover`, or an outage or move of the backend. The registry trusts this
   * number, so remove it after editing a row by hand. Only a stored revision shows that a table is ahead of a disk
   * that was restored from a backup.
   */
  revision?(): Promise<number | undefined> | number | undefined
}

/** A change that has been applied to a delegate. */
export type RegistryChange<Entity> =
  | {
      /** What happened. */
      readonly kind: 'registered'
      /** The entity as it is now. */
      readonly entity: Entity
      /** Revision of the strong keys. */
      readonly revision: number
    }
  | {
      /** What happened. */
      readonly kind: 'unregistered'
      /** Id of the entity that is gone. */
      readonly id: string
      /** Revision of the strong keys. */
      readonly revision: number
    }
