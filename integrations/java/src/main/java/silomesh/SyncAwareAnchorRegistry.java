package silomesh;

/** Keeps a game's table of anchors in step with the mesh. */
public final class SyncAwareAnchorRegistry extends SyncAwareRegistry<Anchor> {
    /** Begins to follow the mesh. The client must be connected. */
    public SyncAwareAnchorRegistry(Table<Anchor> delegate, SiloMeshClient sync) {
        super(delegate, sync, sync.anchors());
    }
}
