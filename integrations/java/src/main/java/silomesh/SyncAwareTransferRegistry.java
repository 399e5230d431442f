package silomesh;

/**
 * Keeps a game's table of container transfers, which it has to run, in step with the mesh. For transfers between
 * anchors, give {@link SiloMeshClient#transfers} to a {@link SyncAwareRegistry}.
 */
public final class SyncAwareTransferRegistry extends SyncAwareRegistry<ContainerTransfer> {
    /** Begins to follow the mesh. The client must be connected. */
    public SyncAwareTransferRegistry(Table<ContainerTransfer> delegate, SiloMeshClient sync) {
        super(delegate, sync, sync.containerTransfers());
    }

    /** The same with options, for a table that has rows already or holds only some worlds. */
    public SyncAwareTransferRegistry(Table<ContainerTransfer> delegate, SiloMeshClient sync, RegistryOptions<ContainerTransfer> options) {
        super(delegate, sync, sync.containerTransfers(), options);
    }
}
