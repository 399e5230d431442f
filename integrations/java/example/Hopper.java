import java.util.HashMap;
import java.util.Map;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;
import java.util.function.Consumer;
import silomesh.ContainerTransfer;
import silomesh.ContainerTransfer.Direction;
import silomesh.Inventory;
import silomesh.InventorySession;
import silomesh.Item;
import silomesh.Scope;
import silomesh.SiloMeshClient;
import silomesh.WorldPosition;

/** A hopper that the engine saves with its chunk, and that feeds the storage of an anchor. */
public final class Hopper implements Inventory {
    /** Stands for the engine's block entity, whose id, items and stamp are saved together. */
    public abstract static class Block {
        public UUID id = UUID.randomUUID();
        public final Map<Item, Long> items = new HashMap<>();
        public String stamp;

        /** Completes once the next autosave, or the save at the unload, has written the chunk. */
        public abstract CompletableFuture<?> nextSave();

        /** Keeps players and other machines out, and tells the operator why. */
        public abstract void lock(Throwable reason);
    }

    public final InventorySession session;
    private final SiloMeshClient mesh;
    private final Block block;
    private CompletableFuture<?> offer = CompletableFuture.completedFuture(null);

    /** Call it when a player places the block, and again until it succeeds. The mesh keeps the transfer until {@link #remove}. */
    public static CompletableFuture<?> place(SiloMeshClient mesh, Block block, UUID anchor, WorldPosition position) {
        return mesh.containerTransfers().create(ContainerTransfer.of(block.id, anchor, position, Direction.INPUT));
    }

    /** Call it after {@link #place} and at each load of the chunk, and {@code session.close()} before the save at its unload. */
    public Hopper(SiloMeshClient mesh, Block block) {
        this.mesh = mesh;
        this.block = block;
        session = InventorySession.open(mesh, Scope.world("hopper:" + block.id), block.stamp, this);
        session.ended().exceptionally(failure -> {
            block.lock(failure);
            return null;
        });
    }

    /** Call it about once a second. The items of an offer that fails stay in the hopper, for the next one. */
    public CompletableFuture<?> tick() {
        if (session.isReady() && offer.isDone()) {
            offer = session.transfer(block.id).offer(block.items);
        }
        return offer;
    }

    /** Call it when the block is broken. Until an autosave has that, a crash brings the block back, which then needs its transfer. */
    public CompletableFuture<?> remove(Consumer<Map<Item, Long>> drop) {
        return session.release(drop).thenCompose(released -> mesh.containerTransfers().delete(block.id));
    }

    @Override
    public long count(Item item) {
        return block.items.getOrDefault(item, 0L);
    }

    @Override
    public long extract(Item item, long most) {
        block.items.compute(item, (same, held) -> held == most ? null : held - most);
        return most;
    }

    @Override
    public long insert(Item item, long most) {
        block.items.merge(item, most, Long::sum);
        return most;
    }

    /** A real block entity also marks its chunk as changed here. */
    @Override
    public void keep(String stamp) {
        block.stamp = stamp;
    }

    /** A chunk that is written ahead of the players has items that their saves have too, so this begins no save. */
    @Override
    public CompletableFuture<?> save() {
        return block.nextSave();
    }
}
