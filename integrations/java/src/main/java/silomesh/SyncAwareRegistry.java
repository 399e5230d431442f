package silomesh;

import java.util.Collection;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import java.util.UUID;
import java.util.concurrent.CompletableFuture;

/**
 * Keeps a game's own table of anchors or transfers in step with the mesh. Every table, including the writer's, only
 * follows the mesh, so a crash cannot leave one server with an entry that the others lack.
 *
 * @param <T> the kind of entity
 */
public class SyncAwareRegistry<T extends Entity> implements AutoCloseable {
    private static final long ASK_EVERY_MS = 5_000;
    private static final Map<String, List<String>> EVENTS = Map.of(
            "anchor", List.of("ANCHOR_CREATED", "ANCHOR_DELETED"),
            "transfer", List.of("TRANSFER_CREATED", "TRANSFER_UPDATED", "TRANSFER_DELETED"),
            "containerTransfer",
                    List.of("CONTAINER_TRANSFER_CREATED", "CONTAINER_TRANSFER_UPDATED", "CONTAINER_TRANSFER_DELETED"));

    /**
     * The game's table. It is called on the game's executor, and what it throws is logged.
     *
     * <p>It then gets that row's latest change again every five seconds. Later changes do not wait, so a table that is
     * indexed by position should throw for a block that is still taken. The tables of anchors and transfers follow the
     * mesh independently, so a hopper can arrive before its anchor. Each start of the game registers every entity
     * once, and a table may have 262,144 rows.
     *
     * @param <T> the kind of entity
     */
    public interface Table<T> {
        /** Adds an entity, or replaces the one with its id. */
        void register(T entity);

        /** Removes an entity, if the table has it. */
        void unregister(UUID id);

        /** The ids in the table. A row is unregistered only if this mesh has deleted it; see {@link RegistryOptions}. */
        Collection<UUID> ids();
    }

    private final Entities<T> entities;
    private final TableMirror<T> mirror;
    private final Follower<Void> follower;
    private final Subscription subscription;
    private final CompletableFuture<Void> ready;

    /** Begins to follow the mesh. The client must be connected. */
    public SyncAwareRegistry(Table<T> delegate, SiloMeshClient client, Entities<T> entities) {
        this(delegate, client, entities, new RegistryOptions<>());
    }

    /** The same with options, for a table that has rows already or holds only some worlds. */
    public SyncAwareRegistry(Table<T> delegate, SiloMeshClient client, Entities<T> entities, RegistryOptions<T> options) {
        this.entities = entities;
        this.mirror = new TableMirror<>(client, entities, delegate, Objects.requireNonNull(options));
        this.follower = new Follower<>(client.game(), mirror::catchUp, none -> mirror.catchUp());
        this.subscription = client.listen(EVENTS.get(entities.name()), null, event -> follower.changedAll());
        askLater(client.game());
        follower.changedAll();
        this.ready = follower.caughtUp();
    }

    /** Completes when the table has matched the mesh once, which needs a majority of the voting servers. */
    public final CompletableFuture<Void> ready() {
        return ready.copy();
    }

    /** Creates an entity as {@link Entities#create} does, and completes when the table has it. */
    public final CompletableFuture<T> register(T entity) {
        return followed(create(entity));
    }

    /** The same, but if the mesh has other content under that id, the resolver decides. */
    public final CompletableFuture<T> register(T entity, ConflictResolver<T> resolver) {
        return followed(create(entity).exceptionallyCompose(failure -> SiloMeshException.hasCode(failure, "CONFLICT")
                ? resolve(entity, resolver, failure).thenCompose(this::replaceRefused)
                : CompletableFuture.failedFuture(failure)));
    }

    /** Changes an entity as {@link Entities#update} does, and completes when the table has the change. */
    public final CompletableFuture<T> update(T entity) {
        return followed(mirror.throughNode(registry -> entities.update(entity)));
    }

    /** Deletes an entity, and completes when the table has lost it. A row that was refused leaves only the table. */
    public final CompletableFuture<Void> unregister(UUID id) {
        return followed(mirror.throughNode(registry -> entities.delete(id, false, registry)));
    }

    /** The same, but an anchor is deleted together with its transfers, whose own tables follow. */
    public CompletableFuture<Void> unregisterWithTransfers(UUID id) {
        return followed(mirror.throughNode(registry -> entities.delete(id, true, registry)));
    }

    /** Stops following the mesh. */
    @Override
    public final void close() {
        subscription.close();
        follower.close();
        mirror.close();
    }

    private CompletableFuture<T> create(T entity) {
        return mirror.throughNode(registry -> entities.create(entity, registry));
    }

    /** Creating what the mesh has changes nothing there, and lets it take the place of a row that has clashed with it. */
    private CompletableFuture<T> replaceRefused(T kept) {
        return mirror.isKept(kept.id()) ? create(kept) : CompletableFuture.completedFuture(kept);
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
    private <R> CompletableFuture<R> followed(CompletableFuture<R> change) {
        return change.thenCompose(result -> {
            follower.changedAll();
            return follower.caughtUp().handle((done, failure) -> result);
        });
    }

    /** The node closes a registry that nobody asks about, and some changes of a table have no event of its kind. */
    private void askLater(GameThread game) {
        game.executeAfter(ASK_EVERY_MS, () -> {
            if (subscription.isClosed()) {
                return;
            }
            follower.changedAll();
            askLater(game);
        });
    }
}
