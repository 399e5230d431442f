package silomesh;

/** Keeps a game's table of anchors in step with the mesh. */
public final class SyncAwareAnchorRegistry extends SyncAwareRegistry<Anchor> {
    /** Begins to follow the mesh. The client must be connected. */
    public SyncAwareAnchorRegistry(Table<Anchor> delegate, SiloMeshClient sync) {
        super(delegate, sync, sync.anchors());
    }

    /** The same with options, for a table that has rows already or holds only some worlds. */
    public SyncAwareAnchorRegistry(Table<Anchor> delegate, SiloMeshClient sync, RegistryOptions<Anchor> options) {
        super(delegate, sync, sync.anchors(), options);
    }
}
