package silomesh;

import java.util.Collection;
import java.util.HashMap;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/**
 * Keeps a game's own table of anchors or transfers in step with the mesh. Every table, including the writer's, only
 * follows the mesh, so a crash cannot leave one server with an entry that the others lack.
 *
 * @param <T> the kind of entity
 */
public class SyncAwareRegistry<T extends Entity> implements AutoCloseable {
    private static final Map<String, List<String>> EVENTS = Map.of(
            "anchor", List.of("ANCHOR_CREATED", "ANCHOR_DELETED"),
            "transfer", List.of("TRANSFER_CREATED", "TRANSFER_UPDATED", "TRANSFER_DELETED"),
            "containerTransfer",
                    List.of("CONTAINER_TRANSFER_CREATED", "CONTAINER_TRANSFER_UPDATED", "CONTAINER_TRANSFER_DELETED"));

    /**
     * The game's table. It is called on the game's executor, and what it throws is logged.
     *
     * @param <T> the kind of entity
     */
    public interface Table<T> {
        /** Adds an entity, or replaces the one with its id. */
        void register(T entity);

        /** Removes an entity, if the table has it. */
        void unregister(UUID id);

        /**
         * The ids in the table. Those that the mesh lacks are unregistered, so create any that predate the mesh through
         * {@link Entities#create} before the wrapper starts.
         */
        Collection<UUID> ids();
    }

    private final Entities<T> entities;
    private final Table<T> delegate;
    private final Follower<UUID> follower;
    private final Subscription subscription;
    private final CompletableFuture<Void> ready;
    /** The version of each entity that the table has accepted. */
    private final Map<UUID, Long> versions = new HashMap<>();

    /** Begins to follow the mesh. The client must be connected. */
    public SyncAwareRegistry(Table<T> delegate, SiloMeshClient client, Entities<T> entities) {
        this.entities = entities;
        this.delegate = delegate;
        this.follower = new Follower<>(client.game(), this::readAll, this::read);
        this.subscription = client.listen(EVENTS.get(entities.name()), null, this::onEvent);
        follower.changedAll();
        this.ready = follower.caughtUp();
    }

    /** Completes when the table has matched the mesh once, which needs a majority of the voting servers. */
    public final CompletableFuture<Void> ready() {
        return ready.copy();
    }

    /** Creates an entity as {@link Entities#create} does, and completes when the table has it. */
    public final CompletableFuture<T> register(T entity) {
        return followed(entity.id(), entities.create(entity));
    }

    /** The same, but if the mesh has other content under that id, the resolver decides. */
    public final CompletableFuture<T> register(T entity, ConflictResolver<T> resolver) {
        return followed(entity.id(), entities.create(entity).exceptionallyCompose(failure -> {
            boolean isConflict = SiloMeshException.unwrap(failure) instanceof SiloMeshException known
                    && known.code().equals("CONFLICT");
            return isConflict ? resolve(entity, resolver, failure) : CompletableFuture.failedFuture(failure);
        }));
    }

    /** Changes an entity as {@link Entities#update} does, and completes when the table has the change. */
    public final CompletableFuture<T> update(T entity) {
        return followed(entity.id(), entities.update(entity));
    }

    /** Deletes an entity, and completes when the table has lost it. */
    public final CompletableFuture<Void> unregister(UUID id) {
        return followed(id, entities.delete(id));
    }

    /** Stops following the mesh. */
    @Override
    public final void close() {
        subscription.close();
        follower.close();
    }

    private CompletableFuture<T> resolve(T local, ConflictResolver<T> resolver, Throwable conflict) {
        return entities.get(local.id()).thenCompose(stored -> {
            if (stored.isEmpty() || resolver.requiresManualResolution(local, stored.get())) {
                return CompletableFuture.failedFuture(conflict);
            }
            T remote = stored.get();
            T kept = resolver.resolve(local, remote, new ConflictContext(entities.name(), local.id()));
            return kept.equals(remote)
                    ? CompletableFuture.completedFuture(remote)
                    : entities.replace(remote, kept, remote.version());
        });
    }

    /** The change has happened, so a table that cannot follow does not make it a failure. */
    private <R> CompletableFuture<R> followed(UUID id, CompletableFuture<R> change) {
        return change.thenCompose(result -> {
            follower.changed(id);
            return follower.caughtUp().handle((done, failure) -> result);
        });
    }

    private void onEvent(MeshEvent event) {
        if (event.type().equals("STORAGE_SYNC_FULL")) {
            follower.changedAll();
        } else if (entities.name().equals(event.fields().get("entityType")) && event.fields().containsKey("entity")) {
            follower.changed(UUID.fromString(event.entityId()));
        }
    }

    /** A node that has just started may have an empty copy, which must not empty the table. */
    private CompletableFuture<?> readAll() {
        return entities.listCurrent().thenAccept(all -> {
            Set<UUID> gone = new HashSet<>(delegate.ids());
            gone.addAll(versions.keySet());
            all.forEach(entity -> gone.remove(entity.id()));
            gone.forEach(id -> apply(id, Optional.empty()));
            all.forEach(entity -> apply(entity.id(), Optional.of(entity)));
        });
    }

    /** Removals come first, because a new anchor may stand where a deleted one stood. */
    private CompletableFuture<?> read(List<UUID> ids) {
        Map<UUID, Optional<T>> found = new HashMap<>();
        CompletableFuture<?>[] reads = ids.stream()
                .map(id -> entities.get(id).thenAccept(entity -> found.put(id, entity)))
                .toArray(CompletableFuture<?>[]::new);
        return CompletableFuture.allOf(reads).thenRun(() -> {
            ids.stream().filter(id -> found.get(id).isEmpty()).forEach(id -> apply(id, Optional.empty()));
            ids.stream().filter(id -> found.get(id).isPresent()).forEach(id -> apply(id, found.get(id)));
        });
    }

    private void apply(UUID id, Optional<T> entity) {
        if (follower.isClosed()) {
            return;
        }
        GameThread.run(() -> {
            if (entity.isEmpty()) {
                delegate.unregister(id);
                versions.remove(id);
            } else if (!Long.valueOf(entity.get().version()).equals(versions.get(id))) {
                delegate.register(entity.get());
                versions.put(id, entity.get().version());
            }
        });
    }
}
